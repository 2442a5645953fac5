"""Guards that a scenario cannot reach, because the language has no word for the fault. Each test fails without its guard.

The others are in `scenarios/guards_of_*.txt`.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from kazoo.exceptions import NoAuthError
from msgspec.structs import replace

from tests.simulation.edges import host_software, machines, pods
from tests.simulation.edges.client import SimulatedClient
from tests.simulation.edges.machines import SimulatedMachines
from tests.simulation.hosts.test_accepted_silence import ACCEPT, SILENT, STATES, scene_of
from tests.simulation.runs.test_run_clients import KAFKA, Clients
from tests.simulation.support.outcome import CommandOutcome
from tests.simulation.support.parts import Parts
from tests.simulation.support.scene import Scene
from tests.simulation.support.statefulset import Deployed
from tests.simulation.world import faults
from tests.simulation.world.reconfig import ANY_CONFIG
from tests.simulation.world.world import World
from tests.support.clients import look, state
from zkprov.engine.journal.plan_file import save_plan
from zkprov.engine.run.early_install import EarlyInstall
from zkprov.hosts.parts.data import ServerData
from zkprov.kubernetes.connect.errors import ApiError, Failure
from zkprov.model.errors import BusyError, NotHealthyError
from zkprov.model.exit_codes import ExitCode
from zkprov.model.host.disk_facts import Disk
from zkprov.model.inventory.hosts import SUPER_PASSWORD, InventoryHost
from zkprov.model.survey.facts import Fact, FactOutcome
from zkprov.operations.restart import config_files
from zkprov.plan.plan import Plan

pytestmark = pytest.mark.guard

RESTORE = "zkprov backup restore BACKUP"
BEFORE_LOCK = "before write /zkprov/lock"
APPLY = "zkprov apply plan.json"
FAILED_ADDITION = ("add zk4", "before step 2: crash zk4")
GROWING = ("static 3", "in containers", "spare zk4", "old list zk1, zk2, zk3, zk4")
"""The definitions of the containers are ready for zk4."""
LOST_QUORUM = ("healthy 3", "power off zk2, zk3", "wait 30s")
RECOVER = "zkprov recover --dead zk2=fire --dead zk3=fire"
RESUME_OR_ABORT = ("resume", "abort")


def ended(outcome: CommandOutcome) -> tuple[int | None, tuple[str, ...]]:
    """The exit code, and the suggested commands."""
    return outcome.exit_code, outcome.commands


def killed_elsewhere(scene: Scene, *, then_wait: str = "1m") -> Callable[[], object]:
    """Another operator begins a change, which is killed before it has fenced a host."""
    return partial(scene.play, "elsewhere restart --only zk1", "before step 1: kill", f"wait {then_wait}")


def apply(scene: Scene, plan: Plan, folder: Path) -> CommandOutcome:
    save_plan(plan, folder / "saved")
    return scene.play(f"zkprov apply {folder / 'saved'}")


def disable_reconfig(scene: Scene) -> None:
    for server in scene.world.servers:
        server.settings = {**server.settings, "reconfigEnabled": "false"}


@pytest.mark.parametrize(
    ("before", "command"),
    [
        ("status", "restart --only zk2"),
        ("zkprov adopt", "zkprov leave"),
        ("zkprov backup create", RESTORE),
        ("foreign fence zk4", "abort f0f0f0"),
    ],
)
def test_a_run_that_has_begun_just_before_the_lock_forbids_a_change(before: str, command: str) -> None:
    scene = Scene("healthy 3", "spare zk4", before, checked=False)
    outcome = scene.play(command, at={BEFORE_LOCK: killed_elsewhere(scene)})
    assert ended(outcome) == (ExitCode.BUSY, RESUME_OR_ABORT)
    assert not scene.acts


def test_a_change_does_not_wait_for_the_lock_of_an_unfinished_run() -> None:
    scene = Scene("healthy 3", checked=False)
    outcome = scene.play("restart --only zk2", at={BEFORE_LOCK: killed_elsewhere(scene, then_wait="0s")})
    assert outcome.exit_code == ExitCode.BUSY
    assert not outcome.events


def test_a_repair_with_json_output_does_not_begin_while_changes_are_paused() -> None:
    """With text output, the command notices the pause before it asks the operator."""
    scene = Scene("healthy 3", "zkprov adopt", "zkprov pause --reason x", "overwrite zk1")
    assert ended(scene.play("zkprov adopt -o json")) == (ExitCode.BUSY, ("unpause",))
    assert not scene.stage.points


@pytest.mark.parametrize(
    "obstacle", [("zkprov pause --reason x",), ("elsewhere restart --only zk1", "before step 1: kill", "wait 1m")]
)
def test_a_restore_is_not_offered_while_the_ensemble_is_busy(obstacle: tuple[str, ...]) -> None:
    scene = Scene("healthy 3", "zkprov adopt", "zkprov backup create", *obstacle)
    assert scene.play(RESTORE).exit_code == ExitCode.BUSY
    assert not scene.stage.points


@pytest.mark.parametrize(("before", "command"), [("status", "add zk4"), ("zkprov backup create", RESTORE)])
def test_nothing_begins_that_needs_a_reconfig_which_would_be_refused(before: str, command: str) -> None:
    scene = Scene("healthy 3", "spare zk4", before)
    outcome = scene.play(command, at={"before test of rights": partial(disable_reconfig, scene)})
    assert outcome.exit_code == ExitCode.NOT_HEALTHY
    assert not scene.acts and not scene.recorded_runs


def test_an_adoption_fails_if_a_reconfig_would_be_refused() -> None:
    scene = Scene("healthy 3")
    outcome = scene.play("zkprov adopt", at={"before test of rights": partial(disable_reconfig, scene)})
    assert outcome.exit_code == ExitCode.NOT_HEALTHY


def test_a_server_of_another_client_with_the_id_of_the_joiner_is_not_removed() -> None:
    scene = Scene("healthy 3", "spare zk4", "add zk4", "after step 1: kill", "wait 30s", checked=False)
    (leader,) = scene.world.leaders
    scene.world.reconfig(leader, "server.4=192.0.2.44:2888:3888:observer;2181", None, None, ANY_CONFIG)
    scene.play("wait 5s", "abort")
    assert scene.summary.endswith("members {1,2,3} +4o")
    assert "after reconfig" not in scene.stage.points


def test_a_member_is_not_moved_to_a_port_that_has_been_taken_since_the_plan(monkeypatch: pytest.MonkeyPatch) -> None:
    scene = Scene("healthy 3", "new port zk1")
    take_all_ports = partial(monkeypatch.setattr, SimulatedMachines, "_try_port", lambda *_: "open")
    scene.play("zkprov set-address zk1", at={"event step.begun": take_all_ports})
    assert scene.summary == "failed at step 1: place; undone; members {1,2,3}"
    assert "after reconfig" not in scene.stage.points


def test_a_pod_that_is_not_replaced_after_its_eviction_stops_the_run(monkeypatch: pytest.MonkeyPatch) -> None:
    statefulset = Deployed()
    statefulset.apply(heap="2g")
    monkeypatch.setattr(statefulset, "replace_pod", lambda _: None)
    outcome = statefulset.scene.play("restart")
    assert outcome.failed_step.evidence["gate"] == "restart"
    assert statefulset.evicted == ["zk1"]


def test_no_pod_is_evicted_once_an_operator_of_kubernetes_has_the_statefulset() -> None:
    statefulset = Deployed()
    statefulset.apply(heap="2g")
    owner = {"kind": "ZookeeperCluster", "name": "zk", "apiVersion": "example.org/v1", "controller": True}
    outcome = statefulset.scene.play("restart", at={"event step.begun": partial(statefulset.owners.append, owner)})
    assert outcome.failed_step.evidence["gate"] == "stop"
    assert not statefulset.evicted


def test_a_bootstrap_does_not_move_data_aside_that_has_appeared_since_its_survey(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    scene = Scene("empty 3", "zkprov bootstrap", "at after configure zk1: kill", checked=False)
    scene["zk1"].files.pop(scene["zk1"].host.zoo_cfg)
    monkeypatch.setattr(ServerData, "has_content", lambda _: True)
    assert ended(scene.play("zkprov bootstrap")) == (ExitCode.INTERRUPTED, ("bootstrap",))
    assert not scene.acts


def test_a_bootstrap_needs_a_super_user(monkeypatch: pytest.MonkeyPatch) -> None:
    scene = Scene("empty 3")
    monkeypatch.setattr(scene.stage, "_variables", {})
    assert scene.play("zkprov bootstrap").exit_code == ExitCode.WRONG_USAGE
    assert not scene.stage.points


def test_an_entry_that_zkprov_did_not_write_is_not_confirmed() -> None:
    scene = Scene("healthy 4", "remove zk1")
    Parts(scene).client.set("/zkprov/retired/1", b"junk")
    outcome = scene.play("zkprov retired attest 1 --destroyed --reason x")
    assert ended(outcome) == (ExitCode.WRONG_USAGE, ("retired clear 1",))
    assert not scene.stage.points


@pytest.mark.parametrize(
    ("lines", "why"),
    [
        (("absent zk1, zk2, zk3", "sync"), "all hosts of the group are absent"),
        (("zkprov backup restore",), "no backup with data"),
        (("absent zk1, zk2, zk3", "zkprov bootstrap"), "all hosts of the group are absent"),
        (
            ("spare zk4", "zkprov adopt", "zkprov plan leave --out plan.json", *FAILED_ADDITION, APPLY),
            "files on the hosts",
        ),
    ],
)
def test_a_refusal_names_its_reason(lines: tuple[str, ...], why: str) -> None:
    """A later check would refuse these too, but its advice would mislead."""
    scene = Scene("healthy 3", *lines, checked=False)
    assert scene.last.exit_code and why in " ".join(scene.last.text.split())


def test_the_lock_is_not_taken_after_a_signal() -> None:
    scene = Scene("healthy 3")
    outcome = scene.play("restart --only zk3", "at after test of rights #2: interrupt")
    assert outcome.exit_code == ExitCode.INTERRUPTED
    assert BEFORE_LOCK not in scene.stage.points


def test_a_plan_of_an_unknown_kind_is_not_run(tmp_path: Path) -> None:
    scene = Scene("healthy 3", checked=False)
    saved = replace(scene.play("zkprov plan restart").plan, kind="defragment")
    assert apply(scene, saved, tmp_path).exit_code == ExitCode.WRONG_USAGE


def test_a_plan_with_an_unsafe_name_is_not_run(tmp_path: Path) -> None:
    scene = Scene("healthy 3", checked=False)
    saved = replace(scene.play("zkprov plan restart").plan, id="../other")
    assert apply(scene, saved, tmp_path).exit_code == ExitCode.WRONG_USAGE
    assert not scene.stage.points


def test_an_old_plan_that_gives_only_the_joiner_a_client_port_is_not_run(tmp_path: Path) -> None:
    scene = Scene("adopted 3", "spare zk4", checked=False)
    planned = scene.play("zkprov plan add-node zk4").plan
    (joiner,) = planned.joiners
    with_port = replace(joiner.server, client=scene["zk4"].host.client_part)
    old = replace(planned, zkprov="1.14.0", joiners=(replace(joiner, server=with_port),))
    assert apply(scene, old, tmp_path).exit_code == ExitCode.STALE_PLAN
    assert not scene.acts


def test_a_repair_is_not_begun_again_while_it_is_unfinished() -> None:
    scene = Scene("healthy 3", "overwrite zk1", "zkprov plan adopt --out plan.json", checked=False)
    scene.play("zkprov apply plan.json", "before step 1: kill")
    planned = scene.last.plan
    with pytest.raises(BusyError):
        Parts(scene).runner.apply(planned)


def test_the_machine_on_which_zkprov_runs_is_not_rebooted() -> None:
    scene = Scene("healthy 3", checked=False)
    scene.set_variables("zk1", connection="local")
    assert scene.play("restart --reboot --only zk1").exit_code == ExitCode.WRONG_USAGE
    assert not scene.acts


def append_to_zoo_cfg(scene: Scene, name: str, line: str) -> Callable[[], None]:
    """Another program adds the line, and 10 seconds pass."""

    def append() -> None:
        scene[name].files[scene[name].host.zoo_cfg] += f"{line}\n"
        scene.world.advance(10)

    return append


def deny_writes_of_config(set_async: Callable[..., object]) -> Callable[..., object]:
    """As servers without the super user's digest do."""

    def denying(client: SimulatedClient, path: str, *arguments: Any, **options: Any) -> object:
        if path == "/zookeeper/config":
            raise NoAuthError
        return set_async(client, path, *arguments, **options)

    return denying


