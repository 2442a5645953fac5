"""The texts of the files that let an operator's unit start the release in `current`. Nothing here writes a file.

The unit runs its own commands, which read their own files. A drop-in adds bind mounts, which exist only for the processes of that unit:

- The folder with the old jars shows links to the jars in `current`, and to the operator's own jars.
- A single jar of ZooKeeper, such as Debian's, shows a jar whose manifest names the jars in `current`.
- If zoo.cfg has moved, a shell file that names zoo.cfg shows one that reads it, and then names the moved file.

A small unit of zkprov makes the links again before each start. It is a unit of its own, because root must not get the variables of the
server's unit, and the server's user must not be able to write what is mounted.

`zkprov leave` replaces all this by a plain drop-in. It has the same mounts, but its links are made once, and lead to one release.
"""

import io
import shlex
import zipfile

from ..files.start_paths import (
    drop_in_path,
    links_folder,
    links_unit_path,
    parked_drop_in_path,
    plain_folder,
    release_link,
    start_folder,
)

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, List


MOST_JARS = 200
"""Of a release. A manifest has no wildcards, so it names this many numbered links."""
MANIFEST_WIDTH = 70

LINK_JARS = r"""
set -eu
release=$(cd "$current/lib" && pwd -P)
next=$links/next
mkdir -p "$links/jars" "$links/numbered"
rm -rf "$next"
mkdir "$next"

has_jar() {
    for jar in "$1/$2"-[0-9]*.jar "$1/$2.jar"; do
        [ -e "$jar" ] || [ -L "$jar" ] && return 0
    done
    return 1
}

# The operator's configuration of the log needs the library that it was written for.
own_logging=yes
if [ -n "$former" ] && has_jar "$former" logback-classic && has_jar "$release" logback-classic; then
    own_logging=no
fi

# Inside the unit, the links hide the former folder, which may be this release.
release_in_unit=$release
if [ -n "$former" ] && [ "$release" -ef "$former" ]; then
    release_in_unit=$former_in_unit
fi

set --
for path in "$release"/*.jar; do
    case $own_logging:${path##*/} in
    yes:slf4j-* | yes:logback-* | yes:log4j-* | yes:reload4j-*) ;;
    *) set -- "$@" "$release_in_unit/${path##*/}" ;;
    esac
done
ln -s "$@" "$next"

if [ "$numbered" = yes ]; then
    number=0
    for path; do
        number=$((number + 1))
        ln -sfn "$path" "$links/numbered/$number.jar"
    done
    while number=$((number + 1)) && [ -L "$links/numbered/$number.jar" ]; do
        rm "$links/numbered/$number.jar"
    done
fi

# Files of the former folder stay, unless the release has its own version of them.
set --
for path in ${former:+"$former"/$kept}; do
    name=${path##*/}
    library=${name%.jar}
    library=${library%%-[0-9]*}
    [ -e "$path" ] && [ ! -L "$next/$name" ] || continue
    case $name in
    netty-all-*.jar) continue ;;
    *.jar) has_jar "$next" "$library" && continue ;;
    esac
    set -- "$@" "$former_in_unit/$name"
done
[ $# = 0 ] || ln -s "$@" "$next"

# A running server has this folder mounted, so only its content is replaced.
for path in "$links/jars"/*; do
    [ -L "$next/${path##*/}" ] || rm -f "$path"
done
mv -f "$next"/* "$links/jars"
rmdir "$next"
"""


def start_files(start: "Dict[str, Any]") -> "Dict[str, bytes]":
    """Path → content. The drop-in is last, because it needs the others.

    `start` has:
    `unit`, `install_dir`: as in the inventory
    `folder`, `files`: where the former release is, as `jar_places` gives it
    `fixed`, `rest`: that folder, as `fixed_part_of` gives it
    `logging`: jars that the former jar named in its manifest
    `own_folder`: where zoo.cfg is if it has moved; otherwise empty
    `shell_files`: files that name zoo.cfg to the start script
    `command`: the unit's ExecStart with the moved zoo.cfg; empty if the unit's own one stays
    `sandboxed`: whether the unit makes folders read-only
    """
    own = start_folder(start["unit"])
    links = links_folder(start["unit"])
    texts = {own + "/link-jars.sh": link_script(start, own, links), links_unit_path(start["unit"]): links_unit(start)}
    texts.update(shell_files(start, own, "Written by zkprov. "))
    files = {path: text.encode() for path, text in texts.items()}
    if start["files"]:
        numbered = [f"{links}/numbered/{number}.jar" for number in range(1, MOST_JARS + 1)]
        files[own + "/current.jar"] = jar_that_names(start["logging"] + numbered)
    files[drop_in_path(start["unit"])] = drop_in(start).encode()
    return files


def plain_files(start: "Dict[str, Any]", jars: "List[str]") -> "Dict[str, bytes]":
    """Like `start_files`, for the plain drop-in, which is parked. `jars`: the links in its folder."""
    plain = plain_folder(start["unit"])
    files = {path: text.encode() for path, text in shell_files(start, plain, "").items()}
    if start["files"]:
        files[plain + "/current.jar"] = jar_that_names(start["logging"] + jars)
    lines = [
        f"# Inside this unit, the jars in {plain}/jars are in the place of the former ones.",
        "# To start another release, replace the links in that folder.",
        "[Unit]",
        "RequiresMountsFor=" + " ".join(filter(None, (start["install_dir"], start["folder"]))),
        "",
        *service_section(start, plain, plain, "# Your own command, with the moved zoo.cfg."),
    ]
    files[parked_drop_in_path(start["unit"])] = ("\n".join(lines) + "\n").encode()
    return files


