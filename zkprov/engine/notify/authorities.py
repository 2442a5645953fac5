"""Finds the CA certificates with which receivers are verified."""

from __future__ import annotations

import contextlib
import ssl
from collections.abc import Mapping
from pathlib import Path

VARIABLES = ("REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE", "SSL_CERT_FILE", "SSL_CERT_DIR")


def trusted_authorities(environment: Mapping[str, str]) -> Path:
    """A file or a folder: the first that `VARIABLES` name, else that of this machine, else that of requests.

    requests alone would ignore the machine's certificates, which may include those of a company.
    """
    for name in VARIABLES:
        if environment.get(name):
            return Path(environment[name])
    machine = ssl.get_default_verify_paths()
    if machine.cafile:
        return Path(machine.cafile)
    with contextlib.suppress(OSError):
        if machine.capath and any(Path(machine.capath).iterdir()):
            return Path(machine.capath)
    from requests.utils import DEFAULT_CA_BUNDLE_PATH

    return Path(DEFAULT_CA_BUNDLE_PATH)
