"""Opens the lab that a command asks for, or creates it."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from zkprov.lab.busy.sizes import Data
from zkprov.lab.home import folder_of
from zkprov.lab.lab import Lab
from zkprov.lab.provision import newest_available
from zkprov.lab.sasl import SaslUse
from zkprov.lab.spec import DEFAULT_SERVERS, DEFAULT_TICK_MS, LabSpec
from zkprov.model.errors import BadInput
from zkprov.model.security.tls_mode import TlsMode
from zkprov.model.suggestion import Suggestion, manual_step


def open_or_create(  # noqa: PLR0913 - one keyword for each option of `lab up`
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
    """The lab with that name, created if it does not exist. Raises `BadInput` if it differs from what is asked for.

    None stands for an option that was left out, which any existing lab fits.
    """
    lab = Lab(folder_of(name, home))
    state = lab.read()
    if state is None:
        spec = LabSpec(
            name=name,
            servers=DEFAULT_SERVERS if servers is None else servers,
            release=newest_available() if release is None else release,
            tick_ms=DEFAULT_TICK_MS if tick_ms is None else tick_ms,
            posture=TlsMode(posture or "plain"),
            secured=SaslUse(sasl or "none"),
            also=also,
            static=static,
            data=data,
        )
        return Lab.from_spec(spec, home=home)

    first = state.hosts[0]
    _check_same(lab, "--servers", wanted=servers, actual=state.founders)
    _check_same(lab, "--release", wanted=release, actual=state.release)
    _check_same(lab, "--tick", wanted=tick_ms, actual=int(first.settings.get("tickTime", "0")))
    _check_same(lab, "--posture", wanted=posture, actual=str(first.posture))
    _check_same(lab, "--sasl", wanted=sasl, actual=str(SaslUse.of(first)))
    if wanted_others := ", ".join(sorted(set(also) - {state.release})):
        actual_others = ", ".join(sorted(set(first.releases) - {state.release}))
        _check_same(lab, "--also", wanted=wanted_others, actual=actual_others or "no other release")
    if static and not state.static:
        _check_same(lab, "--static", wanted="a static start", actual="a dynamic start")
    return lab


def _check_same(lab: Lab, option: str, *, wanted: object, actual: object) -> None:
    if wanted is not None and wanted != actual:
        remedy = [Suggestion(lab.down_command, "removes it"), manual_step("or create another lab: --name OTHER")]
        raise BadInput(f"the lab {lab.name!r} exists with {actual}, not {wanted}", place=option, remedy=remedy)