def failing(problem: str) -> Callable[[], None]:
    """For a point: its act fails."""

    def fail() -> None:
        raise NotHealthyError(problem)

    return fail


def test_the_run_asks_again_whether_the_others_are_a_quorum(tmp_path: Path) -> None:
    """The plan is as if the planner had overlooked R4."""
    scene = Scene("healthy 2", checked=False)
    planned = scene.play("zkprov plan restart --only zk1 --override R4 --reason x").plan
    options = replace(planned.options, overrides={})
    apply(scene, replace(planned, options=options), tmp_path)
    assert scene.summary == "failed at step 1: R4 stop; undone; members {1,2}"
    assert not scene.acts


def test_a_member_is_not_stopped_for_a_release_that_rejects_its_zoo_cfg() -> None:
    scene = Scene("healthy 3", "release 3.6.4")
    wrong_since_37 = append_to_zoo_cfg(scene, "zk1", "syncEnabled=yes")
    scene.play("zkprov upgrade --to 3.7.2", at={"event step.begun #3": wrong_since_37})
    assert scene.summary == "failed at step 3: next start; undone; members {1,2,3}"
    assert not scene.acts


def test_a_repair_restarts_no_member_whose_zoo_cfg_is_rejected() -> None:
    scene = Scene("healthy 3", "overwrite zk1, zk2, zk3", "bounce zk1", "wait 20s")
    scene.play("zkprov adopt", at={"event step.begun #2": append_to_zoo_cfg(scene, "zk1", "peerType=voter")})
    assert scene.summary == "stopped at step 2: next start; not undone; members {1,2,3}"
    assert not scene.acts


