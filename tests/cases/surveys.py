"""The language of the cases: a survey in words. `healthy 3`, then what is different: `down 2`, `only srvr`, `ledger 1 young 2=3m`."""

from __future__ import annotations

import datetime as dt
from collections.abc import Callable
from typing import Any

import msgspec

from tests.support.authorities import NOW, Authority
from tests.support.surveys import (
    ADMIN,
    OTHERS,
    OURS,
    SETTINGS,
    ZXID,
    FakeSurvey,
    disk_of,
    ensemble,
    facts,
    found,
    healthy,
    members,
    outage,
    serving,
    woken,
)
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import HostPort
from zkprov.model.config.starting import StartProblem
from zkprov.model.host.certificates import KeyForm, KeyStore, Stores, TrustStore, tls_settings
from zkprov.model.host.disk_facts import ConfigOnDisk, DiskSpace, FullDiskWrite, History, Recreation
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.security.tls_mode import TlsMode
from zkprov.model.survey.facts import Conf, Digests, Fact, FactOutcome, Mode, Srvr, ZabState
from zkprov.model.survey.ledger_entries import Retired
from zkprov.observe.host.key_stores import certificates_of

NOTHING = members(())
DAY = dt.timedelta(days=1)


def survey_of(lines: tuple[str, ...]) -> FakeSurvey:
    """Raises KeyError for a word that is not of the language."""
    made = FakeSurvey((), NOTHING)
    for line in lines:
        word, *rest = line.split()
        made = WORDS[word](made, rest)
    return made


def seconds(text: str) -> float:
    return float(text[:-1]) * {"s": 1, "m": 60, "h": 3600}[text[-1]]


def _ids(words: list[str]) -> tuple[int, ...]:
    return tuple(int(w) for w in words if w.isdigit())


def _healthy(_: FakeSurvey, rest: list[str]) -> FakeSurvey:
    observers = _ids(rest[2:]) if rest[1:2] == ["observers"] else ()
    leader = int(rest[2]) if rest[1:2] == ["led"] else 0
    return healthy(int(rest[0]), leader, observers)


def _static(_: FakeSurvey, rest: list[str]) -> FakeSurvey:
    return ensemble(members(range(1, int(rest[0]) + 1), version=0), int(rest[0]))


def _groups(made: FakeSurvey, rest: list[str]) -> FakeSurvey:
    """`groups 1,2 3,4 5 2=3`: who is in which, and the weight 3 of 2; one group of all where nobody is named."""
    named = [tuple(int(i) for i in w.split(",")) for w in rest if "=" not in w] or [tuple(sorted(made.live.ids))]
    weights = tuple(sorted((int(w.split("=")[0]), int(w.split("=")[1])) for w in rest if "=" in w))
    live = msgspec.structs.replace(made.live, groups=tuple(enumerate(named, 1)), weights=weights)
    return ensemble(live, max(live.voters))


def _rogue(made: FakeSurvey, rest: list[str]) -> FakeSurvey:
    """`rogue 9`: serves with our history under a list of its own."""
    server_id = int(rest[0])
    return made.also(serving(server_id, members((server_id,), version=5), server_id, identity=OURS))


def _stranger(made: FakeSurvey, rest: list[str]) -> FakeSurvey:
    """`stranger 4 leads` or `stranger 4 follows`: another ensemble's server, with nothing of ours."""
    server_id = int(rest[0])
    leads = rest[1] == "leads"
    other = members((server_id, 77), version=5)
    return made.also(serving(server_id, other, server_id if leads else 77, identity=OTHERS))


def _joining(made: FakeSurvey, rest: list[str]) -> FakeSurvey:
    """`joining 4`: it follows our leader already."""
    leader = next(
        int(s.name.removeprefix("zk")) for s in made.servers if s.srvr.value and s.srvr.value.mode is Mode.LEADER
    )
    return made.also(serving(int(rest[0]), made.live, leader))


