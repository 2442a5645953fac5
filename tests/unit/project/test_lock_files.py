"""The lock files pin every dependency of pyproject.toml with a hash."""

from __future__ import annotations

import re

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from tests.unit.project.repository import PROJECT, ROOT, locked_packages


@pytest.mark.parametrize("name", sorted(f"requirements/{path.name}" for path in (ROOT / "requirements").iterdir()))
def test_every_locked_package_has_a_hash_and_no_url(name: str) -> None:
    assert locked_packages(name)
    for package, entries in locked_packages(name).items():
        for version, entry in entries:
            assert re.search(r"--hash=sha256:[0-9a-f]{64}\b", entry), f"{package} {version} has no hash"
    assert "://" not in (ROOT / name).read_text()


def test_the_lock_file_satisfies_pyproject() -> None:
    asked = [*PROJECT["project"]["dependencies"], *PROJECT["dependency-groups"]["dev"]]
    asked += [of for extra in PROJECT["project"]["optional-dependencies"].values() for of in extra]
    versions = locked_packages("requirements/main.lock") | locked_packages("requirements/kerberos.lock")
    for requirement in map(Requirement, asked):
        of = versions.get(canonicalize_name(requirement.name))
        assert of, f"{requirement.name} is not locked: make lock"
        for version, _ in of:
            assert requirement.specifier.contains(version), f"{requirement}, but {version} is locked: make lock"
