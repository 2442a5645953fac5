"""The lock that keeps two processes of one machine from working on the same run."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from zkprov.engine.journal.process_lock import ProcessLock
from zkprov.model.errors import BusyError


def test_an_attempt_has_one_holder(tmp_path: Path) -> None:
    first, second = ProcessLock(tmp_path / "journal.db"), ProcessLock(tmp_path / "journal.db")
    first.take("4f1c00", 0, "somebody")
    with pytest.raises(BusyError, match="by somebody"):
        second.take("4f1c00", 0, "me")
    first.close()


@pytest.mark.programs
def test_lock_lasts_exactly_as_long_as_its_process(tmp_path: Path) -> None:
    journal = tmp_path / "journal.db"
    program = (
        "import sys\nfrom pathlib import Path\nfrom zkprov.engine.journal.process_lock import ProcessLock\n"
        f"ProcessLock(Path({str(journal)!r})).take('4f1c00', 0, 'somebody')\nprint('there', flush=True)\nsys.stdin.read()"
    )
    with subprocess.Popen([sys.executable, "-c", program], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as other:
        assert other.stdout is not None and other.stdout.readline() == b"there\n"
        mine = ProcessLock(journal)
        with pytest.raises(BusyError, match=rf"by somebody \(pid {other.pid}\)") as refused:
            mine.take("4f1c00", 0, "me")
        assert f"kill {other.pid}" in refused.value.remedy
        mine.take("4f1c00", 1, "me")  # who takes it over has a number of its own
        other.kill()
        other.wait()
    mine.take("4f1c00", 0, "me")
    mine.take("4f1c00", 0, "me")
    mine.close()
    assert list(tmp_path.glob("journal.db.at-work/*")) == []
