"""The pure rules for whether a manifest may be applied to a StatefulSet. `../judge.py` asks them."""
