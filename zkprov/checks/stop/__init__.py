"""Decides whether a member may stop. `rule.py` has the rule for the quorum, and `changes/ok_to.py` adds the risks."""
