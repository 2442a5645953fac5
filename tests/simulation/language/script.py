"""Reads the lines of a scenario.

Set-up, before all other lines:
    healthy 3 | healthy 3 observers 1 | static 3 | standalone | spare zk4, zk5 | leader zk2 | release 3.8.6 | seed 7
    idle (no client writes) | empty 3 (hosts without ZooKeeper) | without rule R2
    in containers (each host has a Compose file with the official image, and no unit)
    adopted 3 (dynamic, but its server lines have no client port)
    in pods (of a StatefulSet; after `static N`)
Commands, each of which gives one summary line:
    add zk4 | remove zk3 | replace … | restart | sync | resume | abort | status | zkprov ANY WORDS
    follow              the first zkprov command that the last command suggested
    paste               `status`, then its first suggestion, which must succeed if it is a command; also `elsewhere paste`
    follow all          all suggestions, as `explore/operator.py` describes
    get out             the same, but broken hosts stay broken (`explore/way_out.py`); also `elsewhere get out`
    rescue              the same after a disaster, until clients can write again (`explore/rescue.py`)
    finish              the suggestions, until the last command has reached its goal (`explore/operator.py`)
    elsewhere COMMAND   on a second machine, which has a journal of its own
    The word `RUN` stands for the id of the unfinished run: `elsewhere resume RUN`.
    The word `BACKUP` stands for the name of the newest backup (not on real servers).
    The file `plan.json` lasts between commands: `zkprov plan add-node zk4 --out plan.json`, `zkprov apply plan.json`.
The last line may be `compare`: if the first command with a trigger has reached its goal, it must have ended as it does
without that trigger (`explore/ends.py`; not on real servers).
Views, each of which gives one line (not on real servers):
    show acts           what the last command has done to servers, to their files and to the configuration
    show clients        where the clients are, and how many of their sessions have expired
    show disconnects    for each application, the most connections that one of its clients has lost
    show containers     the tag of each container's image, and whether its Compose file has changed since
    show differences    how the members, their roles, addresses, releases and settings differ from the inventory
    show fences         the hosts that have a fence
    show ledger         the voters in the ledger: `known` or `new`, and whether a configuration was seen on their disks
    show next           the zkprov commands that the last command has suggested, with `RUN` for the id of any run
    show servers        the release with which each server serves
    show starts         how often each server was started, the set-up included
Edits of the inventory, which has all members and spares at first:
    absent zk1, zk2 | present zk1 | unlist zk1 (its line is deleted; `present` puts it back)
    edit zk4 role=observer client_port=2182    any variables, without `zkprov_`; `all` names all hosts
    edit all release=3.9.5                     a release that `world/build.py` does not list has no archive
    edit all settings.maxClientCnxns=500       `settings.maxClientCnxns=` removes it
Edits of Compose files:
    compose all tag=3.9.5                      the server of an image such as `3.9.5-broken` does not start
    compose zk1 volumes=new                    a new container gets empty volumes
    compose zk2 TZ=UTC                         any other variable only makes the container outdated
Edits of the StatefulSet:
    template heap=2g                           also `tag=3.9.5` and `members=4`
Applications with client sessions (`world/clients.py`; not on real servers). Each outcome then says where they are:
    client app knows zk2, zk1                  it connects to the first of them; for a running one, this is a restart
    client app knows zk1 kind=curator          it follows the configuration; `random` and `sticky` are behind a load balancer
    client app knows zk1 count=50 timeout=6s   50 sessions with that timeout
    client app ends                            it closes its sessions
    hook before-remove                         the operator has this hook, which only takes time
    hook all                                   the operator has all hooks; `fail hook` and `stall hook` hit the next one
    hook before-remove: client app knows zk4   the hook does that each time it runs
The super user's password (not on real servers):
    super user password=old                    the servers run with its digest, and check ACLs; zkprov is given it
    passwords present=new former=old           what zkprov is given from now on; `former` may be left out
    digest zk1 password=wrong                  another tool writes its digest into zoo.cfg; `password=` removes the line
Answers that zkprov does not get, until `mend` (`world/withholding.py` lists the questions and their groups):
    withhold disk of zk1 lost                  each time; the other ways are `late` and `failing`
    withhold host of zk1, zk2 failing #1       only the first answer to each question
Faults (see `FAULTS`), and `wait 16m`. `leader` names the server that leads at that moment, and `newcomers` all newcomers.
Triggers, which belong to the command above them:
    before step 3: … | after step 3: … | after 20s: … | at POINT: … | at POINT #2: …
    A POINT may also be an event of the run, as in `at event sample #2: …`.
The actions of a trigger are joined by `;`. Each is a fault, a wait, `kill` or `interrupt` (of zkprov), or a command.
Such a command is a second operator's, and runs elsewhere unless it begins with `here`.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from enum import Enum, StrEnum
from itertools import takewhile

from tests.simulation.world.clients import TIMEOUT_S, Kind
from tests.simulation.world.withholding import QUESTIONS, Way, Withholding
from zkprov.cli.options.duration_types import Duration

LEADER = "leader"
NEWCOMERS = "newcomers"
ALL = "all"

COMMANDS = {
    "add": "add-node",
    "remove": "remove-node",
    "replace": "replace-node",
    "restart": "restart",
    "sync": "sync",
    "resume": "resume",
    "abort": "abort",
    "status": "status",
}
"""Short form → command of zkprov."""

FAULTS = {
    "crash": "SERVERS",
    "start": "SERVERS",
    "freeze": "SERVERS",
    "thaw": "SERVERS",
    "wipe": "SERVERS",
    "back up": "SERVERS",
    "restore": "SERVERS",
    "cut off": "SERVERS",
    "diverge": "SERVERS",
    "bounce": "SERVERS",
    "reboot": "SERVERS",
    "power off": "SERVERS",
    "break start": "SERVERS",
    "partition": "SERVERS",
    "close quorum port": "SERVERS",
    "reject quorum port": "SERVERS",
    "open quorum port": "SERVERS",
    "close client port": "SERVERS",
    "reject client port": "SERVERS",
    "open client port": "SERVERS",
    "super user": "VARIABLES",
    "passwords": "VARIABLES",
    "digest": "SERVERS VARIABLES",
    "damage log": "SERVERS",
    "lose myid": "SERVERS",
    "lose java": "SERVERS",
    "no ssh": "SERVERS",
    "hang": "SERVERS",
    "read only": "SERVERS",
    "outdate config": "SERVERS",
    "slow disk": "SERVERS DURATION",
    "withhold": "QUESTION of SERVERS WAY",
    "slow sync": "SERVERS DURATION",
    "slow answers": "DURATION",
    "clock ahead": "SERVERS DURATION",
    "no digests": "SERVERS",
    "long log": "SERVERS",
    "foreign fence": "SERVERS",
    "unfence": "SERVERS",
    "move aside": "SERVERS",
    "move back": "SERVERS",
    "clients on": "SERVERS",
    "mend": "",
    "clients write": "",
    "lose answer": "",
    "lose request": "",
    "outage": "SERVERS",
    "clone": "SERVERS",
    "manually add": "SERVERS",
    "manually remove": "SERVERS",
    "old list": "SERVERS",
    "new port": "SERVERS",
    "new address": "SERVERS",
    "renumber": "SERVERS",
    "unlist": "SERVERS",
    "absent": "SERVERS",
    "present": "SERVERS",
    "edit": "SERVERS VARIABLES",
    "compose": "SERVERS VARIABLES",
    "template": "VARIABLES",
    "overwrite": "SERVERS",
    "own unit": "SERVERS",
    "ignore stop": "SERVERS",
    "ignore start": "SERVERS",
    "ignore switch": "SERVERS",
    "ignore reboot": "SERVERS",
    "ignore files": "SERVERS",
    "ignore set-aside": "SERVERS",
    "ignore detach": "SERVERS",
    "ignore erase": "SERVERS",
    "new setting": "",
    "quorum groups": "",
    "fail hook": "",
    "stall hook": "",
    "repair": "",
}
"""Verb → its arguments. `world/faults.py` and `world/edits.py` say what each does."""


class ScriptError(Exception):
    """A scenario cannot be read or played as it is written."""


@dataclass
class Setup:
    """`spares`: hosts of the inventory that are no members. `release`, `leader`: empty leaves them to the stage."""

    voters: int = 0
    observers: int = 0
    static: bool = False
    spares: tuple[str, ...] = ()
    leader: str = ""
    release: str = ""
    seed: int = 0
    idle: bool = False
    empty: bool = False
    standalone: bool = False
    in_containers: bool = False
    in_pods: bool = False
    without_rule: str = ""
    adopted: bool = False


@dataclass(frozen=True)
class Application:
    name: str
    kind: Kind = Kind.JAVA
    count: int = 1
    timeout_s: float = TIMEOUT_S


@dataclass(frozen=True)
class Fault:
    """`hook`: the name of a hook that the operator has from now on. `effect`: what that hook does."""

    verb: str
    servers: tuple[str, ...] = ()
    seconds: float = 0.0
    variables: tuple[tuple[str, str], ...] = ()
    withholding: Withholding | None = None
    application: Application | None = None
    hook: str = ""
    effect: Fault | None = None


@dataclass(frozen=True)
class Wait:
    seconds: float


@dataclass(frozen=True)
class FollowAll:
    """An operator does what zkprov suggests, until nothing is left to do."""


@dataclass(frozen=True)
class Finish:
    """An operator does what zkprov suggests, until the last command has reached its goal."""


@dataclass(frozen=True)
class Compare:
    """`undisturbed`: the lines of the scenario before its first trigger."""

    undisturbed: tuple[str, ...]


@dataclass(frozen=True)
class Rescue:
    """An operator does what zkprov suggests, even if that gives up data."""


class Show(StrEnum):
    ACTS = "acts"
    CLIENTS = "clients"
    CONTAINERS = "containers"
    DIFFERENCES = "differences"
    DISCONNECTS = "disconnects"
    FENCES = "fences"
    LEDGER = "ledger"
    NEXT = "next"
    SERVERS = "servers"
    STARTS = "starts"


class Signal(Enum):
    KILL = "kill"
    INTERRUPT = "interrupt"


class Operator(StrEnum):
    """The machine on which a command is typed."""

    HERE = "here"
    ELSEWHERE = "elsewhere"


@dataclass(frozen=True)
class GetOut:
    """An operator does what zkprov suggests, and repairs no host."""

    operator: Operator


@dataclass(frozen=True)
class Paste:
    """An operator runs `status`, and pastes its first suggestion."""

    operator: Operator


class When(StrEnum):
    BEFORE_STEP = "before step"
    AFTER_STEP = "after step"
    POINT = "at"
    TIME = "after"


@dataclass(frozen=True)
class Trigger:
    """`at`: the step, the point or the seconds. `count`: which time that is reached. `written`: the text before `:`."""

    when: When
    at: int | str | float
    count: int
    actions: tuple[Action, ...]
    written: str


@dataclass(frozen=True)
class Command:
    """`words`: the arguments after `zkprov`; None for `follow`."""

    words: tuple[str, ...] | None
    operator: Operator = Operator.HERE
    triggers: tuple[Trigger, ...] = ()


Action = Command | Fault | Wait | Signal | FollowAll | Finish | Compare | GetOut | Paste | Rescue | Show


@dataclass
class Script:
    setup: Setup = field(default_factory=Setup)
    actions: list[Action] = field(default_factory=list)


def parse(lines: Sequence[str]) -> Script:
    """Raises `ScriptError`, which quotes the line."""
    script = Script()
    for line in lines:
        try:
            if line.strip() == "compare":
                script.actions.append(Compare(tuple(takewhile(lambda x: not _trigger(x), lines[:-1]))))
            else:
                _add_line(script, line.strip())
        except ScriptError as error:
            raise ScriptError(f"{line.strip()!r}: {error}") from None
    if not script.setup.voters:
        raise ScriptError("a scenario begins with `healthy N` or `static N`")
    return script


def _add_line(script: Script, line: str) -> None:
    if changes := _setup_changes(line):
        if script.actions:
            raise ScriptError("the set-up must come before all commands and faults")
        script.setup = replace(script.setup, **changes)
    elif trigger := _trigger(line):
        command = script.actions[-1] if script.actions else None
        if not isinstance(command, Command):
            raise ScriptError("a trigger must follow a command")
        script.actions[-1] = replace(command, triggers=(*command.triggers, trigger))
    else:
        action = _action(line, Operator.HERE)
        if isinstance(action, Signal):
            raise ScriptError("zkprov is not running; use a trigger")
        script.actions.append(action)


def _setup_changes(line: str) -> dict[str, object]:
    """The fields of `Setup` that the line sets; none if it is another kind of line."""
    if found := re.fullmatch(r"(healthy|static|adopted|empty) (\d+)(?: observers (\d+))?", line):
        kind = {word: found[1] == word for word in ("static", "adopted", "empty")}
        return {**kind, "voters": int(found[2]), "observers": int(found[3] or 0)}
    if found := re.fullmatch(r"without rule (R\d+)", line):
        return {"without_rule": found[1]}
    if line == "standalone":
        return {"voters": 1, "static": True, "standalone": True}
    if line in ("idle", "in containers", "in pods"):
        return {line.replace(" ", "_"): True}
    if found := re.fullmatch(r"spare (.+)", line):
        return {"spares": _servers(found[1])}
    if found := re.fullmatch(r"leader (zk\d+)", line):
        return {"leader": found[1]}
    if found := re.fullmatch(r"release (\S+)", line):
        return {"release": found[1]}
    if found := re.fullmatch(r"seed (\d+)", line):
        return {"seed": int(found[1])}
    return {}


def _trigger(line: str) -> Trigger | None:
    written, colon, rest = line.partition(": ")
    if not colon or not written.startswith(("before ", "after ", "at ")):
        return None
    actions = tuple(_action(text.strip(), Operator.ELSEWHERE) for text in rest.split(";"))
    if found := re.fullmatch(r"(before step|after step) (\d+)", written):
        return Trigger(When(found[1]), int(found[2]), 1, actions, written)
    if found := re.fullmatch(r"at (.+?)(?: #([1-9]\d*))?", written):
        return Trigger(When.POINT, found[1], int(found[2] or 1), actions, written)
    if found := re.fullmatch(r"after (\S+)", written):
        return Trigger(When.TIME, _seconds(found[1]), 1, actions, written)
    raise ScriptError("write `before step N`, `after step N`, `after 20s` or `at POINT`")


def _action(text: str, operator: Operator) -> Action:
    """`operator`: of a command that names none."""
    first, _, rest = text.partition(" ")
    if text in ("kill", "interrupt"):
        return Signal(text)
    if text == "follow all":
        return FollowAll()
    if text == "finish":
        return Finish()
    if text == "rescue":
        return Rescue()
    if text in ("get out", "elsewhere get out"):
        return GetOut(Operator.ELSEWHERE if first == Operator.ELSEWHERE else Operator.HERE)
    if text in ("paste", "elsewhere paste"):
        return Paste(Operator.ELSEWHERE if first == Operator.ELSEWHERE else Operator.HERE)
    if first == "show" and rest in tuple(Show):
        return Show(rest)
    if first == "wait":
        return Wait(_seconds(rest))
    if first == "client":
        return _client(rest)
    if found := re.fullmatch(r"hook (all|(?:before|after)-[a-z]+)(?:: client (.+))?", text):
        return Fault("hook", hook=found[1], effect=_client(found[2]) if found[2] else None)
    if first in tuple(Operator):
        return _command(rest, Operator(first))
    for verb in FAULTS:
        if f"{text} ".startswith(f"{verb} "):
            return _fault(verb, text.removeprefix(verb).strip())
    return _command(text, operator)


def _command(text: str, operator: Operator) -> Command:
    first, _, rest = text.partition(" ")
    if text == "follow":
        return Command(None, operator)
    if first == "zkprov" and rest:
        return Command(tuple(shlex.split(rest)), operator)
    if first in COMMANDS:
        words = (word.removesuffix(",") for word in shlex.split(rest))
        return Command((COMMANDS[first], *words), operator)
    raise ScriptError(f"unknown word {first!r}")


def _fault(verb: str, arguments: str) -> Fault:
    if not FAULTS[verb]:
        if arguments:
            raise ScriptError(f"`{verb}` has no arguments")
        return Fault(verb)
    if FAULTS[verb] == "DURATION":
        return Fault(verb, seconds=_seconds(arguments))
    if FAULTS[verb].endswith("DURATION"):
        servers, _, duration = arguments.rpartition(" ")
        return Fault(verb, _servers(servers), _seconds(duration))
    if verb == "withhold":
        return _withhold(arguments)
    if FAULTS[verb] == "VARIABLES":
        return _edit(verb, [ALL, *arguments.split()])
    if FAULTS[verb].endswith("VARIABLES"):
        return _edit(verb, arguments.split())
    return Fault(verb, _servers(arguments))


def _withhold(arguments: str) -> Fault:
    found = re.fullmatch(rf"(\S+) of (.+) ({'|'.join(Way)})(?: #([1-9]\d*))?", arguments)
    if not found:
        raise ScriptError("write it as in `withhold disk of zk1 lost`")
    if found[1] not in QUESTIONS:
        raise ScriptError(f"there is no question {found[1]}; there are {', '.join(QUESTIONS)}")
    servers = (ALL,) if found[2] == ALL else _servers(found[2])
    return Fault("withhold", servers, withholding=Withholding(found[1], Way(found[3]), int(found[4] or 0)))


def _client(arguments: str) -> Fault:
    """An application that ends knows no server."""
    if found := re.fullmatch(r"(\S+) ends", arguments):
        return Fault("client", application=Application(found[1]))
    found = re.fullmatch(r"(\S+) knows ([^=]+)((?: \w+=\S+)*)", arguments)
    if not found:
        raise ScriptError("write it as in `client app knows zk1, zk2`")
    application = Application(found[1])
    for name, _, value in (word.partition("=") for word in found[3].split()):
        if name == "kind" and value in tuple(Kind):
            application = replace(application, kind=Kind(value))
        elif name == "count" and value.isdigit():
            application = replace(application, count=int(value))
        elif name == "timeout":
            application = replace(application, timeout_s=_seconds(value))
        else:
            raise ScriptError(f"a client has `kind={'|'.join(Kind)}`, `count=50` and `timeout=6s`")
    return Fault("client", _servers(found[2]), application=application)


def _edit(verb: str, words: Sequence[str]) -> Fault:
    servers = " ".join(word for word in words if "=" not in word)
    assignments = [word.partition("=") for word in words if "=" in word]
    if not assignments:
        raise ScriptError("name a variable, as in `edit zk4 role=observer`")
    variables = tuple((name, value) for name, _, value in assignments)
    return Fault(verb, (ALL,) if servers == ALL else _servers(servers), variables=variables)


def _servers(text: str) -> tuple[str, ...]:
    names = tuple(text.replace(",", " ").split())
    if not names or not all(re.fullmatch(rf"zk\d+|{LEADER}|{NEWCOMERS}", name) for name in names):
        raise ScriptError(f"name servers as in `zk2, zk3`, not {text!r}")
    return names


def _seconds(text: str) -> float:
    if not re.fullmatch(r"\d+(\.\d+)?[smhd]", text):
        raise ScriptError(f"write a duration as in `20s` or `16m`, not {text!r}")
    return Duration().convert(text, None, None)


def number_of(name: str) -> int:
    """The id of the server `zkN`."""
    return int(name.removeprefix("zk"))
