"""What the files of a server show about the super user's password, where no session can."""

from __future__ import annotations

import pytest

from zkprov.ensemble.write.super_password import has_no_other_digest
from zkprov.model.config.jvm_flags import Flags
from zkprov.model.config.zoo_cfg import SUPER_DIGEST
from zkprov.model.disclosure import HIDDEN, Withheld
from zkprov.model.host.disk_facts import Disk

NEW, FORMER = "super:bmV3", "super:b2xk"
NO_FLAG, FLAG, UNSEEN = Flags(), Flags({SUPER_DIGEST: HIDDEN}), Flags(unseen="an argument file is unreadable")


@pytest.mark.guard
@pytest.mark.parametrize(
    ("written", "flags", "is_edited", "expected"),
    [
        (NEW, NO_FLAG, False, True),
        (NEW, FLAG, False, True),
        (NEW, NO_FLAG, True, None),
        (NEW, NO_FLAG, None, None),
        (FORMER, NO_FLAG, False, False),
        (FORMER, NO_FLAG, True, False),
        ("", NO_FLAG, False, True),
        ("", NO_FLAG, True, None),
        ("", FLAG, False, None),
        ("", UNSEEN, False, None),
        ("", None, False, None),
    ],
)
def test_only_what_the_server_has_read_confirms_a_password(written, flags, is_edited, expected):
    real = {SUPER_DIGEST: written} if written else {}
    disk = Disk(1, dict.fromkeys(real, HIDDEN), withheld=Withheld(real), flags=flags, written_since=is_edited)
    assert has_no_other_digest(disk, NEW) is expected


@pytest.mark.parametrize(("restarted", "expected"), [(True, True), (False, None)])
def test_a_reconfig_loads_no_digest(restarted, expected):
    withheld = Withheld({SUPER_DIGEST: NEW})
    disk = Disk(1, {SUPER_DIGEST: HIDDEN}, withheld=withheld, written_since=True, written_by_server=True)
    assert has_no_other_digest(disk, NEW, restarted=restarted) is expected
