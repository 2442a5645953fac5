"""Makes what runs a runbook unattended: a systemd timer, or a line for cron.

They only call the runbook often. The runbook itself decides whether it is time.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping, Sequence

import msgspec

from zkprov.system.environment import PRIVATE

_READ = re.compile(
    r"(ZKPROV|ANSIBLE|AWS|AZURE|GCP|GOOGLE|OS|VAULT|SSL|LC)_\w+"
    r"|XDG_(STATE|CACHE|CONFIG)_HOME|PATH|PYTHONPATH|JAVA_HOME|LANG|TZ|TMPDIR|SSH_AUTH_SOCK|REQUESTS_CA_BUNDLE"
    r"|(?i:https?|all|no)_(proxy|PROXY)"
)
"""The variables that zkprov, Ansible with its inventory plugins, ssh, Java or Python read."""
_SECRET = re.compile(r"PASS(WORD|WD|PHRASE)?(_|$)|TOKEN|SECRET|CREDENTIAL|(API|ACCESS|PRIVATE)_?KEY", re.IGNORECASE)
_NO_SECRET = re.compile(r"_(FILE|PATH|DIR|HOME|LIST|SOCK)$|_ASK_|^ANSIBLE_BECOME_ASK", re.IGNORECASE)
_USER_IN_URL = re.compile(r"://[^/\s]*@")


class TimerEnvironment(msgspec.Struct, frozen=True):
    """`plain`: variables for the timer's files. `withheld`: names of secrets, and of
    values that no such file can hold.
    """

    plain: dict[str, str]
    withheld: tuple[str, ...]


def timer_environment(environment: Mapping[str, str]) -> TimerEnvironment:
    """The variables that a timer must set, so that the runbook has the environment with which it was checked."""
    plain = {}
    withheld = []
    for name, value in sorted(environment.items()):
        if not value or not _READ.fullmatch(name):
            continue
        if _is_secret(name, value) or not value.isprintable():
            withheld.append(name)
        else:
            plain[name] = value
    return TimerEnvironment(plain, tuple(withheld))


def _is_secret(name: str, value: str) -> bool:
    if name in PRIVATE or _USER_IN_URL.search(value):
        return True
    return bool(_SECRET.search(name)) and not _NO_SECRET.search(name)


EVERY_MIN = 5
NOTHING = TimerEnvironment(plain={}, withheld=())


def secrets_file(name: str) -> str:
    """The file for secrets. The operator writes them there, because they are not printed."""
    return f"/etc/zkprov/{name}.env"


def systemd(
    name: str, words: Sequence[str], folder: str, user: str, environment: TimerEnvironment = NOTHING
) -> dict[str, str]:
    """File name → its text, for /etc/systemd/system. `words`: the command, with full paths."""
    unit = f"zkprov-{name}"
    working_directory = folder.replace("%", "%%")
    command = " ".join(_quote_for_systemd(word) for word in words)
    service = f"""\
[Unit]
Description=zkprov runbook {name}
Wants=network-online.target
After=network-online.target

[Service]
Type=oneshot
User={user}
WorkingDirectory={working_directory}
{_environment_lines(name, environment)}ExecStart={command}
TimeoutStartSec=infinity
# zkprov ends within 5 s after SIGTERM, and continues at the next call
KillMode=mixed
TimeoutStopSec=15
"""
    timer = f"""\
[Unit]
Description=Every {EVERY_MIN} minutes, run zkprov runbook {name} if its window is open

[Timer]
OnCalendar=*:0/{EVERY_MIN}
AccuracySec=1s

[Install]
WantedBy=timers.target
"""
    return {f"{unit}.service": service, f"{unit}.timer": timer}


def cron(words: Sequence[str], folder: str, user: str, name: str, environment: TimerEnvironment = NOTHING) -> str:
    """A line for /etc/cron.d. `%` is escaped, because it has a meaning for cron."""
    file = shlex.quote(secrets_file(name))
    load_secrets = f"set -a && {{ [ ! -r {file} ] || . {file}; }} && set +a && "
    variables = "".join(f"{variable}={shlex.quote(value)} " for variable, value in environment.plain.items())
    command = f"cd {shlex.quote(folder)} && {load_secrets}{variables}{shlex.join(words)}".replace("%", "\\%")
    return f"*/{EVERY_MIN} * * * * {user} {command}\n"


def _environment_lines(name: str, environment: TimerEnvironment) -> str:
    """The lines that set variables.

    `Environment=` has the escapes and specifiers of other settings, except that `$` has no meaning.
    """
    lines = []
    for variable, value in environment.plain.items():
        escaped = f"{variable}={value}".replace("\\", "\\\\").replace('"', '\\"').replace("%", "%%")
        lines.append(f'Environment="{escaped}"\n')
    # `-` lets the runbook start without this file, so that it can report what is missing
    lines.append(f"EnvironmentFile=-{secrets_file(name)}\n")
    return "".join(lines)


def _quote_for_systemd(word: str) -> str:
    """A word in a unit file. `%`, `$` and quotes are escaped, because they have a meaning for systemd."""
    escaped = word.replace("\\", "\\\\").replace("%", "%%").replace("$", "$$").replace('"', '\\"')
    return f'"{escaped}"' if any(character in word for character in " \t'\";\\") else escaped
