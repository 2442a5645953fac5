"""What `status` and `remove-node` say about hosts with `zkprov_state: absent`."""

from __future__ import annotations

from tests.simulation.support.scene import Scene
from zkprov.model.suggestion import suggestion_lines


def test_status_names_a_member_that_is_marked_absent():
    outcome = Scene("healthy 4", "release 3.9.7", "absent zk1").play("status")
    assert outcome.exit_code == 0
    assert [row.note for row in outcome.status.servers] == ["marked absent", "", "", ""]
    assert list(suggestion_lines(outcome.status.next)) == [
        "zkprov plan sync    shows the removal of zk1 (zkprov_state: absent)"
    ]


def test_status_neither_counts_nor_lists_a_removed_host_that_is_switched_off():
    status = Scene("healthy 4", "release 3.9.7", "absent zk1", "remove zk1", "power off zk1").play("status").status
    assert [row.name for row in status.servers] == ["zk2", "zk3", "zk4"]
    assert (status.ensemble.asked, status.ensemble.answered) == (3, 3)
    assert status.ensemble.took_s < 1
    assert not status.next


def test_a_removed_server_that_still_runs_is_reported_as_on_any_host():
    def reported(*edits):
        status = Scene("healthy 4", *edits, "manually remove zk1", "wait 20s").play("status").status
        return (
            status.ensemble.verdict,
            [(row.name, row.role, row.note) for row in status.servers],
            suggestion_lines(status.next),
        )

    assert reported("absent zk1") == reported()
    assert "zk1" in [name for name, _, _ in reported()[1]]


def test_a_removal_does_not_ask_to_delete_the_line_of_an_absent_host():
    assert not Scene("healthy 4", "absent zk1").play("remove zk1").result.next
    assert suggestion_lines(Scene("healthy 4").play("remove zk1").result.next)
