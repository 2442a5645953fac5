"""Reads what the Compose files define now. Compose takes a second, so it is asked only after a file has changed."""

import contextlib
import hashlib
import os
import re
import shlex

from ..problem import Problem
from .compose import PROJECT, RESOLVE_S, compose_command, env_files, labelled_files, project_folder
from .podman_compose import check_has_config, is_podman_compose, why_others_replaced
from .runtime import labels_of, output_of, output_unless_failed, time_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, List, Optional, Tuple

    from ..requests.parts import Container

OWN_FILES = "/var/lib/zkprov/"
"""A rollback adds a Compose file of zkprov from there."""
MAIN_NAMES = ("compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml")
"""Without -f, Compose 2 takes the first of these that exists."""
OVERRIDE_NAME = re.compile(r"(?:docker-)?compose\.override\.ya?ml")
PODMAN_NAME = re.compile(r"(?:(?:docker-|container-)?compose(?:\.override)?|podman-compose)\.ya?ml")
"""Without -f, podman-compose merges all files with such a name."""
PATH_WORD = re.compile(r"[\w./@+~-]+")
PATH_KEY = re.compile(r"[ \t-]*(?:env_file|file|path|include):")
DEFINITION_ENDINGS = (".yml", ".yaml", ".env")
MEMBER_LIST = re.compile(r"(?m)^(?:export )?(\w+)=.*:\d{1,5}:\d{1,5}(?::[a-z]+)?[;, ]")
MOST_BYTES = 50000000
HASH = "com.docker.compose.config-hash"


def compose_definition(
    container: "Container", inspected: "Optional[Dict[str, Any]]", known_stamp: str
) -> "Dict[str, Any]":
    """`stamp`: changes with the files. Unless it is `known_stamp`, also what Compose makes of them. Raises `Problem`.

    `text`: the resolved files. `is_edited`: whether Compose would create the present container again, because of an edit
    `replaces_others`: why Compose may not create this container without touching another one; empty if it does
    `service_file`, `member_lists`: see `zkprov.model.container.project.ComposeProject`
    """
    check_files(container, inspected)
    folder = project_folder(container, inspected)
    project = container["project"] or labels_of(inspected).get(PROJECT, "")
    sources = [*container["compose_files"], *(env_files(container, inspected) or [folder + "/.env"])]
    states = [(path, state_of(path)) for path in files_named_by(sources, folder)]
    definitions = [path for path, _ in states if path in sources or path.endswith(DEFINITION_ENDINGS)]
    created = time_of((inspected or {}).get("Created"))
    may_be_edited = inspected is not None and any(written_at(path) > created for path in definitions)

    stamp = hashlib.sha256(ascii((states, folder, project, may_be_edited)).encode()).hexdigest()
    if stamp == known_stamp:
        return {"stamp": stamp}
    command = compose_command(container, inspected)
    return {
        "stamp": stamp,
        "text": resolved_text(command, container),
        "folder": folder,
        "project": project,
        "by_podman": is_podman_compose(command),
        "replaces_others": why_others_replaced(command, text_of_compose_files(container)),
        "is_edited": may_be_edited and has_other_hash(command, container, labels_of(inspected)),
        "service_file": next((path for path in definitions if container["service"] in services_in(text_of(path))), ""),
        "member_lists": member_lists([path for path in definitions if not path.endswith((".yml", ".yaml"))]),
    }


def services_in(text: str) -> "List[str]":
    """The keys directly below `services:`. A host has no reader for YAML, and only advice depends on them."""
    below = "".join(re.split(r"(?m)^services:.*", text)[1:2])
    section = re.split(r"(?m)^[^\s#]", below)[0]
    keys = re.findall(r"""(?m)^( +)["']?([\w.-]+)["']?:""", section)
    return [name for indent, name in keys if indent == keys[0][0]]


def member_lists(paths: "List[str]") -> "List[Tuple[str, str]]":
    return [(path, name) for path in paths for name in MEMBER_LIST.findall(text_of(path))]


def resolved_text(command: "List[str]", container: "Container") -> str:
    """The Compose files as one YAML text. Raises `Problem` without Compose's own words, which may quote a secret."""
    words = [*command, "config"]
    is_compose_2 = command[1] == "compose"
    if is_compose_2 and any("profiles" in text_of(path) for path in container["compose_files"]):
        # Compose 2 leaves out a service with a profile. If the service is named, it leaves out the others
        for attempt in (words, [*command, "--profile", "*", "config"]):
            with contextlib.suppress(Problem):
                text = output_of(attempt, RESOLVE_S)
                if "\n  %s:\n" % container["service"] in text:
                    return text
        words.append(container["service"])
    resolved = output_unless_failed(words, RESOLVE_S)
    if resolved is not None:
        return resolved
    if is_podman_compose(command):
        check_has_config(command)
    remedy = "to see why, run there: " + " ".join(map(shlex.quote, words))
    raise Problem("unhealthy", "Compose cannot resolve " + container["compose_files"][0], remedy)


