"""A change by `reconfig` is refused unless new containers keep it, and a joiner's container must fit its files."""

from __future__ import annotations

from typing import Any

import pytest
from msgspec.structs import replace

from tests.support.surveys import FakeSurvey, disk_of, healthy, host, members, server
from zkprov.checks.verdict import Purpose
from zkprov.model.host.disk_facts import ConfigOnDisk, Recreation, StartEvidence
from zkprov.plan.rules.kept_config import note_on_other_id, refuse_forgetful_members, refuse_unfit_container
from zkprov.plan.rules.new_service import NewContainer
from zkprov.plan.rules.refusals import refuse_for_state

COMMAND = "zkprov add-node zk4"
LIVE = members((1, 2, 3))
KEPT = Recreation(
    "/srv/compose.yml",
    ConfigOnDisk(LIVE, "zoo.cfg"),
    keeps_config=True,
    zoo_cfg="/etc/zookeeper/zoo.cfg",
    kept_folders=("/etc/zookeeper", "/var/lib"),
)
LOST = replace(KEPT, keeps_config=False, zoo_cfg="", to_keep_config=("volumes:", "  - /srv/conf:/conf"))
SAME_PORTS = {2181: 2181, 2888: 2888, 3888: 3888}


def with_container(recreation: Recreation, **more: Any) -> FakeSurvey:
    return healthy(3).having(2, disk=disk_of(2, LIVE, recreation=recreation, **more))


def test_members_that_keep_their_configuration_may_change() -> None:
    assert refuse_for_state(with_container(KEPT, published=SAME_PORTS).health(Purpose.CHANGE), COMMAND) is None


def test_the_refusal_has_the_lines_that_the_definition_needs() -> None:
    refusal = refuse_for_state(with_container(LOST).health(Purpose.CHANGE), COMMAND)
    assert refusal is not None
    assert refusal.headline == "a new container of zk2 would forget the change."
    assert refusal.evidence[1:] == ("  volumes:", "    - /srv/conf:/conf")
    assert refuse_forgetful_members(with_container(LOST).topology, COMMAND, except_names=["zk2"]) is None


def test_no_mount_is_advised_for_an_image_that_rewrites_its_configuration() -> None:
    refusal = refuse_forgetful_members(with_container(replace(LOST, rewrites_config=True)).topology, COMMAND)
    assert refusal is not None
    assert refusal.headline == "the image of zk2 rewrites its configuration at every start."


def test_no_mount_is_advised_for_an_unknown_start_script() -> None:
    unknown = replace(LOST, evidence=StartEvidence.UNCHANGED)
    refusal = refuse_forgetful_members(with_container(unknown).topology, COMMAND)
    assert refusal is not None
    assert refusal.headline.startswith("cannot determine whether a new container of zk2")


def test_a_port_under_another_number_allows_no_dynamic_configuration() -> None:
    refusal = refuse_forgetful_members(with_container(KEPT, published=SAME_PORTS | {3888: 13888}).topology, COMMAND)
    assert refusal is not None
    assert refusal.evidence[0] == "zk2: port 3888 is published as 13888"


BRIDGED = replace(KEPT, published=SAME_PORTS)
JOINER = host(4, admin_port=None, settings={"quorumListenOnAllIPs": "true"})


def test_a_fitting_container_may_join() -> None:
    assert refuse_unfit_container(NewContainer(JOINER, BRIDGED), (), COMMAND) is None
    assert refuse_unfit_container(NewContainer(host(4), KEPT), (), COMMAND) is None


@pytest.mark.parametrize(
    ("of_host", "of_container", "evidence"),
    [
        ({}, {"config": None, "zoo_cfg": "", "why_unknown": "no such service"}, "no such service"),
        ({}, {"keeps_config": False, "to_keep_config": ("-v /a:/conf",)}, "-v /a:/conf"),
        ({}, {"zoo_cfg": "/srv/conf/zoo.cfg"}, "set zkprov_config_dir: /srv/conf"),
        ({}, {"zoo_cfg": ""}, "does not exist yet"),
        ({"data_log_dir": "/fast"}, {}, "zkprov_data_log_dir is /fast, and no mount leads there"),
        ({}, {"published": {2181: 2181, 2888: 2888}}, "as 3888:3888"),
        ({"settings": {}}, {}, "set quorumListenOnAllIPs: true"),
        ({"client_host": "10.0.0.4"}, {}, "remove zkprov_client_host"),
        ({"admin_port": 8080}, {}, "set zkprov_admin_port: 0"),
    ],
)
def test_a_joiner_that_would_not_start_is_refused(
    of_host: dict[str, Any], of_container: dict[str, Any], evidence: str
) -> None:
    refusal = refuse_unfit_container(
        NewContainer(replace(JOINER, **of_host), replace(BRIDGED, **of_container)), (), COMMAND
    )
    assert refusal is not None
    assert evidence in refusal.evidence[-1]


def test_another_id_in_the_definition_gets_a_note() -> None:
    assert "would take 1" in note_on_other_id("zk4", server(4), replace(KEPT, my_id=1))
    assert not note_on_other_id("zk4", server(4), replace(KEPT, my_id=4))
