"""Types that several threads decode for the first time at once, as a survey of all hosts does.

The test uses a process of its own, because the defect ends the process. Before msgspec 0.23, it caused
a segmentation fault in each of eight runs of this test, and in one of about 460 runs of `zkprov backup list`.
"""

from __future__ import annotations

import subprocess
import sys

import pytest

from tests.support.pace import patient

pytestmark = pytest.mark.programs

PROGRAM = '''
import sys, threading, types
import msgspec
sys.setswitchinterval(1e-6)
source = """
from __future__ import annotations
import msgspec
class A(msgspec.Struct, frozen=True):
    a: tuple[int, ...] | None = None
    b: dict[str, tuple[int, str]] | None = None
class B(msgspec.Struct, frozen=True):
    x: A
    y: dict[str, A]
    z: tuple[A, ...] = ()
class C(msgspec.Struct, frozen=True):
    p: B
    q: A | None = None
"""
done = []
for number in range(200):
    module = sys.modules[f"m{number}"] = types.ModuleType(f"m{number}")
    exec(source, module.__dict__)
    gate = threading.Barrier(6)
    def work():
        gate.wait()
        done.append(msgspec.convert({"p": {"x": {}, "y": {"k": {"a": [1]}}}}, module.C))
    threads = [threading.Thread(target=work) for _ in range(6)]
    [t.start() for t in threads]
    [t.join() for t in threads]
assert len(done) == 1200 and {x.p.y["k"].a for x in done} == {(1,)}
'''


def test_first_use_by_several_threads_does_not_crash() -> None:
    done = subprocess.run(
        [sys.executable, "-c", PROGRAM], capture_output=True, text=True, check=False, timeout=patient(60)
    )
    assert done.returncode == 0, done