def _late(made: FakeSurvey, rest: list[str]) -> FakeSurvey:
    """`late 4`: it holds a list of ours from before, and our history."""
    older = members((3, int(rest[0])), version=made.live.version - 5)
    return made.also(serving(int(rest[0]), older, 3))


def _standalone(made: FakeSurvey, rest: list[str]) -> FakeSurvey:
    """`standalone 2 id 0`: it reports this id, as a server does that has not read `myid`."""
    alone = Srvr(Mode.STANDALONE, 9, "3.9.5", 0, 5)
    at = HostPort(f"10.0.0.{rest[0]}", 2181)
    answers = {"srvr": alone, "config": FactOutcome.ABSENT, "identity": FactOutcome.ABSENT}
    if "id" in rest:
        answers["conf"] = Conf({"serverId": rest[-1]})
    return made.also(facts(f"zk{rest[0]}", at, **answers))


def _port(made: FakeSurvey, rest: list[str]) -> FakeSurvey:
    """`port 4 junk`: how its client port answers."""
    name = " ".join(rest[1:])
    detail = {"junk": "not ZooKeeper's: 'HTTP/1.1 400 Bad Request'", "timeout": "no answer within 3 s"}.get(name, "")
    return made.having(int(rest[0]), srvr=Fact("srvr", FactOutcome(name), detail=detail))


def _disk(made: FakeSurvey, rest: list[str]) -> FakeSurvey:
    """`disk 4 data`, `own`, `initialize`, `list`, `denied`, `problem`, `next`, `another`, `stale`, `unread`, `gone`,
    `lost` (data), `misnumbered`, `invalid` (a line with which ZooKeeper does not start).
    """
    server_id = int(rest[0])
    what = rest[1]
    if what in ("denied", "unread", "gone"):
        outcome = {"denied": FactOutcome.DENIED, "gone": FactOutcome.ABSENT}.get(what, FactOutcome.NOT_ASKED)
        return made.having(server_id, disk=outcome)
    empty = msgspec.structs.replace(
        disk_of(server_id, NOTHING, has_data=False, active=False, disk_id=""), start_config=None
    )
    old = members((*made.live.ids, server_id), version=0)
    disk = {
        "data": msgspec.structs.replace(empty, has_data=True),
        "initialize": msgspec.structs.replace(empty, initialize=True),
        "own": disk_of(server_id, made.live, active=False),
        "lost": msgspec.structs.replace(disk_of(server_id, made.live, has_data=False, active=False), my_id=None),
        "list": disk_of(server_id, old, has_data=False, active=False),
        "problem": msgspec.structs.replace(
            empty, start_config=None, problems=("/etc/zookeeper/zoo.cfg: cannot be read (Permission denied)",)
        ),
        "alone": disk_of(server_id, NOTHING, active=False),
        "next": disk_of(server_id, made.live, made.live.without(1).at_version(made.live.version + 1)),
        "stale": disk_of(server_id, made.live.without(1).at_version(made.live.version - 1)),
        "another": disk_of(server_id, made.live, disk_id="disk-new"),
        "misnumbered": msgspec.structs.replace(disk_of(server_id, made.live, active=False), my_id=server_id - 1),
        "invalid": msgspec.structs.replace(
            disk_of(server_id, made.live, active=False),
            start_problems=(StartProblem("/etc/zookeeper/zoo.cfg:7", "tickTime is not a number"),),
        ),
    }[what]
    return made.having(server_id, disk=disk)


def _set(made: FakeSurvey, rest: list[str]) -> FakeSurvey:
    """`set reconfigEnabled=false db.autocreate=- 2 3`: zoo.cfg of these (none named: of all) says; `-` nothing, `_` a blank."""
    given = dict(w.split("=") for w in rest if "=" in w)
    for server_id in _ids(rest) or tuple(sorted(made.live.ids)):
        disk = next(s for s in made.servers if s.name == f"zk{server_id}").disk.value
        if disk is not None:
            settings = {**disk.settings, **{k: v.replace("_", " ") for k, v in given.items()}}
            settings = {k: v for k, v in settings.items() if v != "-"}
            made = made.having(server_id, disk=msgspec.structs.replace(disk, settings=settings))
    return made


