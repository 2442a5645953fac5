"""A remedy that a refusal quotes in its evidence keeps its steps apart."""

from zkprov.model.errors import NotSwitchable
from zkprov.model.suggestion import Verb, manual_step


def test_the_remedies_for_a_unit_are_one_line() -> None:
    steps = (manual_step("correct zkprov_unit"), Verb.ADOPT.suggest(purpose="changes the unit instead"))
    assert NotSwitchable("", remedy=steps).remedy == "correct zkprov_unit; `zkprov adopt` changes the unit instead"
