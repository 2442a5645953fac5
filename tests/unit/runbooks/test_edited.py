"""A runbook that is edited between two windows: which edits stop its run, and which do not."""

from __future__ import annotations

import pytest

from tests.unit.runbooks.test_resumed import HOUR, Stand, opens
from tests.unit.runbooks.test_runs import WINDOW, steps
from zkprov.model.errors import StaleError
from zkprov.runbooks.record import State


@pytest.fixture
def stand(tmp_path):
    made = Stand(tmp_path)
    made.clock.at = opens(0)
    yield made
    made.records.journal.close()


class TestChanged:
    """Between two windows."""

    TEXT = steps("{name: a, wait: {for: 50m}}", "{name: b, wait: {for: 20m}}", top=WINDOW)

    def rests(self, stand):
        first = stand.go(self.TEXT, scheduled=True)
        assert first is not None and first.state is State.RESTING
        stand.clock.at = opens(1)

    @pytest.mark.programs
    @pytest.mark.parametrize(
        "change",
        [
            lambda text: text + "\n# a comment\n",
            lambda text: text.replace("for: 20m", 'for:   "20m"'),
            lambda text: text.replace("{name: b, wait: {for: 20m}}", "{wait: {for: 20m}, name: b}"),
            lambda text: text.replace("length: 1h", "length: 2h"),
            lambda text: "notify: {command: ['true']}\n" + text,
        ],
        ids=["comment", "quotes", "order", "window", "notify"],
    )
    def test_an_edit_that_changes_no_step_lets_the_run_continue(self, stand, change):
        self.rests(stand)
        ended = stand.go(change(self.TEXT), scheduled=True)
        assert ended is not None and ended.state is State.DONE

    def test_changed_steps_are_reported_with_a_remedy_before_the_window_opens(self, stand):
        self.rests(stand)
        other = self.TEXT.replace("20m", "21m")
        for at in (opens(1), opens(1) - HOUR):
            stand.clock.at = at
            with pytest.raises(StaleError, match=r"has changed since this run began .*at step 2 of 2: b") as caught:
                stand.go(other, scheduled=True)
            assert "runbook run r.yml -i hosts -E kafka --anew --scheduled" in caught.value.remedy
        assert stand.go(other, scheduled=True, anew=True) is None, "given up by day, and begun in the next window"
        stand.clock.at = opens(1)
        assert stand.go(other, scheduled=True).steps[0].outcome == "done"