def _reverted(made: FakeSurvey, rest: list[str]) -> FakeSurvey:
    """`reverted 2 flag=false`: its zoo.cfg has the members of the live list without a version, and no dynamicConfigFile; with `list=2` as
    many of them, with `list=none` none.
    """
    given = dict(w.split("=") for w in rest if "=" in w)
    server_id = int(rest[0])
    count = given.get("list", "")
    servers = made.live.servers[: 0 if count == "none" else int(count or len(made.live.servers))]
    disk = disk_of(server_id, Members.of(*servers), settings={**SETTINGS, "reconfigEnabled": given.get("flag", "true")})
    return made.having(server_id, disk=disk)


def _overwritten(made: FakeSurvey, rest: list[str]) -> FakeSurvey:
    """`overwritten 1 2 list=1,2,3`: a role has written their zoo.cfg, with these server lines and none of zkprov's settings.

    With `leader=2`, they were restarted with it and serve; the leader still shows the former configuration in its znode.
    With `moved`, they were restarted, but have read the file to which zkprov's link led.
    """
    given = dict(w.split("=") for w in rest if "=" in w)
    static = members(map(int, given["list"].split(",")), version=0)
    leader = int(given.get("leader", "0"))
    for server_id in _ids(rest):
        disk = disk_of(
            server_id, static, settings={"tickTime": "2000"}, written_since=not leader and "moved" not in rest
        )
        if leader:
            ledger = next(s.ledger for s in made.servers if s.ledger.value)
            shown = made.live if server_id == leader else static
            made = made.without(server_id).also(serving(server_id, static, leader))
            made = made.having(server_id, config=shown, conf=FactOutcome.CLOSED, ledger=ledger)
        made = made.having(server_id, disk=disk)
    return made


def _behind(made: FakeSurvey, rest: list[str]) -> FakeSurvey:
    return made.reading(int(rest[0]), zxid=ZXID - int(rest[1]))


def _votes_not(made: FakeSurvey, rest: list[str]) -> FakeSurvey:
    server_id = int(rest[0])
    return made.having(server_id, zabstate=ZabState(server_id, False, 7, ZXID, "BROADCAST"))


def _release(made: FakeSurvey, rest: list[str]) -> FakeSurvey:
    for server_id in _ids(rest[1:]) or tuple(sorted(made.live.ids)):
        made = made.reading(server_id, release=rest[0])
    return made


def _ledger(made: FakeSurvey, rest: list[str]) -> FakeSurvey:
    """`ledger 1 2 3 young 4=3m retired 6`."""
    young = {int(w.split("=")[0]): seconds(w.split("=")[1]) for w in rest if "=" in w}
    at = rest.index("retired") if "retired" in rest else len(rest)
    retired = tuple(
        Retired(
            i, f"zk{i}", None, 1, f"zk{i}:/var/lib/zookeeper.retired-{i}", "wiped" if "wiped" in rest else "set aside"
        )
        for i in _ids(rest[at:])
    )
    return made.ledger(_ids(rest[:at]), young, retired)


