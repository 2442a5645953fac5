"""The scenarios with a closed client port, and those with a wrong, missing or changing password of the super user."""

from __future__ import annotations

from itertools import cycle, islice, product
from random import Random

from tests.simulation.explore.changes import CHANGES, Change
from tests.simulation.explore.checked_play import RUN
from tests.simulation.explore.every_point import Scenario, points_of
from tests.simulation.world.faults import digest_of
from zkprov.model.config.zoo_cfg import SUPER_DIGEST

BEHIND_FIREWALL = (
    "add",
    "remove",
    "remove-leader",
    "replace",
    "replace-disk",
    "promote",
    "set-address",
    "restart",
    "reboot",
    "start",
    "upgrade",
    "adopt",
    "sync-replace",
    "restart-adopted",
    "restart-static",
)
QUESTIONS = ("zkprov check", "zkprov ok-to-stop zk1")

WITH_PASSWORD = (
    "add",
    "remove",
    "replace",
    "replace-disk",
    "replace-data",
    "set-address-down",
    "restart",
    "restart-config",
    "reboot",
    "start",
    "upgrade",
    "adopt",
    "adopt-unit",
    "repair-restarted",
    "heal-data",
    "recover",
    "restore",
    "sync-replace",
)
ROTATIONS = (
    Change("rotate", ("healthy 3", "restart zk1"), "sync", ("zk1", "zk2", "zk3")),
    Change("restart-one", ("healthy 3",), "restart zk1", ("zk1", "zk2")),
)
BOTH = "passwords present=new former=old"
DIGESTS = (
    ("digest {one} password=wrong",),
    ("digest {one} password=",),
    ("digest all password=wrong",),
    (BOTH,),
    (BOTH, "digest all password=new"),
    (BOTH, "digest all password=new", "digest {one} password=old"),
    (BOTH, "digest all password=new", "digest {one} password="),
    (BOTH, "digest all password=wrong"),
    (BOTH, f"edit all settings.{SUPER_DIGEST}={digest_of('wrong')}"),
)
"""What happens before the command, while the servers have the password `old`."""
WAYS_ON = (("resume",), (f"elsewhere resume {RUN}",), ("abort", "sync"))


def closed_ports(count: int, seed: int) -> list[Scenario]:
    """The client port of one server, or of all, is closed before a change or at any point in it."""
    changes = [change for change in CHANGES if change.name in BEHIND_FIREWALL]
    return [_draw_closed_ports(changes, Random(f"{seed} {number}")) for number in range(count)]


def _draw_closed_ports(changes: list[Change], random: Random) -> Scenario:
    change = random.choice(changes)
    servers = random.choice((random.choice(change.servers), ", ".join(sorted({"zk1", "zk2", "zk3", *change.servers}))))
    fault = f"{random.choice(('close', 'reject'))} client port {servers}"
    if random.random() < 0.3:
        return (*change.before, fault, *QUESTIONS, change.command, "follow all")
    trigger = f"at {random.choice(points_of(change))}: {random.choice(('', 'kill; '))}{fault}"
    return (*change.before, change.command, trigger, "wait 20s", *QUESTIONS, "resume", "follow all")


def passwords(count: int, seed: int) -> list[Scenario]:
    """Each change with each of `DIGESTS` in turn. One run in three is killed after a step, and then continued."""
    changes = [*(change for change in CHANGES if change.name in WITH_PASSWORD), *ROTATIONS]
    pairs = Random(seed).sample(list(product(changes, DIGESTS)), len(changes) * len(DIGESTS))
    return [_draw_passwords(*pair, Random(f"{seed} {n}")) for n, pair in enumerate(islice(cycle(pairs), count))]


def _draw_passwords(change: Change, digests: tuple[str, ...], random: Random) -> Scenario:
    is_later = [not line.startswith(("healthy", "static", "spare", "release")) for line in change.before]
    setup = change.before[: is_later.count(False)]
    one = random.choice(("zk1", random.choice(change.servers)))
    before = (*setup, "super user password=old", *change.before[len(setup) :], *(x.format(one=one) for x in digests))
    kill = (f"after step {random.randint(1, 3)}: kill", "wait 15s", *random.choice(WAYS_ON))
    return (*before, change.command, *(kill if random.random() < 1 / 3 else ()), "zkprov check")
