"""Decides whether a member may start. `rule.py` has the rule, and `advice.py` says how to get a quorum back."""
