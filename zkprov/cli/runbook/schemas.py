"""JSON Schemas whose types `reports/` may not import: of runbooks, their runs, and `lab list`.

`python -m zkprov.cli.runbook.schemas DIR` writes them.
"""

from __future__ import annotations

import sys
from pathlib import Path

from zkprov.cli.runbook.verbs import verbs
from zkprov.lab.record import LabList
from zkprov.reports.schemas import schema, schema_text
from zkprov.runbooks.notification import RunbookNotification
from zkprov.runbooks.record import RunbookRecord
from zkprov.runbooks.schema import runbook_schema


def schemas() -> dict[str, str]:
    """Name → the schema of such documents, as indented JSON."""
    runs = {"runbook-run": RunbookRecord, "runbook-notification": RunbookNotification}
    return {
        "runbook": schema_text(runbook_schema(verbs())),
        "lab-list": schema("lab-list", LabList),
        **{name: schema(name, kind) for name, kind in runs.items()},
    }


if __name__ == "__main__":
    for name, text in schemas().items():
        (Path(sys.argv[1] if len(sys.argv) > 1 else "docs/schema") / f"{name}.json").write_text(text)
