"""Machines with an ensemble in containers."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.containers.layouts import FOLDERS, Layout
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


@contextmanager
def running_site(
    folder: Path,
    layouts: Sequence[type[Layout]],
    *,
    release: str = NEW,
    folders: Sequence[str] = FOLDERS,
    members: int = 3,
    start: bool = True,
) -> Iterator[Site]:
    """One machine for each layout. The first `members` are the ensemble."""
    with ContainerMachines(folder / "machines", len(layouts)) as machines:
        site = Site(machines, [kind(m, folders) for kind, m in zip(layouts, machines, strict=True)], folder, members)
        site.set_up(release)
        site.write_inventory()
        if start:
            site.start()
        yield site


@pytest.fixture
def make_site(can_have_containers: None, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[MakeSite]:
    """`make_site(layouts, …) -> Site`, with the keywords of `running_site`. It ends with the test."""

    def make(layouts: Sequence[type[Layout]], **keywords: Any) -> Site:
        return ending.enter_context(running_site(tmp_path, layouts, **keywords))

    with ending_connections(monkeypatch), ExitStack() as ending:
        yield make
