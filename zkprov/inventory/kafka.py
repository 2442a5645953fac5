"""Reads how Kafka's brokers and KRaft controllers are asked, from the entry of a system in `zkprov_dependents`."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from zkprov.inventory.text_values import structured, unquoted
from zkprov.inventory.validators import checked_name
from zkprov.model.inventory.kafka import BrokerAccess, ControllerAccess, Login, parse_voter
from zkprov.model.security.tls_mode import ClientFiles

ACCESS_KEYS = ("tls", "sasl", "controllers", "controller_tls", "controller_sasl")
MECHANISMS = ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512")


def broker_access(system: Mapping[str, object], preset: str, brokers: tuple[str, ...]) -> BrokerAccess | None:
    """How to ask the brokers; None if the system is not Kafka or has no `brokers`. Raises ValueError."""
    tls = _files(system, "tls")
    login = _login(system, "sasl")
    controllers = _controllers(system)
    if preset != "kafka" or not brokers:
        if tls or login:
            raise ValueError("tls and sasl need preset: kafka, and its brokers")
        if controllers:
            raise ValueError("controllers need preset: kafka, and its brokers")
        return None

    addresses = []
    ids = {}
    for entry in brokers:
        address = entry
        if with_id := parse_voter(entry):
            number, address = with_id
            ids[address] = number
        addresses.append(address)
    return BrokerAccess(tuple(addresses), tls=tls, login=login, controllers=controllers, ids=ids)


def _controllers(system: Mapping[str, object]) -> ControllerAccess | None:
    tls = _files(system, "controller_tls")
    login = _login(system, "controller_sasl")
    written = structured(system.get("controllers") or [])
    entries = written.split(",") if isinstance(written, str) else written
    if not isinstance(entries, list):
        raise ValueError(f"controllers is not a list: {written!r:.60}")
    voters = dict[int, str]()
    for entry in (str(unquoted(one)).strip() for one in entries):
        if not entry:
            continue
        voter = parse_voter(entry)
        if voter is None or not checked_name(entry):
            raise ValueError(f"controllers: write {entry!r:.60} as ID@HOST:PORT, like controller.quorum.voters")
        number, address = voter
        if number in voters:
            raise ValueError(f"controllers: the id {number} is in it twice")
        voters[number] = address
    if not voters and (tls or login):
        raise ValueError("controller_tls and controller_sasl need controllers")
    return ControllerAccess(voters, tls, login) if voters else None


def _files(system: Mapping[str, object], key: str) -> ClientFiles | None:
    tls = _texts(system, key)
    if not tls:
        return None
    _check_keys(key, tls, ("ca", "cert", "key"))
    if "ca" not in tls:
        raise ValueError(f"{key} needs ca, a file of CA certificates")
    if ("cert" in tls) != ("key" in tls):
        raise ValueError(f"{key} needs both cert and key, or neither")
    _check_paths(key, tls)
    return ClientFiles(tls["ca"], tls.get("cert", ""), tls.get("key", ""))


def _login(system: Mapping[str, object], key: str) -> Login | None:
    sasl = _texts(system, key)
    if not sasl:
        return None
    _check_keys(key, sasl, ("user", "mechanism", "password_file"))
    if missing := next((name for name in ("user", "password_file") if name not in sasl), ""):
        raise ValueError(f"{key} needs {missing}")
    _check_paths(key, {"password_file": sasl["password_file"]})
    mechanism = sasl.get("mechanism", MECHANISMS[-1]).upper()
    if mechanism not in MECHANISMS:
        raise ValueError(f"{key}: there is no mechanism {mechanism!r:.40}; there are {', '.join(MECHANISMS)}")
    return Login(sasl["user"], sasl["password_file"], mechanism)


def _texts(system: Mapping[str, object], key: str) -> dict[str, str]:
    """A dictionary of texts. No message has its values, because one of them may be a password."""
    written = structured(system.get(key) or {})
    if not isinstance(written, dict):
        raise ValueError(f"{key} is not a dictionary")
    values = {str(name): unquoted(value) for name, value in written.items()}
    not_text = (name for name, value in values.items() if not isinstance(value, str) or not checked_name(value))
    if first := next(not_text, ""):
        raise ValueError(f"{key}: {first:.40} is not a line of text")
    return {name: str(value) for name, value in values.items()}


def _check_keys(key: str, texts: Mapping[str, str], known: tuple[str, ...]) -> None:
    if unknown := next((name for name in texts if name not in known), ""):
        raise ValueError(f"{key}: unknown key {unknown!r:.40}; there are {', '.join(known)}")


def _check_paths(key: str, paths: Mapping[str, str]) -> None:
    if relative := next((name for name, path in paths.items() if not Path(path).is_absolute()), ""):
        raise ValueError(f"{key}: {relative} must be an absolute path")
