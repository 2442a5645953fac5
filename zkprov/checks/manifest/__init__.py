"""Whether a manifest may be applied to a StatefulSet. `judge.py` asks the other modules."""