def test_an_undo_whose_start_fails_leaves_the_run_unfinished() -> None:
    scene = Scene("healthy 5")
    at = {"after stop zk1": partial(faults.crash, scene.world, scene["zk2"]), "before start zk1": failing("no unit")}
    outcome = scene.play("restart --reboot --only zk1", at=at)
    assert scene.has_unfinished_run and "could not be undone" in outcome.text


def test_no_member_is_restarted_for_a_new_container_with_another_release() -> None:
    scene = Scene(*GROWING, checked=False)
    scene.play("add zk4", at={"after restart zk4": lambda: setattr(scene["zk4"].server, "release", "3.8.6")})
    assert scene.summary == "failed at step 1: properties; undone; members {1,2,3}"


def test_a_new_member_whose_compose_file_has_gone_is_not_started(monkeypatch: pytest.MonkeyPatch) -> None:
    scene = Scene(*GROWING, checked=False)
    lose_file = partial(monkeypatch.setattr, host_software, "recreation", lambda _: None)
    scene.play("add zk4", at={"after prepare zk4": lose_file})
    assert scene.summary == "failed at step 1: joiner; undone; members {1,2,3}"
    assert "restart zk4" not in scene.acts


def test_a_server_that_ignores_its_new_heap_stops_the_run() -> None:
    scene = Scene("healthy 3", "edit all heap=2g")
    scene.play("restart --config", at={"after start zk1": lambda: setattr(scene["zk1"].server, "flags", ("-Xmx1g",))})
    assert scene.last.failed_step.evidence["gate"] == "files"
    assert "stop zk2" not in scene.acts


