"""The files that tell one disk of a server from another, so that a wiped or replaced disk is recognized.

`DISK` is in dataDir, where it survives a wipe of `version-2` alone. So each `version-2` gets a copy
as soon as it has data, and `NOTE` in dataDir records that.

ZooKeeper ignores names in `version-2` other than `snapshot.<zxid>` and `log.<zxid>`, and keeps its
own `currentEpoch` there (`Util.getZxidFromName`, `FileSnap`, `FileTxnLog.getLogFiles`,
`FileTxnSnapLog.checkLogDir`, `PurgeTxnLog`; 3.5 to 3.9).
"""

from __future__ import annotations

DISK = ".zkprov-disk"
"""In dataDir: the mark, written at installation or when zkprov first sees the server."""
NOTE = ".zkprov-data"
"""In dataDir: the mark again, once each `version-2` has its copy.

If this file is missing or has another mark, a missing copy proves nothing.
"""
COPY = "zkprov-disk"
"""In each `version-2`: the mark. The name has no dot, so that `rm version-2/*` deletes it too."""
SHAPE = "[0-9a-f]{16}"
"""Format of a mark. Any other text in these files may be a secret, and is never copied or shown."""
