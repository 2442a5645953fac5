"""Installs what tests with Kerberos need: MIT's programs, a full Java, and the extra `kerberos`."""

from __future__ import annotations

import importlib
import importlib.util
import os
import sys
from pathlib import Path

import pytest

from tests.support import debian
from zkprov.lab.home import locked
from zkprov.system.user_folders import cache_home

TOOLS = {
    "/usr/sbin/krb5kdc": "krb5-kdc",
    "/usr/sbin/kadmin.local": "krb5-admin-server",
    "kinit": "krb5-user",
    "java": "default-jre-headless",
}
BUILD_TOOLS = {"gcc": "gcc", "krb5-config": "libkrb5-dev", "/usr/bin/python3-config": "python3-dev"}
LOCK = Path(__file__).parents[2] / "requirements/kerberos.lock"
WHAT = "the tests with Kerberos"


def install_or_skip() -> None:
    try:
        debian.install(TOOLS, WHAT)
        _install_extra()
    except debian.Missing as problem:
        pytest.skip(str(problem))


def _install_extra() -> None:
    with locked(cache_home() / "kerberos"):
        importlib.invalidate_caches()
        if importlib.util.find_spec("gssapi"):
            return
        debian.install(BUILD_TOOLS, WHAT)
        uv = str(Path(sys.executable).with_name("uv"))
        command = [uv, "pip", "install", "-q", "--python", sys.executable, "--require-hashes", "-r", str(LOCK)]
        debian.run(command, {**os.environ, "UV_SYSTEM_CERTS": "1"})
        importlib.invalidate_caches()
