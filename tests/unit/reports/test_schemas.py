"""The JSON Schemas in docs/ are those of the types; what is printed is described by them."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from tests.support.surveys import healthy, outage
from tools.docs_generator.schemas import schema, schemas
from zkprov.reports.documents import as_json
from zkprov.reports.status.document import StatusDocument, status_document
from zkprov.stored.advice import read_with_advice

FOLDER = Path(__file__).parents[3] / "docs" / "schema"


def test_docs_have_no_other_schema_files() -> None:
    assert {p.stem for p in FOLDER.glob("*.json")} == schemas().keys()


@pytest.mark.parametrize("name", sorted(schemas()))
def test_schema_in_docs_is_current(name: str) -> None:
    """Made anew by `make pages`."""
    assert (FOLDER / f"{name}.json").read_text() == schemas()[name]


def test_what_is_printed_is_what_the_schema_describes() -> None:
    for made in (healthy(3), outage(), healthy(5).down(2)):
        printed = as_json(status_document(made.health()))
        decoded = read_with_advice(printed, StatusDocument)
        assert json.loads(as_json(decoded)) == json.loads(printed)
        top = json.loads(schema("status"))
        required = set(top["$defs"]["StatusDocument"]["required"]) if "$defs" in top else set()
        assert required <= json.loads(printed).keys()
