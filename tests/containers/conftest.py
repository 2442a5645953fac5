"""Each test has machines and an ensemble of its own."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.containers.layouts import FOLDERS, Compose, Layout, PodmanUnit
from tests.containers.machines import PACKAGES, ContainerMachines
from tests.containers.site import NEW, OLD, Site
from tests.hosts.base import Missing, base
from tests.hosts.conftest import ending_connections
from tests.images import build
from zkprov.model.errors import NotHealthyError

MakeSite = Callable[..., Site]


@pytest.fixture(scope="session")
def can_have_containers() -> None:
    """The base of the machines and the images are there. Elsewhere than in CI, a test without them is skipped."""
    try:
        base(*PACKAGES)
        for release in (OLD, NEW):
            build.zookeeper(release)
    except (Missing, NotHealthyError) as problem:
        if os.environ.get("CI"):
            raise
        pytest.skip(str(problem))


@pytest.fixture(params=[Compose, PodmanUnit], ids=["compose", "podman"])
def layout(request: pytest.FixtureRequest) -> type[Layout]:
    return request.param


@pytest.fixture
def make_site(can_have_containers: None, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[MakeSite]:
    """`make_site(layouts, release=NEW, folders=FOLDERS, start=True) -> Site`: one machine for each layout; three are members."""

    def make(
        layouts: Sequence[type[Layout]], *, release: str = NEW, folders: Sequence[str] = FOLDERS, start: bool = True
    ) -> Site:
        machines = ending.enter_context(ContainerMachines(tmp_path / "machines", len(layouts)))
        site = Site(machines, [kind(m, folders) for kind, m in zip(layouts, machines, strict=True)], tmp_path)
        site.set_up(release)
        site.write_inventory()
        if start:
            site.start()
        return site

    with ending_connections(monkeypatch), ExitStack() as ending:
        yield make