def _tls(made: FakeSurvey, rest: list[str]) -> FakeSurvey:
    """`tls 1 2 3`: with quorum TLS. `tls 2 foreign`, `expired`, `soon`, `unnamed`, `elsewhere`, `pkcs1`, `unopened`, `closed`:
    what is odd.
    """
    odd = rest[-1]
    for server_id in _ids(rest):
        ends = {"expired": NOW - DAY, "soon": NOW + 12 * DAY}.get(odd)
        sans = {"unnamed": (), "elsewhere": ("10.0.9.9",)}.get(odd, (f"10.0.0.{server_id}",))
        signed = (Authority("another CA") if odd == "foreign" else Authority()).certificate_of(*sans, ends=ends)
        one = InventoryHost(
            f"zk{server_id}", "", posture=TlsMode.QUORUM, key_store="/etc/zk/keys.pem", trust_store="/etc/zk/ca.pem"
        )
        keys = {
            "closed": KeyStore(one.key_store, problem="Permission denied"),
            "unopened": KeyStore(one.key_store, unchecked="its host has no openssl"),
        }.get(
            odd, KeyStore(one.key_store, KeyForm(odd if odd == "pkcs1" else "pkcs8"), True, certificates_of(signed)[0])
        )
        trust = TrustStore(one.trust_store, certificates_of(Authority().pem)[0])
        settings = {**SETTINGS, **tls_settings(one)}
        disk = disk_of(server_id, made.live, settings=settings, stores=Stores(keys, trust))
        made = made.having(server_id, disk=disk)
    return made


def _unread(made: FakeSurvey, rest: list[str], outcome: FactOutcome = FactOutcome.TIMEOUT) -> FakeSurvey:
    for server in made.servers:
        made = made.having(server.name, **dict.fromkeys(rest, outcome))
    return made


def _history(made: FakeSurvey, rest: list[str]) -> FakeSurvey:
    """`data 2 accepted=9 current=8 snapshots=0,0x800000003 last=0x800000004 oldest_s=5 wiped stopped`: its disk tells so."""
    told = dict(w.split("=") for w in rest if "=" in w)
    several = {k: tuple(int(z, 0) for z in told.pop(k, "").split(",") if z) for k in ("snapshots", "logs")}
    given: dict[str, Any] = {**several, **{k: int(v, 0) for k, v in told.items()}}
    disk = next(s for s in made.servers if s.name == f"zk{rest[0]}").disk.value or disk_of(int(rest[0]), made.live)
    more: dict[str, Any] = {"wiped": True, "disk_id": ""} if "wiped" in rest else {}
    more |= {"active": False} if "stopped" in rest else {}
    return made.having(int(rest[0]), disk=msgspec.structs.replace(disk, history=History(**given), **more))


def _beside(made: FakeSurvey, rest: list[str]) -> FakeSurvey:
    """`beside 4 5 list=1,2,3,4,5 leader=5 version=0 ours retired`: these serve under a list of their own (by default of themselves)."""
    given = dict(w.split("=") for w in rest if "=" in w)
    ids = _ids(rest)
    listed = [int(i) for i in given["list"].split(",")] if "list" in given else ids
    own = members(listed, version=int(given.get("version", "0x100000000"), 0))
    leader = int(given.get("leader", ids[-1]))
    identity = OURS if "ours" in rest else OTHERS if "theirs" in rest else FactOutcome.ABSENT
    at = int(given.get("zxid", "0x10000000c"), 0)
    return made.without(*ids).also(*(serving(i, own, leader, zxid=at, identity=identity) for i in ids))


def _alone(made: FakeSurvey, rest: list[str]) -> FakeSurvey:
    """`alone 4`: it serves alone, beside the ensemble."""
    alone = Srvr(Mode.STANDALONE, 9, "3.9.5", 0, 5)
    at = HostPort(f"10.0.0.{rest[0]}", 2181)
    known = ("inventory",)
    return made.also(
        facts(f"zk{rest[0]}", at, known_as=known, srvr=alone, config=FactOutcome.ABSENT, identity=FactOutcome.ABSENT)
    )


def _digests(made: FakeSurvey, rest: list[str]) -> FakeSurvey:
    """`digests 2 unlike`: of the same zxid as the others', and another value; new transactions mismatch too."""
    return made.having(int(rest[0]), hash=Digests({ZXID - 33: 0xBAD}), new_mismatches=1)


def _stopping(made: FakeSurvey, rest: list[str]) -> FakeSurvey:
    """`stopping 2`: it told its words, a mismatch that it had counted among them, and refuses whatever was asked after that."""
    gone = dict.fromkeys(("hash", "config", "identity", "ledger"), FactOutcome.REFUSED)
    return made.having(int(rest[0]), mntr={"zk_server_state": "follower", "zk_digest_mismatches_count": "1"}, **gone)


