"""Servers in one Compose project: which services zkprov finds, and what it says and plans for a new one."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
import yaml
from msgspec.structs import replace

from tests.support.printed_edit import with_printed_edit
from tests.support.surveys import NAMES, NOW_MS, disk_of, facts, found, serving
from tests.unit.operations.restart.test_plan import PROVENANCE
from zkprov.checks.blocker import Blocker
from zkprov.checks.gate_names import Gate
from zkprov.checks.health import Condition, check_health
from zkprov.checks.topology.topology import topology_of
from zkprov.checks.verdict import Purpose
from zkprov.containers.compose_service import Project, compose_definition, compose_project
from zkprov.containers.inspected import InspectedImage, new_mounts, new_spec
from zkprov.containers.new_start import new_start
from zkprov.ensemble.machines.compose_hosts import ComposeHosts
from zkprov.ensemble.machines.ensemble_hosts import EnsembleHosts
from zkprov.ensemble.machines.protocol import PlaySettings
from zkprov.model.cluster.server import Role
from zkprov.model.errors import StaleError
from zkprov.model.host.disk_facts import Disk
from zkprov.model.host.start_facts import StartFacts
from zkprov.model.inventory.hosts import Access, Inventory, InventoryHost
from zkprov.model.suggestion import Verb
from zkprov.model.survey.facts import Fact, FactOutcome, Survey
from zkprov.model.survey.own_line import with_own_addresses
from zkprov.observe.host.container import new_container
from zkprov.operations.add_node.containers import request_in_containers
from zkprov.operations.restart.advice import with_unlisted_server
from zkprov.operations.restart.new_member import host_to_create
from zkprov.operations.restart.plan import RestartRequest, members_to_restart, plan_restart
from zkprov.operations.restart.recreation_steps import check_definitions
from zkprov.operations.restart.static_change import awaited_before_plan
from zkprov.plan.plan import Options
from zkprov.plan.rules.kept_config import refuse_forgetful_members, refuse_static_removal
from zkprov.plan.rules.new_service import NewContainer
from zkprov.plan.summary.weakest_moment import weakest_moment

FILE = "/srv/zk/compose.yml"
PROJECT = Project("/srv/zk")


def official(number, count, **more):
    lines = " ".join(f"server.{n}=z{n}:2888:3888;2181" for n in range(1, count + 1))
    environment = {"ZOO_MY_ID": number, "ZOO_SERVERS": lines}
    return {"image": "zookeeper:3.9.5", "ports": [f"{2180 + number}:2181"], "environment": environment, **more}


def confluent(number, count, **more):
    environment = {
        "ZOOKEEPER_SERVER_ID": number,
        "ZOOKEEPER_CLIENT_PORT": 2180 + number,
        "ZOOKEEPER_SERVERS": ";".join(f"z{n}:2888:3888" for n in range(1, count + 1)),
    }
    ports = [f"{2180 + number}:{2180 + number}"]
    return {"image": "confluentinc/cp-zookeeper:7.8.0", "ports": ports, "environment": environment, **more}


def services(count, kind=official, listed=0):
    return {f"z{number}": kind(number, listed or count) for number in range(1, count + 1)}


def recreation(defined, name, *, runs):
    """As a host reports it for the service `name`."""
    resolved = {"name": "zk", "services": defined}
    host = member(1, compose_service=name)
    definition = compose_definition(resolved, name, PROJECT)
    definition = replace(definition, image=definition.image or f"zk-{name}")
    image = InspectedImage("")
    volumes = ("/data", "/datalog", "/var/lib/zookeeper/data", "/var/lib/zookeeper/log")
    image = replace(image, config=replace(image.config, volumes=dict.fromkeys(volumes)))
    spec = replace(new_spec(definition, image, {}, ""), mounts=new_mounts(definition, image, {}, None))
    project = compose_project(resolved, PROJECT, hash(yaml.safe_dump(defined)))
    new = new_container.ContainerSource(definition, image, spec, new_start(spec), project=project)
    made = new_container.recreation_of(host.container, new, SimpleNamespace(present=None, env_files={}))
    return replace(made, running_image=made.image if runs else "")


def member(number, **more):
    usual = {"container_name": f"zk-z{number}-1", "compose_files": (FILE,), "compose_service": f"z{number}"}
    places = {"client_port": 2180 + number, "admin_port": None, "access": Access("docker1"), "tunnel": True}
    return InventoryHost(f"z{number}", f"z{number}", **(usual | places | more))


class Site:
    """Members that were started from `started`, while the file says `defined` now."""

    def __init__(self, defined, started=None, leader=3):
        self.defined = defined
        self.started = started or services(3)
        self.leader = leader
        self.answers = True
        self.disks = {}
        listed = tuple(member(number) for number in range(1, len(self.started) + 1))
        self.hosts = EnsembleHosts(
            Inventory("zk", "hosts.yml", listed, ""), self, lambda: PlaySettings(None, None, None)
        )
        self.surveys = SimpleNamespace(compose=ComposeHosts(self.hosts))

    @property
    def inventory(self):
        return self.hosts.inventory

    def inventory_host(self, name):
        return self.hosts.named(name)

    def next_start(self, host, _playbooks, _change):
        if not self.answers:
            return Fact("next start", FactOutcome.TIMEOUT)
        return found("next start", StartFacts(recreation=recreation(self.defined, host.compose_service, runs=False)))

    def survey(self):
        while True:
            survey = Survey("zk", NOW_MS / 1000, 0.1, with_own_addresses([*map(self._facts, self.inventory.hosts)]))
            if not self.surveys.compose.complete(survey, frozenset()):
                return survey

    def _facts(self, host):
        name = host.name
        if name not in self.started:
            silent = dict.fromkeys(NAMES, FactOutcome.REFUSED)
            disk = self.disks.get(name, FactOutcome.ABSENT)
            made = facts(name, host.client, known_as=("inventory",), **silent, disk=disk)
        else:
            live = recreation(self.started, name, runs=True).config.members
            is_outdated = self.defined[name] != self.started[name]
            new = replace(recreation(self.defined, name, runs=True), is_outdated=is_outdated, is_on_restart=is_outdated)
            disk = disk_of(int(name[1]), live, recreation=new, published=new.published, written_since=False)
            made = replace(serving(int(name[1]), live, self.leader, name=name), disk=found("disk", disk))
        return replace(made, client=host.client, address=host.server_address, has_container=True)

    def add_node(self, *names):
        return request_in_containers(self, self.survey(), names, Options(role=Role.PARTICIPANT), None).outcome

    def restart(self):
        survey = self.survey()
        topology = topology_of(survey)
        host = host_to_create(topology, self.inventory)
        new = host and NewContainer(host, recreation(self.defined, host.name, runs=host.name in self.disks))
        names = members_to_restart(topology, list(self.started))
        request = RestartRequest(PROVENANCE, Options(settle_s=0.0), names, every=True, recreates=True, new=new)
        outcome = plan_restart(check_health(survey, Purpose.CHANGE, may_change=True), self.inventory, request)
        return (
            with_unlisted_server(outcome, topology, Verb.RESTART.command()) if isinstance(outcome, Blocker) else outcome
        )


def found_in(defined):
    site = Site(defined)
    site.survey()
    return {name: site.inventory.host(name) for name in site.inventory.found}


def test_a_new_service_is_found_with_its_ports_and_folders():
    defined = services(4) | {"z4": official(4, 4, volumes=["./four:/data"], container_name="four")}
    host = found_in(defined)["z4"]
    assert (host.id, host.container_name, host.data_dir) == (4, "four", "/srv/zk/four")
    assert (str(host.client), host.client_part.port, host.access.host) == ("z4:2184", 2181, "docker1")


def test_nothing_is_found_in_a_file_that_each_machine_has_a_copy_of():
    site = Site(services(4))
    hosts = tuple(replace(host, access=Access(f"machine-{host.name}")) for host in site.inventory.hosts)
    site.hosts.inventory = replace(site.inventory, hosts=hosts)
    site.survey()
    assert not site.inventory.found


def test_a_found_service_is_nothing_that_sync_would_add():
    site = Site(services(4))
    site.survey()
    assert [host.name for host in site.inventory.present_hosts] == ["z1", "z2", "z3"]


@pytest.mark.parametrize(
    "other",
    [
        {"image": "solr:9", "ports": ["8983:8983"]},
        {"image": "zookeeper:3.9.5", "ports": ["3181:2181"]},
        {"image": "zookeeper:3.9.5", "ports": ["3181:2181"], "entrypoint": ["zkCli.sh"]},
        official(9, 1) | {"environment": {"ZOO_SERVERS": "server.1=other:2888:3888;2181 server.2=y:2888:3888;2181"}},
    ],
    ids=["another program", "standalone", "a client", "another ensemble"],
)
def test_other_services_are_left_alone(other):
    assert not found_in(services(3) | {"other": other})


def test_a_service_that_was_not_read_is_surveyed_until_it_shows_to_be_another_one():
    site = Site(services(3) | {"other": {"image": "zookeeper:3.9.5", "ports": ["3181:2181"]}})
    site.answers = False
    assert site.survey().by_name("other") is not None
    site.answers = True
    site.survey()
    assert not site.inventory.found


def test_a_member_has_the_port_inside_its_container_in_its_line():
    site = Site(services(3))
    site.survey()
    assert (site.inventory.host("z2").client.port, site.inventory.host("z2").client_part.port) == (2182, 2181)


def test_the_plan_creates_the_new_server_before_any_restart():
    plan = Site(services(4)).restart()
    assert [step.name for step in plan.steps] == ["create 4", "restart 1", "restart 2", "restart 3"]
    assert plan.final.ids == {1, 2, 3, 4}
    assert weakest_moment(plan).tolerates == 0


def test_no_member_restarts_alone_before_the_fifth_server_was_created():
    site = Site(services(5), started=services(4))
    request = RestartRequest(PROVENANCE, Options(settle_s=0.0), ("z1",), recreates=True)
    refusal = plan_restart(check_health(site.survey(), Purpose.CHANGE, may_change=True), site.inventory, request)
    assert refusal.headline == "the new server z5 is not in sync."
    assert "zkprov restart" in [suggestion.text for suggestion in refusal.next]
    assert site.restart().steps[0].name == "create 5"


def test_without_the_service_the_refusal_has_all_lines():
    assert Site(services(3)).add_node("z4").evidence == (
        f"{FILE} needs a service z4:",
        "  z4:",
        "    image: zookeeper:3.9.5",
        "    ports:",
        "    - 2184:2181",
        "    environment:",
        "      ZOO_MY_ID: '4'",
        "      ZOO_SERVERS: " + official(4, 4)["environment"]["ZOO_SERVERS"],
        'z1, z2, z3: append " server.4=z4:2888:3888;2181" to ZOO_SERVERS',
    )


def with_any_address(number, count):
    service = official(number, count, ports=[f"127.0.0.1:{2180 + number}:2181"], container_name=f"app-z{number}")
    service["environment"]["ZOO_SERVERS"] = service["environment"]["ZOO_SERVERS"].replace(f"=z{number}:", "=0.0.0.0:")
    return service


def with_secrets(number, count):
    service = official(number, count, healthcheck={"test": "login hunter2"})
    service["environment"] |= {"ZOO_PASSWORD": "hunter2", "JVMFLAGS": "-Xmx1g -Dstore.password=hunter2"}
    return service


def with_own_places(number, count):
    volumes = [f"data{number}:/data", f"/srv/zk/z{number}/log:/datalog", "/etc/localtime:/etc/localtime:ro"]
    return official(number, count, volumes=volumes, networks={"inner": {"ipv4_address": f"10.1.0.{number}"}})


@pytest.mark.parametrize("kind", [official, confluent, with_any_address, with_secrets, with_own_places])
def test_the_printed_edit_gives_the_file_of_four_servers(kind):
    three = services(3, kind)
    printed = Site(three, three).add_node("z4").evidence
    assert "hunter2" not in str(printed)
    edited = with_printed_edit({"services": three}, printed)["services"]
    wanted = services(4, kind)
    wanted["z4"]["environment"] = {name: str(value) for name, value in wanted["z4"]["environment"].items()}
    assert edited == wanted


def test_members_that_compose_builds_lend_their_image():
    three = services(3)
    for service in three.values():
        del service["image"]
        service.update(build={"context": "."}, cap_add=["NET_ADMIN"], depends_on=["init"])
    printed = Site(three, three).add_node("z4").evidence
    new = with_printed_edit({"services": three}, printed)["services"]["z4"]
    assert (new["image"], new["cap_add"], new["depends_on"]) == ("zk-z3", ["NET_ADMIN"], ["init"])
    assert "build" not in new and "secret" not in str(printed)


def test_the_printed_service_shares_no_data_with_a_member():
    three = services(3, with_own_places)
    helper = {"image": "busybox", "volumes": three["z3"]["volumes"], "environment": {1: "a", "TZ": None}}
    assert "    - data4:/data" in Site(three | {"helper": helper}, three).add_node("z4").evidence

    for name, service in three.items():
        service["volumes"] = ["/srv/all:/all"]
        service["environment"]["ZOO_DATA_DIR"] = f"/all/{name}"
    assert "      ZOO_DATA_DIR: /all/z4" in Site(three, three).add_node("z4").evidence


def test_any_address_in_the_position_of_another_server_is_refused():
    four = services(4, with_any_address)
    four["z4"]["environment"]["ZOO_SERVERS"] = four["z3"]["environment"]["ZOO_SERVERS"]
    (evidence,) = Site(four, services(3, with_any_address)).restart().evidence
    assert evidence.startswith("z4: ") and evidence.endswith("has 0.0.0.0 for server 3; write z3")


def test_all_mistakes_in_a_copied_service_are_named_at_once():
    copied = official(3, 3, networks=["other"], image="zookeeper:3.8.6")
    assert Site(services(4) | {"z1": official(1, 3), "z4": copied}).add_node("z4").evidence == (
        'z1, z4: append " server.4=z4:2888:3888;2181" to ZOO_SERVERS',
        "z4: set ZOO_MY_ID to 4; it would start as server 3",
        "z4: its image has 3.8.6, but the members run 3.9.5; use their image",
        'z4: publish its client port under a number of its own, such as ports: ["2184:2181"]',
        "z4: it needs the members' network: networks: [default]",
    )


def test_two_new_servers_at_once_are_refused():
    refusal = Site(services(5)).add_node("z4", "z5")
    assert "has {1,2,3,4,5}, not {1,2,3,4}; add one server at a time" in refusal.evidence[0]


@pytest.mark.parametrize(
    ("service", "evidence"),
    [
        (official(4, 7), "has {1,2,3,4,5,6,7}, not {1,2,3,4}"),
        (official(4, 3), "z4: append"),
        (official(2, 4, ports=["2184:2181"]), "it would start as server 2"),
    ],
)
def test_a_new_server_with_other_members_or_another_id_is_never_started(service, evidence):
    refusal = Site(services(4) | {"z4": service}).restart()
    assert evidence in refusal.evidence[0]
    assert refusal.next[-1].text == "zkprov add-node z4"


def test_an_observer_is_not_added_as_a_voter():
    site = Site(services(4))
    refusal = request_in_containers(site, site.survey(), ["z4"], Options(role=Role.OBSERVER), None).outcome
    assert "has other addresses or roles" in refusal.evidence[0]


def test_a_new_server_with_data_is_never_started():
    site = Site(services(4))
    site.disks["z4"] = Disk(4, {}, has_data=True, active=False, recreation=recreation(site.defined, "z4", runs=True))
    refusal = site.restart()
    assert refusal.headline == "z4 is not empty."
    assert refusal.next[0].text == "docker rm --volumes zk-z4-1"


@pytest.mark.parametrize(("has_data", "command"), [(False, "zkprov add-node z4"), (True, Verb.RESTART.command())])
def test_add_node_is_advised_only_for_an_empty_container(has_data, command):
    site = Site(services(4))
    site.disks["z4"] = Disk(
        4, {}, has_data=has_data, active=False, recreation=recreation(site.defined, "z4", runs=True)
    )
    assert check_health(site.survey()).gate(Gate.SAME_CONFIG).next[-1].text == str(command)


def test_a_server_that_zkprov_cannot_see_is_named_without_a_wait():
    site = Site(services(3, listed=4))
    assert not awaited_before_plan(topology_of(site.survey()))
    refusal = site.restart()
    assert refusal.headline == "server 4 (z4) is not in the inventory."
    assert f"add the service z4 to {FILE}" in str(refusal.next[0])


def test_two_removed_servers_at_once_are_refused_with_the_way_back():
    refusal = Site(services(5) | services(3), services(5)).restart()
    assert f"write the members {{1,2,3,4,5}} into {FILE}; then add or remove one server at a time" in str(
        refusal.next[0]
    )


def test_a_leader_that_is_being_removed_restarts_first():
    shorter = services(3) | {"z4": official(4, 4)}
    assert [step.host for step in Site(shorter, services(4), leader=4).restart().steps] == ["z4", "z1", "z2", "z3"]
    assert [step.host for step in Site(shorter, services(4), leader=1).restart().steps] == ["z2", "z3", "z1"]


@pytest.mark.parametrize(
    ("kind", "number", "said"),
    [(official, 2, 'z1, z3, z4: delete "server.2=z2:2888:3888;2181"'), (confluent, 2, "the ids are the positions")],
)
def test_remove_node_names_the_edit(kind, number, said):
    four = services(4, kind)
    topology = topology_of(Site(four, four).survey())
    assert said in refuse_static_removal(topology, f"z{number}", topology.live_server(number)).evidence[0]


def test_quorum_ports_that_are_published_under_other_numbers_do_not_matter():
    """Each server has 0.0.0.0 in its own line, and the others reach it at 2888 inside the project."""

    def defined(count):
        all_services = services(count)
        for number, service in enumerate(all_services.values(), 1):
            variables = service["environment"]
            variables["ZOO_SERVERS"] = variables["ZOO_SERVERS"].replace(f"z{number}", "0.0.0.0")
            service["ports"] += [f"{number}2888:2888", f"{number}3888:3888"]
        return all_services

    plan = Site(defined(4), defined(3)).restart()
    assert [server.address.host for server in plan.final.servers] == ["z1", "z2", "z3", "z4"]
    removed = defined(4) | defined(3)
    assert str(topology_of(Site(removed, removed).survey()).change.extra_server.address) == "z4:2888:3888"
    survey = Site(defined(3), defined(3)).survey()
    assert check_health(survey).condition is Condition.SAFE
    refusal = refuse_forgetful_members(topology_of(survey), Verb.ADOPT.command())
    assert not any("is published as" in line for line in refusal.evidence)


def test_a_run_names_a_container_that_has_started_with_other_members():
    site = Site(services(4))
    plan = site.restart()
    first, *others = site.survey().servers
    contradicted = replace(first.disk.value.recreation, is_contradicted=True, why_unknown="z1 has started with {1,2,3}")
    first = replace(first, disk=found("disk", replace(first.disk.value, recreation=contradicted)))
    with pytest.raises(StaleError, match="z1 has started with"):
        check_definitions(plan, check_health(replace(site.survey(), servers=(first, *others))))


def test_the_names_of_a_service_in_each_form_of_compose():
    written = {
        "a": {"hostname": "A.zk.local", "networks": {"inner": {"aliases": ["first"], "ipv4_address": "172.20.0.2"}}},
        "b": {"networks": ["inner"], "extra_hosts": ["far:10.0.0.9", "other=10.0.0.8"]},
        "c": {"network_mode": "host"},
        "d": {"networks": 5},
    }
    project = compose_project({"services": written}, PROJECT, 0)
    assert project.service("a").names == {"inner": {"a", "zk_a_1", "a.zk.local", "first", "172.20.0.2"}}
    assert project.service("b").extra_hosts == {"far", "other"}
    assert project.inner_addresses(["first", "b", "c", "far"]) == {"first", "b"}
    assert not project.inner_addresses(["first", "10.0.0.9"])