def drop_in(start: "Dict[str, Any]") -> str:
    own = start_folder(start["unit"])
    links_service = links_unit_path(start["unit"]).rpartition("/")[2]
    about_command = "# Your own command, with the moved zoo.cfg. If you change yours, run: zkprov adopt"
    lines = [
        f"# Written by zkprov. Inside this unit, the jars of {release_link(start['install_dir'], start['unit'])}",
        "# are in the place of the former ones. To undo that: zkprov adopt --revert",
        "[Unit]",
        "Requires=" + links_service,
        "After=" + links_service,
        "",
        *service_section(start, own, links_folder(start["unit"]), about_command),
    ]
    return "\n".join(lines) + "\n"


def service_section(start: "Dict[str, Any]", own: str, links: str, about_command: str) -> "List[str]":
    """The lines with the mounts. `own`, `links`: the folders with the files, and with the links to jars."""
    lines = ["[Service]"]
    if start["folder"]:
        lines.append(f"BindReadOnlyPaths=-{start['fixed']}:{own}/former")
        # a unit that runs `chown -R` on its folder would fail on a read-only mount
        lines.append(f"BindPaths={links}/jars:{start['folder']}")
    lines += [f"BindReadOnlyPaths={own}/current.jar:{jar}" for jar in start["files"]]
    for number, path in enumerate(start["shell_files"], 1):
        lines.append(f"BindReadOnlyPaths=-{path}:{own}/former-{number}.sh")
        lines.append(f"BindReadOnlyPaths={own}/shell-{number}.sh:{path}")
    if start["command"]:
        lines += [about_command, "ExecStart=", "ExecStart=" + start["command"]]
    if start["own_folder"] and start["sandboxed"]:
        lines.append("ReadWritePaths=" + start["own_folder"])
    return lines


def links_unit(start: "Dict[str, Any]") -> str:
    lines = [
        "# Written by zkprov. To remove it: zkprov adopt --revert",
        "[Unit]",
        f"Description=Links to the jars that {start['unit']}.service starts",
        "RequiresMountsFor=" + " ".join(filter(None, (start["install_dir"], start["folder"]))),
        "StartLimitIntervalSec=0",
        "",
        "[Service]",
        "Type=oneshot",
        "UMask=0022",
        f"ExecStart=/bin/sh {start_folder(start['unit'])}/link-jars.sh",
    ]
    return "\n".join(lines) + "\n"


def link_script(start: "Dict[str, Any]", own: str, links: str) -> str:
    values = {
        "current": release_link(start["install_dir"], start["unit"]),
        "links": links,
        "former": start["folder"],
        "former_in_unit": own + "/former" + start["rest"],
        # a user who can redirect the folder also chooses where these names appear inside the unit
        "kept": "*.jar" if start["rest"] else "*",
        "numbered": "yes" if start["files"] else "no",
    }
    header = f"#!/bin/sh\n# Written by zkprov. Makes the links that {start['unit']}.service sees as its jars.\n"
    return header + "".join(f"{name}={shlex.quote(value)}\n" for name, value in values.items()) + LINK_JARS


def shell_files(start: "Dict[str, Any]", own: str, author: str) -> "Dict[str, str]":
    """Path in the folder `own` → text. `author`: the beginning of their first comment."""
    return {
        f"{own}/shell-{number}.sh": shell_file(path, f"{own}/former-{number}.sh", start["own_folder"], author)
        for number, path in enumerate(start["shell_files"], 1)
    }


def shell_file(path: str, former: str, own_folder: str, author: str) -> str:
    """What the unit sees as the shell file `path`. `former`: where it sees the file itself."""
    lines = [
        f"# {author}Reads {path}, and then names the moved zoo.cfg.",
        ". " + former,
        f"ZOOCFG={own_folder}/zoo.cfg",
    ]
    if path.endswith("/zkEnv.sh"):
        # zkServer.sh ignores a ZOOCFG outside this folder, which zkEnv.sh has put on the classpath by now
        lines.append('if [ "${0##*/}" = zkServer.sh ]; then')
        lines.append("    ZOOCFGDIR=" + own_folder)
        lines.append('    [ $# -lt 2 ] || set -- "$1"')
        lines.append("fi")
    return "\n".join(lines) + "\n"


def jar_that_names(jars: "List[str]") -> bytes:
    """A jar without classes that puts `jars` on the classpath. Java skips those that do not exist."""
    line = "Class-Path: " + " ".join(jars)
    parts = [line[at : at + MANIFEST_WIDTH] for at in range(0, len(line), MANIFEST_WIDTH)]
    content = io.BytesIO()
    with zipfile.ZipFile(content, "w") as archive:
        archive.writestr(zipfile.ZipInfo("META-INF/MANIFEST.MF"), "Manifest-Version: 1.0\n" + "\n ".join(parts) + "\n")
    return content.getvalue()
