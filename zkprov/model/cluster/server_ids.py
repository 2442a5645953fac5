"""The ids that a server can have, and how they show in session ids.

The administrator's guide asks for 1 to 255, but ZooKeeper reads any Java long, and ensembles with 0 or
with larger ids exist. Their limits (3.9.5):

- −1 means "no id", and negative ids and the largest long are given to anonymous observers
  (`QuorumCnxManager`, `LearnerHandler`).
- A session id has only the lowest byte of the server's id (`SessionTrackerImpl`).
- With `extendedTypesEnabled` (TTL znodes), a server with an id above 254 cannot lead (`EphemeralType`).
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping

HIGHEST_ID = 2**63 - 2
USUAL_IDS = range(1, 256)
"""The ids that zkprov chooses from."""
HIGHEST_WITH_TTL = 254
TTL_BYTE = 0xFF
"""With `extendedTypesEnabled`, this first byte of an owner marks a TTL znode, so no session may begin with it."""
EXTENDED_TYPES = "extendedTypesEnabled"


def id_in(text: str) -> int | None:
    """The id that `text` consists of; None if it is none."""
    if not re.fullmatch(r"[0-9]{1,19}", text) or int(text) > HIGHEST_ID:
        return None
    return int(text)


def session_byte(server_id: int) -> int:
    """The first byte of the ids of the sessions that this server opens."""
    return server_id & 0xFF


def opened_by(session: int, server_ids: Iterable[int]) -> list[int]:
    """Those of the servers that can have opened the session, whose id may be signed or not."""
    first_byte = (session >> 56) & 0xFF
    return sorted(i for i in server_ids if session_byte(i) == first_byte)


def has_extended_types(settings: Mapping[str, str]) -> bool:
    """Whether these settings, from zoo.cfg and Java flags, allow TTL znodes."""
    return settings.get(EXTENDED_TYPES, "").strip().lower() == "true"