def _shut(made: FakeSurvey, rest: list[str]) -> FakeSurvey:
    """`shut`: every server answers its words, and opens no session in time."""
    for server in made.servers:
        made = made.having(server.name, **dict.fromkeys(("config", "identity", "ledger"), FactOutcome.TIMEOUT))
    return made


def _room(made: FakeSurvey, rest: list[str]) -> FakeSurvey:
    """`room 3 0 250e9`: so many bytes are free, of so many. `room 3 said=4 stopped`: it failed to write 4 s ago, by its log."""
    given = dict(w.split("=") for w in rest if "=" in w)
    disk = next(s for s in made.servers if s.name == f"zk{rest[0]}").disk.value
    assert disk is not None
    figures = [int(float(w)) for w in rest[1:] if w[0].isdigit()]
    room = (
        DiskSpace("/var/lib/zookeeper", *figures)
        if figures
        else DiskSpace("/var/lib/zookeeper", 69 * 10**9, 250 * 10**9)
    )
    said = FullDiskWrite("java.io.IOException: No space left on device", "/var/log/zookeeper/zookeeper.log", 4.0)
    if "said" in given:
        disk = msgspec.structs.replace(disk, unwritten=msgspec.structs.replace(said, ago_s=float(given["said"])))
    disk = msgspec.structs.replace(disk, spaces=(room,), unit="zookeeper.service" if "unit" in rest else "")
    return made.having(int(rest[0]), disk=msgspec.structs.replace(disk, active="stopped" not in rest))


def _list(text: str) -> Members:
    """`4`: a static configuration of 1 to 4. `1,2,4`: of these. `none`: without servers."""
    if text == "none":
        return NOTHING
    return members(map(int, text.split(",")) if "," in text else range(1, int(text) + 1), version=0)


def _lists(_: FakeSurvey, rest: list[str]) -> FakeSurvey:
    """`lists 4 3 3 4 led 3`: zk1 and zk4 run with a static configuration of four, the others of three, and zk3 leads."""
    *sizes, _led, leader = rest
    settings = {"tickTime": "2000"}
    servers = []
    for server_id, size in enumerate(sizes, 1):
        disk = disk_of(server_id, _list(size), settings=settings, written_since=False)
        one = serving(server_id, _list(size), int(leader))
        servers.append(msgspec.structs.replace(one, disk=found("disk", disk)))
    return FakeSurvey(tuple(servers), _list(sizes[int(leader) - 1]))


def _edited(made: FakeSurvey, rest: list[str]) -> FakeSurvey:
    """`edited list=4 1 2`: their zoo.cfg has other members than they run with."""
    for server_id in _ids(rest):
        disk = disk_of(server_id, _list(rest[0].removeprefix("list=")), settings={}, written_since=True)
        made = made.having(server_id, disk=disk)
    return made


