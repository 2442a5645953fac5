"""The only functions that stop a server, start one, or change the configuration. `tools/guards.py` forbids other calls.

Each takes its reason as a value, asks the rule for that reason, and acts. Its `prepare` is called between the two.
A caller that must know the answer earlier, such as before it records a step or runs a hook, has `check_may_…` for that.
"""
