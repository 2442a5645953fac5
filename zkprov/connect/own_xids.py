"""The request numbers by which any zkprov recognizes the sessions of any other. They need no right, and no setting.

A client chooses the number (xid) of each request, and a server lists the last one of each connection, except those of pings
(`ServerCnxn.updateStatsForResponse`, alike in 3.5 to 3.9). A session timeout would be no mark, because servers clamp it.

Other clients count up from 1, or from the Unix time. So they pass these numbers only after 700 million requests, and then
for 257 of 2³¹ requests. Never change the numbers: other versions of zkprov look for them.
"""

from __future__ import annotations

OWN_XIDS = range(0x2A7A6B00, 0x2A7A6C01)
BATCH_XID = OWN_XIDS[-1]
"""All questions of a batch have this number, and no other request has it."""


def own_xid(count: int) -> int:
    """The number of a session's request after `count` others.

    They differ, because a server matches a commit to a request by its number, also after the session has moved.
    """
    return OWN_XIDS[count % (len(OWN_XIDS) - 1)]