def text_of_compose_files(container: "Container") -> str:
    """That of the Compose files, and of all that they may include."""
    sources = container["compose_files"]
    paths = files_named_by(sources, os.path.dirname(sources[0]))
    return "\n".join(text_of(path) for path in paths if path in sources or path.endswith(DEFINITION_ENDINGS))


def check_files(container: "Container", inspected: "Optional[Dict[str, Any]]") -> None:
    """Raises `Problem` if the operator uses a Compose file that the inventory does not name."""
    named = [os.path.realpath(path) for path in container["compose_files"]]
    remedy = "add it to zkprov_compose_file"
    for path in labelled_files(labels_of(inspected)):
        if os.path.realpath(path) not in named and not path.startswith(OWN_FILES) and os.path.exists(path):
            raise Problem("unhealthy", f"the container was also made from {path}", remedy)

    # If such a file is older than the container and was not used, the operator types -f.
    folder, main = os.path.split(container["compose_files"][0])
    names = sorted(os.listdir(folder)) if os.path.isdir(folder) else []
    for name in names_used_by_default(main, names, container["runtime"]):
        path = os.path.join(folder, name)
        is_new = inspected is None or written_at(path) > time_of(inspected.get("Created"))
        if is_new and os.path.realpath(path) not in named:
            raise Problem("unhealthy", f"Compose may also use {path}", remedy + ", or rename it")


def names_used_by_default(main: str, names: "List[str]", runtime: str) -> "List[str]":
    """Those `names` of a folder that Compose without -f uses with the file `main`, or in its place."""
    if runtime == "podman" and PODMAN_NAME.fullmatch(main):
        return [name for name in names if PODMAN_NAME.fullmatch(name)]
    if main not in MAIN_NAMES:
        return []
    preferred = MAIN_NAMES[: MAIN_NAMES.index(main)]
    return [name for name in names if name in preferred or OVERRIDE_NAME.fullmatch(name)]


def files_named_by(sources: "List[str]", folder: str) -> "List[str]":
    """These files, and all that they may include. It is enough that a word in them is the path of a file."""
    found = list(sources)
    seen = set(sources)
    for path in found:
        if not path.endswith(DEFINITION_ENDINGS) and path not in sources:
            continue
        text = text_of(path)
        words = set(PATH_WORD.findall(text))
        if has_computed_path(text):
            words.update(os.listdir(os.path.dirname(path)))
        for word in sorted(words):
            for base in (os.path.dirname(path), folder):
                named = os.path.normpath(os.path.join(base, word))
                if named not in seen and os.path.isfile(named):
                    seen.add(named)
                    found.append(named)
    return found


def has_computed_path(text: str) -> bool:
    """Whether the name of a file that Compose reads may have a variable: after its key, or anywhere below that key."""
    key_column = None
    for line in text.splitlines():
        content = line.lstrip()
        if not content or content.startswith("#"):
            continue
        # the entries of a list may begin in the column of its key
        column = len(line) - len(line.lstrip(" \t-"))
        if key_column is None or column <= key_column:
            key_column = column if PATH_KEY.match(line) else None
        if key_column is not None and "$" in line:
            return True
    return False


def text_of(path: str) -> str:
    """Empty if the file cannot be read. Compose then says why. Raises `Problem` if it is too large."""
    try:
        if not os.path.isfile(path):
            return ""
        if os.path.getsize(path) > MOST_BYTES:
            raise Problem("unhealthy", f"{path} is too large to be read, and Compose may use it", "move it away")
        with open(path, "rb") as file:
            return file.read(MOST_BYTES).decode("utf-8", "replace")
    except OSError:
        return ""


def state_of(path: str) -> "List[int]":
    try:
        status = os.stat(path)
    except OSError:
        return []
    return [status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns]


def written_at(path: str) -> float:
    """When the file got its content here, even if a copy has kept an older time; 0 if there is none."""
    try:
        return os.stat(path).st_ctime
    except OSError:
        return 0.0


def has_other_hash(command: "List[str]", container: "Container", labels: "Dict[str, str]") -> bool:
    """Whether Compose's hash of the service is not that of the container. True if Compose cannot tell it."""
    if is_podman_compose(command):
        return True
    answer = output_unless_failed([*command, "config", "--hash", container["service"]], RESOLVE_S)
    return answer is None or labels.get(HASH) not in answer.split()
