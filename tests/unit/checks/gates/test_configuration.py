"""The gates about the configuration of the members, in memory and on disk."""

from __future__ import annotations

import msgspec
import pytest

from tests.cases.surveys import survey_of
from tests.support.gates import (
    CHANGE,
    FAIL,
    LOOK,
    PASS,
    UNKNOWN,
    broken_disk,
    of,
    told,
)
from tests.support.surveys import (
    SETTINGS,
    VERSION,
    disk_of,
    ensemble,
    healthy,
    members,
)
from zkprov.checks.gates import configuration as configuration_gates
from zkprov.checks.gates import membership as gates
from zkprov.checks.verdict import Purpose, Verdict
from zkprov.model.cluster.members import Members
from zkprov.model.suggestion import remedy_text
from zkprov.model.survey.facts import FactOutcome


class TestSameConfig:
    other = members((1, 2, 3, 4), version=VERSION - 1)

    def test_another_configuration_in_memory_fails(self) -> None:
        result = of(configuration_gates.same_config, healthy(3).having(2, config=self.other))
        assert result.verdict is FAIL
        assert "zk2: has config 700000011 {1,2,3,4} in memory; the ensemble has config 700000012 {1,2,3}" in told(
            result
        )

    def test_another_version_fails(self) -> None:
        assert (
            of(
                configuration_gates.same_config, healthy(3).having(2, config=members((1, 2, 3), version=VERSION - 1))
            ).verdict
            is FAIL
        )

    def test_another_role_fails(self) -> None:
        assert of(configuration_gates.same_config, healthy(3).having(2, config=members((1, 2), (3,)))).verdict is FAIL

    def test_another_address_fails(self) -> None:
        made = healthy(3)
        server = msgspec.structs.replace(made.live.servers[0], addresses=members((9,)).servers[0].addresses)
        moved = made.having(2, config=made.live.with_server(server))
        assert of(configuration_gates.same_config, moved).verdict is FAIL

    @pytest.mark.parametrize(("since", "release", "verdict"), [
        (False, "3.4.14", PASS), (True, "3.4.14", UNKNOWN), (None, "3.4.14", UNKNOWN), (False, "3.5.10", UNKNOWN),
    ])  # fmt: skip
    def test_before_3_5_the_list_is_what_zoo_cfg_says_if_nobody_wrote_it_since_the_start(
        self, since: bool | None, release: str, verdict: Verdict
    ) -> None:
        made = survey_of(("static 3",))
        for i in (1, 2, 3):
            disk = disk_of(i, made.live, settings={}, written_since=since)
            made = made.reading(i, release=release).having(
                i, config=FactOutcome.ABSENT, zabstate=FactOutcome.REFUSED, disk=disk
            )
        result = of(configuration_gates.same_config, made)
        assert result.verdict is verdict and of(gates.voting_as_planned, made).verdict is verdict
        assert configuration_gates.unchangeable_config(made.topology) == made.live
        assert (
            ("after the server started" in told(result)) is ("manually" in remedy_text(result.next)) is (since is True)
        )
        # another one's file says something else: no list is taken for its own then
        other = made.having(2, disk=disk_of(2, made.live.without(3), settings={}, written_since=since))
        assert of(configuration_gates.same_config, other).verdict is FAIL

    def test_a_member_with_reconfig_switched_off_again_fails(self) -> None:
        """The leader says 0 then, whatever its file says."""
        made = survey_of(("static 3",))
        made = made.having(2, disk=disk_of(2, made.live.at_version(VERSION)))
        result = of(configuration_gates.same_config, made)
        assert result.verdict is FAIL and "zkprov adopt" in remedy_text(result.next)
        other = made.having(2, disk=disk_of(2, made.live.without(3)))
        assert "write the correct server lines" in remedy_text(of(configuration_gates.same_config, other).next)

    def test_another_configuration_on_disk_fails(self) -> None:
        made = healthy(3).having(2, disk=disk_of(2, self.other))
        result = of(configuration_gates.same_config, made)
        assert result.verdict is FAIL
        assert "/etc/zookeeper/zoo.cfg.dynamic.700000011 has config 700000011 {1,2,3,4}" in told(result)

    def test_another_spelling_on_disk_passes(self) -> None:
        made = healthy(3)
        short = Members(
            tuple(
                msgspec.structs.replace(s, client=msgspec.structs.replace(s.client, host=None))
                for s in made.live.servers
                if s.client
            ),
            VERSION,
        )
        assert of(configuration_gates.same_config, made.having(2, disk=disk_of(2, short))).verdict is PASS

    def test_only_a_newer_next_file_is_reported(self) -> None:
        made = healthy(3)
        waiting = made.having(2, disk=disk_of(2, made.live, self.other.at_version(VERSION + 1)))
        assert "is not committed" in told(of(configuration_gates.same_config, waiting, LOOK))
        old = made.having(2, disk=disk_of(2, made.live, self.other))
        assert of(configuration_gates.same_config, old).verdict is PASS

    def test_a_disk_that_is_out_of_reach_stops_only_a_change(self) -> None:
        made = healthy(3).having(2, disk=FactOutcome.NOT_ASKED)
        look = of(configuration_gates.same_config, made, LOOK)
        assert (look.verdict, look.summary, look.stops) == (UNKNOWN, "zk2: disk: not read", False)
        assert of(configuration_gates.same_config, healthy(3).having(2, disk=FactOutcome.TIMEOUT), LOOK).stops
        change = of(configuration_gates.same_config, made, CHANGE)
        assert (change.verdict, change.stops) == (UNKNOWN, True)

    def test_a_disk_with_a_problem_is_unknown(self) -> None:
        result = of(configuration_gates.same_config, broken_disk(problems=("zoo.cfg:3: what is this",)))
        assert (result.verdict, told(result)) == (UNKNOWN, "zk2: zoo.cfg:3: what is this")

    def test_a_disk_without_a_configuration_is_reported(self) -> None:
        made = healthy(3)
        disk = msgspec.structs.replace(disk_of(2, made.live), start_config=None, problems=("/etc/kafka: not a file",))
        result = of(configuration_gates.same_config, made.having(2, disk=disk))
        assert "no configuration on its disk: /etc/kafka: not a file" in told(result)

    @pytest.mark.parametrize(("my_id", "said"), [(None, "missing"), (7, "7")])
    def test_another_id_on_disk_is_reported(self, my_id: int | None, said: str) -> None:
        made = healthy(3)
        disk = msgspec.structs.replace(disk_of(2, made.live), my_id=my_id)
        assert f"its myid is {said}; its id in the configuration is 2" in told(
            of(configuration_gates.same_config, made.having(2, disk=disk))
        )

    def test_an_unread_configuration_in_memory_is_unknown(self) -> None:
        made = healthy(3).having(2, config=FactOutcome.DENIED)
        assert of(configuration_gates.same_config, made, LOOK).verdict is UNKNOWN
        assert not of(configuration_gates.same_config, made, LOOK).stops
        assert of(configuration_gates.same_config, made, CHANGE).stops

    def test_an_excused_member_is_not_checked(self) -> None:
        assert of(configuration_gates.same_config, healthy(3).having(2, config=self.other), excused={2}).verdict is PASS


