"""Which release a new lab gets, and that an existing lab keeps its own."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from zkprov.lab import provision
from zkprov.lab.lab import Lab
from zkprov.lab.open_or_create import open_or_create
from zkprov.lab.provision import DEFAULT_RELEASE, Software, newest_available
from zkprov.model.errors import BadInput, NotHealthyError

OLDER = "3.9.5"


class Repository:
    """Takes the place of `provision`. `served`: None while there is no network."""

    def __init__(self, cache: Path) -> None:
        self.releases = cache / "zkprov" / "releases"
        self.releases.mkdir(parents=True)
        self.served: set[str] | None = {DEFAULT_RELEASE, OLDER}
        self.downloads: list[str] = []

    def provision(self, release: str) -> Software:
        manifest = self.releases / f"{release}.json"
        if not manifest.exists():
            self.downloads.append(release)
            if self.served is None:
                raise NotHealthyError(f"{release}: no network")
            if release not in self.served:
                raise BadInput(f"no {release}")
            manifest.touch()
        return Software(release, "java", f"{release}.jar")


@pytest.fixture
def repository(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Repository:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    repository = Repository(tmp_path)
    monkeypatch.setattr(provision, "provision", repository.provision)
    monkeypatch.setattr("zkprov.lab.lab.provision", repository.provision)
    return repository


def test_an_older_release_in_the_cache_does_not_hide_the_recommended_one(repository: Repository) -> None:
    repository.provision(OLDER)
    assert newest_available() == DEFAULT_RELEASE


def test_a_missing_release_is_tried_again_only_after_a_day(repository: Repository) -> None:
    repository.served = {OLDER}
    assert newest_available() == OLDER
    repository.served.add(DEFAULT_RELEASE)
    assert newest_available() == OLDER
    os.utime(repository.releases / f"{DEFAULT_RELEASE}.failed", (0, 0))
    assert newest_available() == DEFAULT_RELEASE


def test_without_network_the_cache_serves_after_one_attempt(repository: Repository) -> None:
    repository.provision(OLDER)
    repository.served = None
    assert [newest_available(), newest_available()] == [OLDER, OLDER]
    assert repository.downloads == [OLDER, DEFAULT_RELEASE]


def test_without_network_and_cache_each_start_tries_once(repository: Repository) -> None:
    repository.served = None
    for _ in range(2):
        with pytest.raises(NotHealthyError, match=DEFAULT_RELEASE):
            newest_available()
    assert repository.downloads == [DEFAULT_RELEASE] * 2


def test_an_existing_lab_keeps_its_release(repository: Repository, tmp_path: Path) -> None:
    Lab.create("old", release=OLDER, home=tmp_path / "labs")
    record = open_or_create("old", servers=None, release=None, tick_ms=None, home=tmp_path / "labs").read()
    assert record is not None and {host.release for host in record.hosts} == {OLDER}
    assert repository.downloads == [OLDER]
