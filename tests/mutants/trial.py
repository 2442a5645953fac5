"""Runs tests on one mutant, in a forked process, until one of them fails."""

from __future__ import annotations

import os
import resource
import signal
import time
import traceback
from collections.abc import Mapping, Sequence
from enum import IntEnum
from typing import NamedTuple, NoReturn

from tests.mutants.fast_tests import FastTest
from tests.mutants.memory import Trace
from tests.mutants.mutant import Mutant

HUNG_FACTOR = 5
HUNG_EXTRA_S = 1.0
"""A test hangs if it needs so much more CPU time than without the mutant. A busy machine does not change that."""
ASLEEP_S = 120
MOST_BYTES = 4 << 30


class End(IntEnum):
    """The exit code of the forked process. A signal ends it if a test hangs."""

    SURVIVED = 0
    CAUGHT = 10
    BROKEN = 11


class Trial(NamedTuple):
    caught_by: FastTest | None
    passed: Sequence[FastTest]


def try_mutant(mutant: Mutant, tests: Sequence[FastTest], traces: Mapping[str, Trace], effort_s: float) -> Trial:
    """The mutant survives if no test has failed after `effort_s` seconds of CPU time."""
    if not tests:
        return Trial(None, ())
    reader, writer = os.pipe()
    child = os.fork()
    if not child:
        _run_and_exit(mutant, tests, traces, effort_s, writer)
    os.close(writer)
    with os.fdopen(reader, "rb") as pipe:
        count = len(pipe.read())
    end = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    if end in (End.SURVIVED, -signal.SIGVTALRM):
        return Trial(None, tests[:count])
    if end in (End.CAUGHT, -signal.SIGPROF, -signal.SIGALRM):
        return Trial(tests[count], tests[:count])
    raise RuntimeError(f"cannot try {mutant.file}:{mutant.lines[0]} {mutant.change}: exit code {end}")


def _run_and_exit(
    mutant: Mutant, tests: Sequence[FastTest], traces: Mapping[str, Trace], effort_s: float, pipe: int
) -> NoReturn:
    """Writes one byte for each test that passes."""
    end = End.BROKEN
    try:
        resource.setrlimit(resource.RLIMIT_AS, (MOST_BYTES, MOST_BYTES))
        for number in (signal.SIGALRM, signal.SIGPROF, signal.SIGVTALRM):
            signal.signal(number, signal.SIG_DFL)
        mutant.apply()
        end = _run(tests, traces, effort_s, pipe)
    except Exception:
        traceback.print_exc()
    finally:
        os._exit(end)


def _run(tests: Sequence[FastTest], traces: Mapping[str, Trace], effort_s: float, pipe: int) -> End:
    for test in tests:
        left_s = effort_s - time.process_time()
        if left_s <= 0:
            break
        usual_s = traces[test.key].cpu_s
        signal.alarm(ASLEEP_S + int(effort_s))
        signal.setitimer(signal.ITIMER_PROF, HUNG_FACTOR * usual_s + HUNG_EXTRA_S)
        # a long test is cut off, but a short one must have the time to hang
        signal.setitimer(signal.ITIMER_VIRTUAL, left_s if usual_s > max(left_s, 1.0) else 0)
        if not test.passes():
            return End.CAUGHT
        os.write(pipe, b".")
    return End.SURVIVED
