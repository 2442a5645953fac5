"""Decides whether a server may get a vote (`giving.py`), or lose it (`taking.py`, `leader_handover.py`)."""