def _containers(made: FakeSurvey, rest: list[str]) -> FakeSurvey:
    """`containers list=4`: what new containers of all servers (or of those named) start with; `list=unknown`.

    `pods`: a restart creates them again. `ephemeral`: without their data. `id=2`: with this id.
    `image=3.9.6`: the tag, which is 3.9.5 in the present ones. `tickTime=1000`, `skipACL=yes`: settings. `outdated`: for another reason.
    `partial`: zkprov cannot predict `tickTime`.
    """
    given = dict(w.split("=") for w in rest if "=" in w)
    config = None if given["list"] == "unknown" else ConfigOnDisk(_list(given["list"]), "zk.yml: ZOO_SERVERS")
    for server in made.servers:
        disk = server.disk.value
        server_id = int(server.name.removeprefix("zk"))
        if disk is None or (_ids(rest) and server_id not in _ids(rest)):
            continue
        running_image = f"zookeeper:{server.srvr.value.release if server.srvr.value else '3.9.5'}"
        image = f"zookeeper:{given['image']}" if "image" in given else running_image
        settings = {**disk.settings, "tickTime": given.get("tickTime", "2000")}
        if "skipACL" in given:
            settings["skipACL"] = given["skipACL"]
        if "partial" in rest:
            del settings["tickTime"]
        has_other_members = bool(config and disk.start_config and config.members.ids != disk.start_config.members.ids)
        recreation = Recreation(
            source="zk.yml",
            config=config,
            why_unknown="" if config else "ZOO_SERVERS comes from a Secret that was not read",
            my_id=int(given.get("id", server_id)),
            settings=settings,
            has_more_settings="partial" in rest,
            keeps_data="ephemeral" not in rest,
            image=image,
            running_image=running_image,
            is_outdated="outdated" in rest or has_other_members or image != running_image or "tickTime" in given,
            revision="rev-2",
            is_on_restart="pods" in rest,
        )
        made = made.having(server.name, disk=msgspec.structs.replace(disk, recreation=recreation))
    return made


def _joined(made: FakeSurvey, rest: list[str]) -> FakeSurvey:
    """`joined 3m 4 5`: their oldest files are this old."""
    for server_id in _ids(rest[1:]):
        made = _history(made, [str(server_id), f"oldest_s={int(made.began - seconds(rest[0]))}"])
    return made


WORDS: dict[str, Callable[[FakeSurvey, list[str]], FakeSurvey]] = {
    "healthy": _healthy,
    "ids": lambda _, rest: ensemble(members(_ids(rest)), int(rest[0])),
    "static": _static,
    "lists": _lists,
    "edited": _edited,
    "containers": _containers,
    "joined": _joined,
    "groups": _groups,
    "outage": lambda _, rest: outage(),
    "woken": lambda made, rest: woken(made if made.servers else None),
    "down": lambda made, rest: made.down(*_ids(rest), disk="disk" in rest),
    "paused": lambda made, rest: made.paused(*_ids(rest)),
    "looking": lambda made, rest: made.looking(*_ids(rest)),
    "read-only": lambda made, rest: made.read_only(*_ids(rest)),
    "served": lambda made, rest: made.served_by(*_ids(rest)),
    "zxid": lambda made, rest: made.reading(int(rest[0]), zxid=int(rest[1], 0)),
    "no-admin": lambda made, rest: made.having(int(rest[0]), **dict.fromkeys(ADMIN)),
    "unasked": lambda made, rest: made.without(*_ids(rest)),
    "only": lambda made, rest: made.telling(*rest),
    "unread": _unread,
    "disabled": lambda made, rest: _unread(made, rest, FactOutcome.CLOSED),
    "spare": lambda made, rest: made.spare(*rest),
    "rogue": _rogue,
    "stranger": _stranger,
    "joining": _joining,
    "late": _late,
    "standalone": _standalone,
    "port": _port,
    "disk": _disk,
    "behind": _behind,
    "set": _set,
    "reverted": _reverted,
    "overwritten": _overwritten,
    "no-vote": _votes_not,
    "release": _release,
    "ledger": _ledger,
    "data": _history,
    "beside": _beside,
    "alone": _alone,
    "digests": _digests,
    "stopping": _stopping,
    "shut": _shut,
    "room": _room,
    "no-ledger": lambda made, rest: made._with(
        tuple(msgspec.structs.replace(s, identity=found("identity", FactOutcome.ABSENT)) for s in made.servers)
    ),
    "tls": _tls,
    "history": lambda made, rest: made.having(int(rest[0]), identity=OTHERS),
    "digest": lambda made, rest: made.having(int(rest[0]), hash=Digests({ZXID - 33: int(rest[1])}), new_mismatches=1),
    "no-digests": lambda made, rest: made._with(
        tuple(msgspec.structs.replace(s, hash=found("hash", FactOutcome.CLOSED)) for s in made.servers)
    ),
}
