"""Finds and opens the journal of this machine."""

from __future__ import annotations

import contextlib
import os
from pathlib import Path
from typing import TYPE_CHECKING

from zkprov.cli.common.arguments import root_options
from zkprov.cli.common.surroundings import surroundings
from zkprov.model.errors import ZkprovError

if TYPE_CHECKING:
    from zkprov.engine.journal.store import Journal
    from zkprov.ensemble.surveyor import MembersReader
    from zkprov.model.survey.facts import Survey


def named_journal() -> str | None:
    """The path from `--journal`, otherwise from `$ZKPROV_JOURNAL`; None without both. Raises `BadInput`."""
    from zkprov.system.environment import chosen

    return root_options().journal or chosen(os.environ, "ZKPROV_JOURNAL")


def journal_path() -> Path:
    """The path that the operator has named, otherwise the default. Raises `BadInput`."""
    from zkprov.system.user_folders import default_journal

    named = named_journal()
    return Path(named) if named else default_journal()


def open_journal(*, create: bool = False) -> contextlib.closing[Journal]:
    """The journal, for `with`. `create`: make the file if there is none."""
    return contextlib.closing(surroundings().journal(journal_path(), create=create))


def last_members_reader() -> MembersReader | None:
    """A function for any thread. A journal that cannot be used gives nothing; that is reported when a run needs it."""
    machine = surroundings()
    try:
        path = journal_path()
    except ZkprovError:
        return None

    def read(survey: Survey) -> Survey:
        from zkprov.engine.journal.last_members import with_recorded_members

        with contextlib.suppress(ZkprovError), contextlib.closing(machine.journal(path, create=False)) as journal:
            return with_recorded_members(journal, survey)
        return survey

    return read
