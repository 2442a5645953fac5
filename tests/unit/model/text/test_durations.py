"""A printed duration is exact to the second, and can be typed again."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from zkprov.model.text.durations import LONGEST_S, duration_s, duration_text


@pytest.mark.parametrize(
    ("seconds", "text"),
    [
        (0, "0 s"),
        (0.00001, "0 s"),
        (0.25, "0.25 s"),
        (3.456, "3.5 s"),
        (9.97, "10 s"),
        (12.4, "12 s"),
        (110, "110 s"),
        (119.6, "2 min"),
        (899, "14 min 59 s"),
        (7200, "2 h"),
        (7230, "2 h 30 s"),
        (7505, "2 h 05 min 05 s"),
    ],
)
def test_a_duration_is_written_in_its_largest_units(seconds: float, text: str) -> None:
    assert duration_text(seconds) == text


@given(st.integers(0, int(LONGEST_S)))
def test_a_printed_duration_loses_no_second(seconds: int) -> None:
    assert duration_s(duration_text(seconds)) == seconds