def test_a_setting_that_has_become_invalid_is_not_written(monkeypatch: pytest.MonkeyPatch) -> None:
    scene = Scene("healthy 3", "new setting")
    render = config_files.render_files

    def render_invalid(*arguments: Any) -> object:
        return replace(render(*arguments), violations=("reconfigEnabled must be true",))

    spoil = partial(monkeypatch.setattr, config_files, "render_files", render_invalid)
    scene.play("restart --config", at={"event step.begun": spoil})
    assert scene.summary == "failed at step 1: files; undone; members {1,2,3}"
    assert not scene.acts


@pytest.mark.parametrize("lines", [("static 3",), ("healthy 3", "overwrite zk1")])
def test_no_zoo_cfg_is_written_without_the_password_that_the_plan_needs(
    monkeypatch: pytest.MonkeyPatch, lines: tuple[str, ...]
) -> None:
    scene = Scene(*lines, checked=False)
    monkeypatch.setenv(SUPER_PASSWORD, "simulated")
    monkeypatch.setattr(SimulatedClient, "set_async", deny_writes_of_config(SimulatedClient.set_async))
    outcome = scene.play("zkprov adopt", at={"event step.begun": partial(monkeypatch.delenv, SUPER_PASSWORD)})
    assert "password" in outcome.result.headline
    assert not any(point.startswith("before edit-zoo-cfg") for point in scene.stage.points)


