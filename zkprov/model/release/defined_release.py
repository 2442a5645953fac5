"""The release that a file of the operator chooses for a server."""

from __future__ import annotations

import msgspec


class DefinedRelease(msgspec.Struct, frozen=True):
    """`source`: the Compose file or unit that names `image`. `release`: the one in the image; empty if the host lacks the image.

    `failed_log`: the file in which a rollback keeps the log of the container that it replaces; empty if that log remains
    """

    source: str
    image: str
    release: str = ""
    failed_log: str = ""
