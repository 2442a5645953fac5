"""Reads a systemd service from its files, as the next `daemon-reload` would read it."""

import glob
import os
import re

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Dict, List, Optional, Sequence

UNIT_FOLDERS = [
    "/etc/systemd/system.control",
    "/run/systemd/system.control",
    "/run/systemd/transient",
    "/run/systemd/generator.early",
    "/etc/systemd/system",
    "/etc/systemd/system.attached",
    "/run/systemd/system",
    "/run/systemd/system.attached",
    "/run/systemd/generator",
    "/usr/local/lib/systemd/system",
    "/usr/lib/systemd/system",
    "/lib/systemd/system",
    "/run/systemd/generator.late",
]
"""In the order of systemd.unit(5): a file in an earlier folder hides one of the same name in a later folder."""


def service_name(unit: str) -> str:
    return unit if unit.endswith(".service") else unit + ".service"


def names_of_service(unit: str) -> "List[str]":
    """The name of the service, and that of its template if it is an instance."""
    name = service_name(unit)
    prefix, at, _ = name.partition("@")
    return [name, prefix + "@.service"] if at else [name]


def list_units() -> "List[str]":
    """The services and the enabled instances of templates, without aliases and without `.service`."""
    patterns = [folder + pattern for folder in UNIT_FOLDERS for pattern in ("/*.service", "/*.wants/*@*.service")]
    paths = [path for pattern in patterns for path in glob.glob(pattern)]
    names = {os.path.basename(path if "@" in path else os.path.realpath(path)) for path in paths}
    return sorted(name[: -len(".service")] for name in names if re.fullmatch(r".*[^@]\.service", name))


def may_start_server(unit: str) -> bool:
    """A quick test, by which few units need to be traced."""
    try:
        return re.search(r"(?i)zoo|zk", unit + text_of(fragment_of(unit))) is not None
    except OSError:
        return False


def fragment_of(unit: str) -> str:
    """The path of the unit's own file; empty if it has none."""
    paths = [os.path.join(folder, name) for name in names_of_service(unit) for folder in UNIT_FOLDERS]
    return next((path for path in paths if os.path.exists(path)), "")


def drop_ins_of(unit: str) -> "List[str]":
    """The paths of the unit's drop-ins, in the order in which systemd applies them."""
    names = names_of_service(unit)
    # the unit may be an alias
    names.append(os.path.basename(os.path.realpath(fragment_of(unit) or names[0])))
    # a-b-c.service also gets the drop-ins of a-b-.service and a-.service
    parts = names[0].partition("@")[0].split("-")
    names += ["-".join(parts[:count]) + "-.service" for count in range(len(parts) - 1, 0, -1)]
    folders = [os.path.join(folder, name + ".d") for folder in UNIT_FOLDERS for name in names]
    folders += [os.path.join(folder, "service.d") for folder in UNIT_FOLDERS]
    paths = {}  # type: Dict[str, str]
    for folder in filter(os.path.isdir, folders):
        for name in os.listdir(folder):
            if name.endswith(".conf") and not name.startswith("."):
                paths.setdefault(name, os.path.join(folder, name))
    return [paths[name] for name in sorted(paths)]


def logical_lines(text: str) -> "List[str]":
    """The lines of a unit file without comments. A line that ends with a backslash is joined with the next one."""
    lines = []
    begun = ""
    for line in text.lstrip("\ufeff").replace("\r\n", "\n").replace("\r", "\n").split("\n"):
        if line.lstrip().startswith(("#", ";")):
            continue
        whole = begun + line
        backslashes = len(whole) - len(whole.rstrip("\\"))
        if backslashes % 2:
            begun = whole[:-1] + " "
        else:
            begun = ""
            lines.append(whole.strip())
    return [*lines, begun.strip()]


def text_of(path: str) -> str:
    with open(path, "rb") as file:
        return file.read(1_000_000).decode("utf-8", "replace")


def unit_settings(  # noqa: PLR0913 - each way in which a step changes a unit
    unit: str,
    without: "Sequence[str]" = (),
    section: str = "Service",
    also: "Sequence[str]" = (),
    planned: str = "",
    *,
    texts: "Optional[Dict[str, str]]" = None,
) -> "Dict[str, List[str]]":
    """The raw values of each setting in a section, in their order. An empty value resets the list.

    `without`: file names of drop-ins to leave out. `also`: paths of files to read as drop-ins, if they exist.
    `planned`: a text in the place of the unit's own file. `texts`: path → text of drop-ins that will be written

    Raises OSError if a file cannot be read.
    """
    fragment = fragment_of(unit)
    if not fragment and not planned:
        return {}
    settings = {}  # type: Dict[str, List[str]]
    drop_ins = [path for path in drop_ins_of(unit) if os.path.basename(path) not in without]
    drop_in_texts = {path: text_of(path) for path in [*drop_ins, *also] if os.path.exists(path)}
    drop_in_texts.update(texts or {})
    for text in [
        planned or text_of(fragment),
        *(drop_in_texts[p] for p in sorted(drop_in_texts, key=os.path.basename)),
    ]:
        heading = ""
        for line in logical_lines(text):
            key, equals, value = (part.strip() for part in line.partition("="))
            if line.startswith("["):
                heading = line
            elif equals and heading == "[%s]" % section:
                earlier = settings.get(key, [])
                settings[key] = [*earlier, value] if value else []
    return settings


def with_unprintable(unit: str, shown: "Dict[str, str]") -> "Dict[str, str]":
    """Completes the answer of `systemctl show` from the unit's files. That of RHEL 8 cannot print mounts or exit codes."""
    names = [name for name, value in shown.items() if value == "[unprintable]"]
    settings = unit_settings(unit) if names else {}
    return {**shown, **{name: " ".join(settings.get(name, [])) for name in names}}