def test_the_first_server_gets_no_ledger_if_it_has_other_members() -> None:
    scene = Scene("empty 3", checked=False)

    def add_observer() -> None:
        scene.world.advance(5)
        (leader,) = scene.world.leaders
        scene.world.reconfig(leader, "server.9=192.0.2.9:2888:3888:observer;2181", None, None, ANY_CONFIG)
        scene.world.advance(1)

    outcome = scene.play("zkprov bootstrap", at={"after start zk1": add_observer})
    assert outcome.exit_code
    assert not any("/zkprov" in point for point in scene.stage.points)


def test_a_restore_does_not_take_the_place_of_one_that_has_begun_since_its_plan() -> None:
    scene = Scene("healthy 3", "zkprov backup create", checked=False)
    other = partial(scene.play, RESTORE, "at after journal keep: kill", "wait 1m")
    assert scene.play(RESTORE, at={"after test of rights": other}).exit_code == ExitCode.BUSY
    assert not scene.stage.points[-1].startswith("after journal")


def test_a_restore_frees_no_host_of_a_run_that_has_begun_since_its_plan() -> None:
    scene = Scene("healthy 3", "zkprov backup create", checked=False)
    other = partial(scene.play, "restart --only zk1", "at after fence zk1: kill", "wait 1m")
    assert ended(scene.play(RESTORE, at={"after test of rights": other})) == (ExitCode.BUSY, RESUME_OR_ABORT)
    assert scene.fenced == ["zk1"]


def test_a_recovery_does_not_begin_on_a_host_that_keeps_the_fence_of_another_run() -> None:
    scene = Scene("healthy 3", "restart --only zk1", "at after fence zk1: kill", *LOST_QUORUM[1:], checked=False)
    scene["zk1"].ignored_acts = frozenset({"unfence"})
    assert scene.play(RECOVER).exit_code == ExitCode.BUSY
    assert "after journal keep" not in scene.stage.points


def test_a_recovery_that_has_stopped_a_server_stays_unfinished_after_a_failure() -> None:
    scene = Scene(*LOST_QUORUM, RECOVER, "at after journal keep: kill", checked=False)
    scene.play(RECOVER, at={"before prepare-install zk1": failing("no archive")})
    assert scene.has_unfinished_run and scene.fenced == ["zk1"]


def test_a_part_without_a_manifest_is_not_fetched(tmp_path: Path) -> None:
    scene = Scene("healthy 3", "zkprov backup create", checked=False)
    (backup,) = scene["zk1"].backups.values()
    backup.manifest = None
    outcome = scene.play(f"zkprov backup fetch {tmp_path} BACKUP --host zk1")
    assert ended(outcome) == (ExitCode.NOT_HEALTHY, ("backup list",))
    assert not list(tmp_path.iterdir())


def test_no_part_of_a_backup_is_sealed_after_a_signal() -> None:
    scene = Scene("healthy 4")
    assert scene.play("remove zk1", "at after backup-copy zk4: interrupt").exit_code == ExitCode.INTERRUPTED
    assert not any("backup-seal" in point for point in scene.stage.points)


def test_a_restore_does_not_take_the_place_of_one_that_is_outdated() -> None:
    scene = Scene("healthy 3", "zkprov backup create", "wait 5s", "zkprov backup create", checked=False)
    scene.play(RESTORE, "at after journal keep #2: kill", "wait 1m", "manually remove zk3")
    assert scene.play(f"zkprov backup restore {min(scene['zk1'].backups)}").exit_code == ExitCode.BUSY
    assert not scene.stage.points


def test_no_member_is_restarted_while_the_brokers_cannot_be_watched(monkeypatch: pytest.MonkeyPatch) -> None:
    scene = Scene("healthy 3", checked=False)
    Clients(monkeypatch, look({}, (KAFKA, state(unread={"/brokers/ids": "no permission"}))))
    assert ended(scene.play("restart")) == (ExitCode.INTERRUPTED, RESUME_OR_ABORT)
    assert not scene.acts


