"""Fetches a server's files from a pod with one `exec`. Images have no Python, so the program is a shell script.

It needs `sh`, `head`, `sed` and `tr`, from GNU or BusyBox. Without `stat` and `df`, only times and disk space are unknown.
"""

from __future__ import annotations

import posixpath
import secrets
from collections.abc import Sequence
from enum import StrEnum
from typing import NamedTuple

from zkprov.kubernetes.connect.api import KubernetesApi
from zkprov.kubernetes.connect.errors import ApiError, Failure, short_text
from zkprov.model.host import disk_mark
from zkprov.observe.host.files import MAX_BYTES

_SCRIPT = r"""
mark=$1; shift; export LC_ALL=C
say() { printf '\n%s %s %s\n' "$mark" "$1" "$2"; }
is_closed() {
  up=${1%/*}
  while [ -n "$up" ] && [ ! -e "$up" ]; do up=${up%/*}; done
  [ -d "$up" ] && [ ! -x "$up" ]
}
is_readable() {
  if [ ! -e "$1" ]; then
    if is_closed "$1"; then say closed "$1"; else say missing "$1"; fi
  elif [ ! -r "$1" ] || { [ -d "$1" ] && [ ! -x "$1" ]; }; then say closed "$1"
  elif [ -f "$1" ] || [ -d "$1" ]; then return 0
  else say special "$1"
  fi
  return 1
}
fetch() {
  is_readable "$1" || return
  if [ -f "$1" ]; then
    say file "$1"; head -c @MOST@ "$1" || say closed "$1"
    return
  fi
  say folder "$1"
  for entry in "$1"/* "$1"/.[!.]*; do [ -e "$entry" ] && printf '%s\n' "${entry##*/}"; done
}
store() {
  is_readable "$1" || return
  [ -f "$1" ] || { say special "$1"; return; }
  say store "$1"
  head -c @MOST@ "$1" | sed -n '/^-----BEGIN CERTIFICATE/,/^-----/{p;d;};/^-----.*PRIVATE KEY/p'
}
setting() {
  value=$(head -c @MOST@ "$cfg" | sed -n "s/^ *$1 *= *\([^[:space:]]*\).*/\1/p" | sed -n '$p')
  case $value in ""|/*) ;; *) value=${PWD%/}/${value#./};; esac
}

for tool in head sed tr; do command -v $tool >/dev/null || { say lacks $tool; say end; exit; }; done
fetch /etc/resolv.conf
cfg=
for process in /proc/[0-9]*; do
  { read -r name <"$process/comm"; } 2>/dev/null && [ "$name" = java ] || continue
  [ -e "$process/root/." ] && ! [ "$process/root" -ef / ] && continue
  cfg=$(tr '\0' '\n' <"$process/cmdline" | sed -n '/^org\.apache\.zookeeper\.server\..*Main$/{n;p;q;}')
  [ -z "$cfg" ] || break
done
[ -n "$cfg" ] || { say end; exit; }

cd -P "$process/cwd" 2>/dev/null
case $cfg in /*) ;; *) cfg=$PWD/$cfg;; esac
conf=$(cd "${cfg%/*}/" && pwd) && cfg=${conf%/}/${cfg##*/}
say server "$cfg"; head -c @MOST@ "$process/cmdline"
say cwd "$PWD"
say started; sed 's/.*) //' "$process"/task/*/stat 2>/dev/null; sed -n 's/^btime //p' /proc/stat
say environment; head -c @MOST@ /proc/$$/environ
[ -w "$conf" ] && say writable

setting dynamicConfigFile; dynamic=$value
setting dataDir; data=$value
setting dataLogDir; logs=${value:-$data}
for path in "$conf" "$cfg" "$cfg.dynamic.next" "$dynamic"; do [ -z "$path" ] || fetch "$path"; done
for folder in "$data" "$logs"; do
  [ -n "$folder" ] || continue
  fetch "$folder"
  for name in @DATA_FILES@; do fetch "$folder/$name"; done
  measured=$folder/version-2; [ -d "$measured" ] || measured=$folder
  say space "$folder"; df -Pk "$measured" 2>/dev/null
  [ "$logs" != "$data" ] || break
done
for key in 'ssl\.keyStore' 'ssl\.trustStore' 'ssl\.quorum\.keyStore' 'ssl\.quorum\.trustStore'; do
  setting "$key\.location"; [ -z "$value" ] || store "$value"
done
for asked; do
  case $asked in store:*) store "${asked#store:}";; *) fetch "$asked";; esac
done
say times
stat -L -c '%Y %s %n' "$cfg" "$dynamic" "$@" "$data"/version-2/snapshot.* "$logs"/version-2/log.* 2>/dev/null
say end
"""
_DATA_FILES = (
    "myid",
    "initialize",
    disk_mark.DISK,
    disk_mark.NOTE,
    "version-2",
    f"version-2/{disk_mark.COPY}",
    "version-2/acceptedEpoch",
    "version-2/currentEpoch",
)
SCRIPT = _SCRIPT.replace("@MOST@", str(MAX_BYTES + 1)).replace("@DATA_FILES@", " ".join(_DATA_FILES))

STORE = "store:"
"""Precedes a path that is asked for as a key store. Only its certificates leave the pod, and the kind of its key."""


class AnswerPart(StrEnum):
    """What a part of the script's answer is about."""

    FILE = "file"
    FOLDER = "folder"
    STORE = "store"
    MISSING = "missing"
    CLOSED = "closed"
    SPECIAL = "special"
    LACKS = "lacks"
    SERVER = "server"
    WORKING_FOLDER = "cwd"
    STARTED = "started"
    ENVIRONMENT = "environment"
    WRITABLE = "writable"
    SPACE = "space"
    TIMES = "times"
    END = "end"


class Section(NamedTuple):
    """A part of the answer. `name`: mostly a path. `content` may have secrets."""

    part: AnswerPart
    name: str
    content: bytes

    def __repr__(self) -> str:
        return f"Section({self.part}, {self.name!r})"

    @property
    def text(self) -> str:
        return self.content.decode(errors="replace")


def run_script(api: KubernetesApi, pod: str, container: str, more: Sequence[str] = ()) -> list[Section]:
    """The script's answer. `more`: further absolute paths. Raises `ApiError`."""
    mark = secrets.token_hex(16)
    try:
        executed = api.execute(pod, container, ["sh", "-c", SCRIPT, "zkprov", mark, *more])
    except ApiError as error:
        if error.kind is Failure.NO_PROGRAM:
            raise ApiError(Failure.NO_PROGRAM, "the image has no shell") from None
        raise
    sections = split_answer(executed.output, mark)
    if not sections or sections[-1].part is not AnswerPart.END:
        why = short_text(executed.errors) or f"exit code {executed.exit_code}"
        raise ApiError(Failure.OTHER, f"sh ended before it had read the files: {why}")
    if sections[0].part is AnswerPart.LACKS:
        raise ApiError(Failure.NO_PROGRAM, f"the image has no program {sections[0].name}")
    return sections


def split_answer(output: bytes, mark: str) -> list[Section]:
    """The sections, each of which begins with a line that has `mark`. Paths are normalised."""
    sections = []
    for piece in output.split(f"\n{mark} ".encode())[1:]:
        head, _, content = piece.partition(b"\n")
        part, _, name = head.decode(errors="replace").partition(" ")
        if part in set(AnswerPart):
            sections.append(Section(AnswerPart(part), posixpath.normpath(name) if name else "", content))
    return sections
