"""Refuses to start a server whose heap, memory or disk cannot hold the data (R14).

The need is an estimate. A member that serves the data with a certain heap proves that this heap is enough.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from math import ceil

from zkprov.checks.blocker import Blocker, first_of
from zkprov.checks.changes.data_size import DataSize
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Command, Suggestion, Verb, manual_step, step_then
from zkprov.model.text.sizes import MIB, short_size
from zkprov.plan.commands import with_override
from zkprov.plan.plan import Plan
from zkprov.plan.rules.next_start import NextStart
from zkprov.plan.rules.refusals import AFTER_THAT

RULE = Rule.DATA_FITS
TIGHT = 1.5
"""A heap below this multiple of the data leaves little for sessions, watches, the last writes and the collector."""
TIGHT_AS_PROVEN = 1.2
"""The same for a heap with which members serve."""
AMPLE = 2
"""The multiple of the data that zkprov suggests as a heap."""
HEAP_STEP = 64 * MIB
"""A suggested heap is a multiple of this."""
SNAPSHOTS = 4
"""A disk should hold the three snapshots that ZooKeeper keeps at least, and the next one."""
COMPRESSION = "snapshot.compression.method"


class Space:
    """What the data needs of each server that a plan starts.

    `proven`: the heaps in bytes with which members serve the data now
    """

    def __init__(self, size: DataSize, proven: Iterable[int]) -> None:
        self._size = size
        self._proven = min(proven, default=None)

    def refusal(self, starts: Sequence[NextStart], plan: Plan, command: Command) -> Blocker | None:
        """Why a server cannot hold the data: its memory, else its heap, else its disk. `command`: what to type again."""
        checks = (self._refuse_small_memory, self._refuse_small_heap, self._refuse_small_disk)
        refusal = first_of(*(check(starts, command) for check in checks), waived_by=RULE)
        if refusal is None:
            return None
        override = Suggestion(with_override(command, plan, RULE), "if you know that the estimate is too high")
        return refusal._replace(next=(*refusal.next, override))

    def _refuse_small_memory(self, starts: Sequence[NextStart], command: Command) -> Blocker | None:
        small = [start for start in starts if self._lacks_memory(start)]
        if not small:
            return None
        memories = [f"{start.host} has {_mib(start.memory)} of memory" for start in small]
        enlarge = f"give {_names(small)} more than {_mib(self._ample_heap)} of memory"
        return Blocker(
            rule=RULE,
            what=f"the memory of {_names(small)} cannot hold the data",
            evidence=(self._describe_need(), *memories),
            next=step_then(enlarge, command),
        )

    def _refuse_small_heap(self, starts: Sequence[NextStart], command: Command) -> Blocker | None:
        small = [start for start in starts if self._lacks_heap(start)]
        if not small:
            return None
        suggestions = [manual_step(self._set_heap(start)) for start in small]
        # the files of a member change only with --config
        needs_new_files = any(not start.empty and not start.own_start for start in small)
        if needs_new_files and not command.has("config"):
            hosts = ",".join(start.host for start in small)
            suggestions.append(Verb.RESTART.suggest(config=True, only=hosts, purpose="applies that"))
        return Blocker(
            rule=RULE,
            what=f"the heap of {_names(small)} cannot hold the data",
            evidence=(self._describe_need(), *map(_describe_heap, small)),
            next=(*suggestions, Suggestion(command, AFTER_THAT)),
        )

    def _refuse_small_disk(self, starts: Sequence[NextStart], command: Command) -> Blocker | None:
        small = [start for start in starts if start.empty and self._lacks_disk(start)]
        if not small:
            return None
        need = f"the data ({self._size}) makes a snapshot of {short_size(self._size.snapshot_bytes)}"
        free = [f"{start.host} has {short_size(start.free or 0)} free for its dataDir" for start in small]
        enlarge = f"make {short_size(self._ample_disk)} free at zkprov_data_dir of {_names(small)}"
        return Blocker(
            rule=RULE,
            what=f"the disk of {_names(small)} cannot hold the data",
            evidence=(need, *free),
            next=step_then(enlarge, command),
        )

    def warnings(self, start: NextStart) -> Iterator[str]:
        """What is tight or unknown about one server."""
        if start.heap is None:
            yield self._describe_unknown_heap(start)
        elif self._is_tight(start.heap):
            yield f"{_describe_heap(start)}, and {self._describe_need()}: {self._set_heap(start)}"

        if 0 < start.memory < self._size.heap_bytes * TIGHT:
            yield f"{start.host} has only {_mib(start.memory)} of memory, and {self._describe_need()}"

        wanted_free = self._ample_disk if start.empty else 2 * self._size.snapshot_bytes
        if start.free is None:
            if start.empty:
                yield f"the free disk space of {start.host} is unknown: it needs {short_size(wanted_free)}"
        elif start.free < wanted_free:
            snapshot = short_size(self._size.snapshot_bytes)
            yield f"{start.host} has only {short_size(start.free)} of free disk space, and each snapshot takes {snapshot}"

    def _describe_unknown_heap(self, start: NextStart) -> str:
        why = "its own start command sets it" if start.own_start else "its host could not be read"
        text = f"the heap of {start.host} is unknown, because {why}: it should have {_mib(self._ample_heap)}"
        if start.own_start:
            text += "; zkServer.sh gives it 1000 MiB by default"
        return text

    def _is_proven(self, heap: int) -> bool:
        return self._proven is not None and heap >= self._proven

    def _lacks_heap(self, start: NextStart) -> bool:
        if start.heap is None or self._is_proven(start.heap):
            return False
        return start.heap < self._size.at_least.heap_bytes

    def _lacks_memory(self, start: NextStart) -> bool:
        if not start.empty or self._is_proven(start.memory):
            return False
        return 0 < start.memory < self._size.at_least.heap_bytes

    def _lacks_disk(self, start: NextStart) -> bool:
        if start.free is None or start.settings.get(COMPRESSION):
            return False
        return start.free < self._size.at_least.snapshot_bytes

    def _is_tight(self, heap: int) -> bool:
        if self._is_proven(heap):
            return heap < self._size.at_least.heap_bytes * TIGHT_AS_PROVEN
        return heap < self._size.heap_bytes * TIGHT

    @property
    def _ample_heap(self) -> int:
        return ceil(AMPLE * self._size.heap_bytes / HEAP_STEP) * HEAP_STEP

    @property
    def _ample_disk(self) -> int:
        return SNAPSHOTS * self._size.snapshot_bytes

    def _set_heap(self, start: NextStart) -> str:
        return start.set_heap.format(host=start.host, heap=f"{self._ample_heap // MIB}m")

    def _describe_need(self) -> str:
        return f"the data ({self._size}) takes about {_mib(self._size.heap_bytes)} of heap"


def _describe_heap(start: NextStart) -> str:
    return f"{start.host} would have a heap of {_mib(start.heap or 0)}"


def _names(starts: Sequence[NextStart]) -> str:
    return ", ".join(start.host for start in starts)


def _mib(size: int) -> str:
    """A heap in the unit of `-Xmx…m`."""
    return f"{size / MIB:.0f} MiB"
