"""What the last command of a scene has recorded, done and reported."""

from __future__ import annotations

from tests.simulation.explore import truth
from tests.simulation.language.script import Operator
from tests.simulation.support.scene import Scene
from zkprov.engine.journal.events import Value

RECORDS = {"journal advance": "journal", "write /zkprov/run": "ledger"}
ACTS = ("fence", "unfence", "install", "configure", "start", "reconfig", "disable", "stop", "set-aside", "hook")


def records_and_acts(scene: Scene) -> list[str]:
    """From the first step on, each act with the records of the run's step that precede it, such as `ledger, stop zk4`."""
    done = [point.removeprefix("after ") for point in scene.stage.points if point.startswith("after ")]
    groups: list[list[str]] = [[]]
    for what in done[done.index("journal advance") :]:
        if what in RECORDS:
            groups[-1].append(RECORDS[what])
        elif what.split()[0] in ACTS:
            groups[-1].append(what)
            groups.append([])
    return [", ".join(group) for group in groups if group]


def steps_in_records(scene: Scene) -> tuple[int, int]:
    """The step of the unfinished run in the journal, and in the ledger."""
    (head,) = scene.stage.journals[Operator.HERE].database.execute("SELECT head FROM run").fetchone()
    return head, truth.ledger(scene.world).open_run.step


def state_in_journal(scene: Scene) -> str:
    return scene.stage.journals[Operator.HERE].database.execute("SELECT state FROM run").fetchone()[0]


def events(scene: Scene, kind: str) -> list[dict[str, Value]]:
    return [event.evidence for event in scene.last.events if event.kind == kind]


def results_of_steps(scene: Scene) -> list[str]:
    return [str(event["said"]) for event in events(scene, "step.done")]
