"""From one voter to two: finds out whether the first one waits for the second, and what would end that.

Both must run when the second is promoted, because an observer stage is impossible from one voter to
two. If the second fails at that moment, the first has the new configuration, or has it as `.next`,
and serves no client until a quorum of it runs. The second stops as soon as it is started, because
its own configuration has only the first.

With the configuration that the first has, the second can vote. No other set of servers can elect a
leader, because each of the configurations needs the first. No history is lost: that of the first is
the newer one, or the same.
"""

from __future__ import annotations

import msgspec

from zkprov.checks.cluster.electorate import servers_of
from zkprov.checks.cluster.server_reports import member_at
from zkprov.checks.cluster.topology import ServerStanding, Topology
from zkprov.checks.gates.own_disk import is_blank
from zkprov.checks.gates.rendered_config import DYNAMIC
from zkprov.model.cluster.members import Members
from zkprov.model.host.disk_facts import Disk
from zkprov.model.survey.facts import ServerFacts
from zkprov.proof import prove
from zkprov.proof.possible_configs import ObservedConfig


class AwaitedVote(msgspec.Struct, frozen=True):
    """What would end the wait: the configuration `wanted` in the file `path` on the second voter's host.

    `laid`: whether the file is there already
    """

    first: str
    second: str
    wanted: Members
    path: str
    laid: bool = False

    @property
    def text(self) -> str:
        """The content of the dynamic file, with the lines as the first voter has them."""
        return "".join(f"{line}\n" for line in self.wanted.lines)


def is_second_vote(before: Members, after: Members) -> bool:
    """Whether the step makes two voters out of one."""
    return len(before.voters) == 1 and len(after.voters) == 2 and before.voters < after.voters


def awaited_vote(topology: Topology, before: Members, after: Members, second: str) -> AwaitedVote | str:
    """The vote for which the first voter waits, or the reason why it waits for none."""
    serving = [
        f for f in topology.survey.servers if f.serving and topology.standing[f.name] is not ServerStanding.STRANGER
    ]
    if serving:
        return f"{serving[0].name} serves"
    joiner = topology.survey.by_name(second)
    voter = _voter(topology, before, second)
    if joiner is None or voter is None:
        return f"{second if joiner is None else f'the voter of {before}'} was not found"
    waits = _awaited_list(voter, before, after)
    if isinstance(waits, str):
        return waits
    path = _path(joiner, before, after)
    if not path.startswith("/"):
        return path
    theirs = ObservedConfig(waits, f"{second}: the configuration of {voter.name}")
    proved = prove.prove(
        [msgspec.structs.replace(s, lists=(*s.lists, theirs)) if s.name == second else s for s in servers_of(topology)]
    )
    if not proved.safe:
        return f"cannot prove that only one quorum is possible with {after} on {second}: {proved.verdict} (R1)"
    laid = joiner.disk.value is not None and _acts_under(joiner.disk.value, after)
    return AwaitedVote(voter.name, second, waits, path, laid)


def _voter(topology: Topology, before: Members, second: str) -> ServerFacts | None:
    (only,) = before.voters
    found = [f for f in topology.survey.servers if f.name != second and (m := member_at(before, f)) and m.id == only]
    return found[0] if len(found) == 1 else None


def _awaited_list(voter: ServerFacts, before: Members, after: Members) -> Members | str:
    """The new configuration as the first voter has it, or the reason why it does not wait."""
    disk = voter.disk.value
    if disk is None or disk.acting is None:
        return f"{voter.name}: its configuration could not be read ({voter.disk if disk is None else '; '.join(disk.problems)})"
    if is_blank(disk):
        return f"{voter.name}: its disk is empty, but it had the data of the ensemble"
    if not voter.up:
        return f"{voter.name}: the server is down; start it, because it has the data"
    if disk.acting.members.same_list(after):
        return disk.acting.members
    waiting = disk.next.members if disk.next is not None and disk.reconfig_enabled else None
    newer = waiting is not None and waiting.version > disk.acting.members.version
    if disk.acting.members.same_list(before) and waiting is not None and newer and waiting.same_list(after):
        return waiting
    return f"{voter.name} does not wait for a second voter: its configuration is {disk.acting.members}" + (
        f", then {waiting}" if newer else ""
    )


def _path(joiner: ServerFacts, before: Members, after: Members) -> str:
    """Path of the second voter's configuration file, or the reason why it must not be changed.

    Only a path begins with a slash.
    """
    disk = joiner.disk.value
    name = joiner.name
    if disk is None or disk.acting is None:
        return (
            f"{name}: its configuration could not be read ({joiner.disk if disk is None else '; '.join(disk.problems)})"
        )
    if disk.my_id not in after.voters - before.voters:
        return f"{name}: its id is {disk.my_id}, but the new voter has id {', '.join(map(str, after.voters - before.voters))}"
    if is_blank(disk):
        return f"{name}: its disk is empty, but it had data when it was promoted"
    if disk.next is not None and not disk.next.members.same_list(after):
        return f"{name}: {disk.next.source} has {disk.next.members}, not {after}"
    if not (disk.acting.members.same_list(before) or _acts_under(disk, after)):
        return f"{name}: its configuration is {disk.acting.members}, neither {before} nor {after}"
    path = disk.acting.source
    if not path.startswith("/") or not path.rpartition("/")[2].startswith(DYNAMIC):
        return f"{name}: its configuration is in {path}, not in a {DYNAMIC} of zkprov"
    return path


def _acts_under(disk: Disk, members: Members) -> bool:
    return disk.acting is not None and disk.acting.members.same_list(members)
