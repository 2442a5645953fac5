"""A run does not pile up garbage."""

import gc
import weakref

from tests.simulation.support.scene import Scene
from zkprov.cli import GC_THRESHOLD


class Cycle:
    def __init__(self) -> None:
        self.itself = self


def test_a_run_collects_garbage_sooner_than_the_start_of_a_command() -> None:
    before = gc.get_threshold()
    gc.set_threshold(GC_THRESHOLD)
    try:
        assert Scene("healthy 3", "restart").last.exit_code == 0
        gc.collect()
        first = weakref.ref(Cycle())
        for _ in range(GC_THRESHOLD // 4):
            Cycle()
        assert first() is None
    finally:
        gc.set_threshold(*before)
