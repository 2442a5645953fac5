"""Each test has machines and an ensemble of its own."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from tests.containers.layouts import FOLDERS, Compose, Layout, PodmanUnit
from tests.containers.machines import PACKAGES, ContainerMachines
from tests.containers.other_layouts import newer_programs, podman_compose
from tests.containers.site import NEW, OLD, Site
from tests.hosts.base import Missing, base
from tests.hosts.conftest import ending_connections
from tests.images import build
from zkprov.model.errors import NotHealthyError

MakeSite = Callable[..., Site]


@contextmanager
def skipped_if_missing() -> Iterator[None]:
    """In CI, the test fails instead."""
    try:
        yield
    except (Missing, NotHealthyError) as problem:
        if os.environ.get("CI"):
            raise
        pytest.skip(str(problem))


@pytest.fixture(scope="session")
def can_have_containers() -> None:
    """The base of the machines and the images are there."""
    with skipped_if_missing():
        base(*PACKAGES)
        for release in (OLD, NEW):
            build.zookeeper(release)


@pytest.fixture(scope="session")
def has_newer_programs() -> None:
    with skipped_if_missing():
        newer_programs()
        podman_compose()


@pytest.fixture(params=[Compose, PodmanUnit], ids=["compose", "podman"])
def layout(request: pytest.FixtureRequest) -> type[Layout]:
    return request.param


@pytest.fixture
def make_site(can_have_containers: None, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[MakeSite]:
    """`make_site(layouts, …) -> Site`: one machine for each layout. The first `members` are the ensemble."""

    def make(
        layouts: Sequence[type[Layout]],
        *,
        release: str = NEW,
        folders: Sequence[str] = FOLDERS,
        members: int = 3,
        start: bool = True,
    ) -> Site:
        machines = ending.enter_context(ContainerMachines(tmp_path / "machines", len(layouts)))
        site = Site(machines, [kind(m, folders) for kind, m in zip(layouts, machines, strict=True)], tmp_path, members)
        site.set_up(release)
        site.write_inventory()
        if start:
            site.start()
        return site

    with ending_connections(monkeypatch), ExitStack() as ending:
        yield make
