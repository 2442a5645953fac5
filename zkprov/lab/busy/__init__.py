"""Makes an ensemble busy: fills it with znodes, and keeps it under the load of many clients.

These clients share no session code with zkprov's changes, so their record is independent evidence.
"""
