"""Scenarios as text. `script.py` describes the lines; `play.py` runs them on a `Stage`."""
