"""Writes a new inventory, after reading it as later commands will."""

from __future__ import annotations

import os
import tempfile
from pathlib import Path

from zkprov.inventory.read import read_inventory
from zkprov.model.errors import BadInput
from zkprov.model.inventory.hosts import Inventory
from zkprov.operations.discover.plan import Draft, Wish, WrongValue, wrong_values
from zkprov.operations.discover.request import Found

BESIDE = ("group_vars", "host_vars")
"""Folders whose values replace those of an inventory beside them."""


def save_inventory(
    text: str, draft: Draft, found: Found, wish: Wish, out: Path | None, *, overwrite: bool
) -> tuple[WrongValue, ...]:
    """Write the file, readable only by its owner. Returns the values that other files replace by wrong ones.

    `out`: None to check the text only. Raises `BadInput`, and writes nothing, if it is not a valid inventory.
    """
    with tempfile.TemporaryDirectory(prefix="zkprov-") as folder:
        alone = _read(text, draft.group, Path(folder) / "hosts.yml", out)
        if out is None:
            return ()
        part = out.with_name(f".{out.stem}-{os.getpid()}.yml")
        try:
            wrong: tuple[WrongValue, ...] = ()
            if any((out.parent / name).is_dir() for name in BESIDE):
                known = _wrong(alone, found, wish)
                wrong = tuple(w for w in _wrong(_read(text, draft.group, part, out), found, wish) if w not in known)
            else:
                _write(part, text)
            if overwrite:
                part.replace(out)
            else:
                # unlike a rename, this never replaces a file that was written meanwhile
                os.link(part, out)
        except OSError as error:
            remedy = "name another file with --out, or add --overwrite"
            raise BadInput(f"cannot be written: {error.strerror}", place=str(out), remedy=remedy) from None
        finally:
            part.unlink(missing_ok=True)
    return wrong


def _write(path: Path, text: str) -> None:
    path.touch(mode=0o600)
    path.write_text(text)


def _read(text: str, group: str, path: Path, out: Path | None) -> Inventory:
    _write(path, text)
    try:
        return read_inventory(str(path), group)
    except BadInput as bad:
        what = str(bad).replace(str(path), str(out or "the inventory"))
        raise BadInput(f"these servers do not make a valid inventory: {what}", remedy=bad.remedy) from None


def _wrong(read: Inventory, found: Found, wish: Wish) -> tuple[WrongValue, ...]:
    listed = [(host, m) for m in found.members if (host := read.host(m.name)) is not None]
    return wrong_values(listed, found.live, wish.given, wish.usual)
