"""Opens the lab that a command asks for, or creates it."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from zkprov.lab.busy.sizes import Data
from zkprov.lab.home import folder_of
from zkprov.lab.lab import DEFAULT_SERVERS, DEFAULT_TICK_MS, Lab
from zkprov.lab.provision import DEFAULT_RELEASE
from zkprov.lab.sasl import SaslUse
from zkprov.model.errors import BadInput
from zkprov.model.security.tls_mode import TlsMode


def make_or_open(
    name: str,
    *,
    servers: int | None,
    release: str | None,
    tick_ms: int | None,
    posture: str | None = None,
    sasl: str | None = None,
    also: Sequence[str] = (),
    static: bool = False,
    data: Data | None = None,
    home: Path | None = None,
) -> Lab:
    """The lab with that name, created if it does not exist. Raises `BadInput` if it differs from what is asked for."""
    lab = Lab(folder_of(name, home))
    state = lab.read()
    if state is None:
        return Lab.create(
            name,
            DEFAULT_SERVERS if servers is None else servers,
            DEFAULT_RELEASE if release is None else release,
            tick_ms=DEFAULT_TICK_MS if tick_ms is None else tick_ms,
            posture=TlsMode(posture or "plain"),
            secured=SaslUse(sasl or "none"),
            also=also,
            static=static,
            data=data,
            home=home,
        )
    others = sorted(set(state.hosts[0].releases) - {state.release})
    has: dict[str, tuple[object, object]] = {
        "--servers": (servers, state.founders),
        "--release": (release, state.release),
        "--tick": (tick_ms, int(state.hosts[0].settings.get("tickTime", "0"))),
        "--posture": (posture, str(state.hosts[0].posture)),
        "--sasl": (sasl, str(SaslUse.of(state.hosts[0]))),
        "--also": (", ".join(sorted(set(also) - {state.release})) or None, ", ".join(others) or "no other release"),
        "--static": ("a static start" if static else None, "a static start" if state.static else "a dynamic start"),
    }
    for option, (wanted, there) in has.items():
        if wanted not in (None, there):
            raise BadInput(
                f"the lab {name!r} exists with {there}, not {wanted}",
                place=option,
                remedy=f"zkprov lab down --name {name}    removes it\nor create another lab: --name OTHER",
            )
    return lab