def test_a_grant_that_has_no_effect_fails(monkeypatch: pytest.MonkeyPatch) -> None:
    scene = Scene("healthy 3", checked=False)
    monkeypatch.setattr(SimulatedClient, "set_acls_async", lambda client, path, *_, **__: client.exists_async(path))
    assert scene.play("zkprov grant --to sasl:operator").exit_code == ExitCode.NOT_HEALTHY


def test_a_recovery_ends_if_all_hosts_with_data_have_died() -> None:
    recover = "zkprov recover --wiped zk1=disk --wiped zk2=disk"
    scene = Scene("healthy 3", "wipe zk1, zk2", "wait 5s", recover, "at after journal keep: kill", "power off zk3")
    outcome = scene.play(f"{recover} --dead zk3=fire")
    assert outcome.exit_code == ExitCode.STALE_PLAN and "all hosts with data have died" in str(outcome.error)


def test_a_saved_start_names_the_silent_hosts_that_may_have_a_leader() -> None:
    """A new plan would be refused for the same reason, so the saved one is not called out of date."""
    lines, command = STATES[0]
    scene = scene_of(lines, "power off")
    scene.play(f"zkprov plan {command} {ACCEPT} --out plan.json", f"start {SILENT}", f"cut off {SILENT}", "wait 20s")
    assert scene.play(APPLY).exit_code == ExitCode.NOT_HEALTHY


def test_no_member_is_restarted_for_a_new_container_with_other_folders(monkeypatch: pytest.MonkeyPatch) -> None:
    scene = Scene(*GROWING, checked=False)
    read_disk = machines.read_disk

    def with_data_elsewhere(world: World, host: InventoryHost) -> Fact[Disk]:
        fact = read_disk(world, host)
        if host.name != "zk4" or not scene["zk4"].server:
            return fact
        return replace(fact, value=replace(fact.value, data_elsewhere="its data is in /srv/other"))

    monkeypatch.setattr(machines, "read_disk", with_data_elsewhere)
    scene.play("add zk4")
    assert scene.summary == "failed at step 1: joiner; undone; members {1,2,3}"


def test_no_pod_is_evicted_once_another_has_started_with_unexpected_members(monkeypatch: pytest.MonkeyPatch) -> None:
    statefulset = Deployed()
    statefulset.apply(heap="2g")
    read_pod = pods.read_pod

    def contradicted(*arguments: Any) -> Fact[Disk]:
        fact = read_pod(*arguments)
        recreation = replace(fact.value.recreation, is_contradicted=True)
        return replace(fact, value=replace(fact.value, recreation=recreation))

    contradict = partial(monkeypatch.setattr, pods, "read_pod", contradicted)
    assert statefulset.scene.play("restart", at={BEFORE_LOCK: contradict}).commands[0] == "abort"
    assert not statefulset.evicted


def test_no_restart_is_planned_while_it_is_unknown_whether_a_pod_may_stop(monkeypatch: pytest.MonkeyPatch) -> None:
    statefulset = Deployed()

    def time_out(*_: object, **__: object) -> None:
        raise ApiError(Failure.UNREACHABLE, "no answer in time", outcome=FactOutcome.TIMEOUT)

    monkeypatch.setattr(pods._Access, "evict", time_out)
    assert statefulset.scene.play("zkprov plan restart").exit_code == ExitCode.NOT_HEALTHY


def test_a_successor_is_not_configured_if_its_installation_fails_late(monkeypatch: pytest.MonkeyPatch) -> None:
    """Without threads, the installation would end before the removal. So its error appears only when the run waits."""
    scene = Scene("healthy 3", "spare zk4", "crash zk1", "wait 20s", checked=False)
    monkeypatch.setattr(EarlyInstall, "wait", lambda early: setattr(early, "error", NotHealthyError("no archive")))
    assert "no archive" in scene.play("replace zk1 zk4").result.headline
    assert "before configure zk4" not in scene.stage.points


def test_a_preview_needs_a_free_id(monkeypatch: pytest.MonkeyPatch) -> None:
    scene = Scene("empty 3", checked=False)
    scene.set_variables("zk3", id=None)
    monkeypatch.setattr("zkprov.operations.configure.assumed.USUAL_IDS", range(1, 3))
    assert scene.play("zkprov render zk3").exit_code == ExitCode.WRONG_USAGE