class TestDynamic:
    def test_a_static_configuration_fails(self) -> None:
        result = of(configuration_gates.dynamic, ensemble(members((1, 2, 3), version=0), 3))
        assert result.verdict is FAIL
        assert "the configuration is static" in told(result)

    def test_a_configuration_with_groups_passes(self) -> None:
        live = msgspec.structs.replace(members((1, 2, 3)), groups=((1, (1, 2, 3)),))
        assert of(configuration_gates.dynamic, ensemble(live, 3)).verdict is PASS

    def test_it_fails_if_one_disk_has_reconfig_disabled(self) -> None:
        result = of(configuration_gates.dynamic, broken_disk(settings=SETTINGS | {"reconfigEnabled": "false"}))
        assert told(result) == "zk2: reconfigEnabled is not true in its zoo.cfg"
        assert of(configuration_gates.dynamic, broken_disk(settings={})).verdict is FAIL

    def test_an_unread_disk_stops_a_change(self) -> None:
        assert of(configuration_gates.dynamic, healthy(3).having(2, disk=FactOutcome.NOT_ASKED)).stops


@pytest.mark.parametrize(
    ("server_id", "has_conf", "is_edited", "verdict"),
    [
        (3, False, False, Verdict.PASS),
        (3, True, True, Verdict.PASS),
        (3, False, True, Verdict.UNKNOWN),
        (1, False, False, Verdict.UNKNOWN),
    ],
)
def test_a_static_leader_may_have_the_empty_znode_of_a_standalone_server(
    server_id, has_conf, is_edited, verdict
) -> None:
    made = ensemble(members([1, 2, 3], version=0), leader=3)
    disk = disk_of(server_id, made.live, settings={}, written_since=is_edited)
    made = made.having(server_id, config=FactOutcome.ABSENT, disk=disk)
    if not has_conf:
        made = made.having(server_id, conf=None)
    assert configuration_gates.same_config(made.topology, Purpose.CHANGE).verdict is verdict
