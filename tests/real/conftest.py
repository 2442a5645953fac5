"""Real ensembles for tests. Each has its own folder and is always removed; downloads are shared."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

from tests.support import kerberos
from tests.support.debian import Missing
from tests.support.server_logs import servers_logging_to
from zkprov.hosts.local.processes import end, running_servers
from zkprov.lab.lab import Lab
from zkprov.lab.provision import DEFAULT_RELEASE, provision
from zkprov.lab.sasl import SaslUse
from zkprov.model.errors import NotHealthyError

if TYPE_CHECKING:
    from tests.support.browser import Browser

MakeLab = Callable[..., Lab]


@pytest.fixture(scope="session")
def software() -> None:
    """ZooKeeper is there. Without a network a developer's run is skipped; in CI that is a failure, for a skip would hide it."""
    try:
        provision(DEFAULT_RELEASE)
    except NotHealthyError as problem:
        if os.environ.get("CI"):
            raise
        pytest.skip(f"no ZooKeeper to test with: {problem}")


@pytest.fixture(scope="module")
def window(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Browser]:
    """Without a browser, and no right to install one, a developer's run is skipped; in CI it fails."""
    from tests.support.browser import browser

    try:
        with browser(tmp_path_factory.mktemp("browser")) as found:
            yield found
    except Missing as problem:
        if os.environ.get("CI"):
            raise
        pytest.skip(str(problem))


@pytest.fixture
def lab_home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A state folder of this test's own, for this process and those that it starts; XDG_CACHE_HOME stays as it is."""
    state = tmp_path / "state"
    monkeypatch.setenv("XDG_STATE_HOME", str(state))
    for variable in ("ZKPROV_INVENTORY", "ZKPROV_ENSEMBLE"):
        monkeypatch.delenv(variable, raising=False)
    return state.resolve() / "zkprov" / "labs"


@pytest.fixture
def make_lab(software: None, lab_home: Path) -> Iterator[MakeLab]:
    """`make_lab(servers=3, **Lab.create's keywords) -> Lab` that is up (`start=False`: made only). All end with the test."""
    made = 0

    def make(servers: int = 3, *, name: str = "", start: bool = True, **keywords: Any) -> Lab:
        nonlocal made
        made += 1
        lab = Lab.create(name or f"lab{made}", servers, **keywords)
        ending.callback(lab.down)
        ending.enter_context(servers_logging_to((host.name, Path(host.log_dir)) for host in lab.hosts))
        if start:
            lab.up()
        return lab

    with ExitStack() as ending:
        yield make


@pytest.fixture(scope="module")
def make_shared_lab(software: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[MakeLab]:
    """Like `make_lab`, for a fixture that the tests of a file share. Each test must leave the lab as it found it."""

    def make(servers: int = 3, *, name: str = "shared", **keywords: Any) -> Lab:
        lab = Lab.create(name, servers, home=tmp_path_factory.mktemp(name), **keywords)
        ending.callback(lab.down)
        ending.enter_context(servers_logging_to((host.name, Path(host.log_dir)) for host in lab.hosts))
        lab.up()
        return lab

    with ExitStack() as ending:
        yield make


@pytest.fixture
def make_kerberos_lab(make_lab: MakeLab, monkeypatch: pytest.MonkeyPatch) -> MakeLab:
    """Like `make_lab`, with Kerberos for servers and clients. zkprov then logs in from the keytab of the super user."""
    kerberos.install_or_skip()

    def make(servers: int = 3, **keywords: Any) -> Lab:
        with monkeypatch.context() as patched:
            if "sessionRequireClientSASLAuth" in keywords.get("settings", {}):
                patched.setattr(Lab, "_create_first_znode", lambda *_: None)  # the lab's own client does not log in
            lab = make_lab(servers, secured=SaslUse.KERBEROS, **keywords)
        for variable, value in lab.realm.environment.items():
            monkeypatch.setenv(variable, value)
        return lab

    return make


@pytest.fixture(scope="session", autouse=True)
def nothing_is_left(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """No server of this session's folders outlives it: one that does is ended, and fails the run."""
    yield
    ours = f"{tmp_path_factory.getbasetemp().resolve()}/"
    left = [process for process in running_servers() if process.zoo_cfg.startswith(ours)]
    end(left, 0)
    assert not left, f"servers were left running: {[process.zoo_cfg for process in left]}"
