"""The defaults in zoo.cfg that depend on a server's role."""

OF_VOTERS = {"observer.election.DelayMs": "0"}
"""Settings of voters that `zkprov_settings` can replace.

Since 3.6, an observer that leaves its leader waits up to 200 ms, so that many observers do not return at once.

A voter is an observer for a moment before its promotion, and when it hands over leadership. Its vote would be missing for that time
(`QuorumPeer.run`, case OBSERVING; a promotion with 3.9.5 takes 0.03 s, and up to 0.23 s with the delay).
"""
