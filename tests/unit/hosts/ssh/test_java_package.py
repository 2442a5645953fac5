"""The package with Java that the playbooks install by default."""

from __future__ import annotations

from pathlib import Path

import jinja2
import pytest
import yaml

from zkprov.model.release.release import TABLE
from zkprov.remote.software.requirements import missing_java

DEFAULTS = Path(__file__).parents[4] / "playbooks/roles/zkprov/defaults/main.yml"


@pytest.mark.parametrize(
    ("family", "distribution", "release", "least_java", "package"),
    [
        ("Debian", "Debian", "11", 17, "openjdk-17-jre-headless"),
        ("Debian", "Debian", "12", 17, "default-jre-headless"),
        ("Debian", "Debian", "13", 17, "default-jre-headless"),
        ("Debian", "Ubuntu", "22", 11, "default-jre-headless"),
        ("Debian", "Ubuntu", "22", 17, "openjdk-17-jre-headless"),
        ("Debian", "Ubuntu", "24", 17, "default-jre-headless"),
        ("RedHat", "Rocky", "9", 17, "java-17-openjdk-headless"),
        ("RedHat", "RedHat", "10", 17, "java-21-openjdk-headless"),
        ("RedHat", "Amazon", "2023", 17, "java-17-amazon-corretto-headless"),
        ("Suse", "SLES", "15", 11, ""),
    ],
)
def test_each_system_gets_a_package_that_it_has(
    family: str, distribution: str, release: str, least_java: int, package: str
) -> None:
    template = jinja2.Template(yaml.safe_load(DEFAULTS.read_text())["zkprov_java_package"])
    facts = {"os_family": family, "distribution": distribution, "distribution_major_version": release}
    assert template.render(ansible_facts=facts, zkprov_least_java=least_java) == package


def test_no_known_release_needs_a_newer_java_than_these_packages_have() -> None:
    assert max(line.java for line in TABLE.lines) <= 17


@pytest.mark.parametrize(("manager", "is_refused"), [("zypper", True), ("apt-get", False), ("dnf", False)])
def test_the_preflight_refuses_a_host_on_which_java_cannot_be_installed(
    manager: str, is_refused: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / manager).touch(mode=0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    problems = missing_java({"java": "java", "least_java": 17, "java_comes": True}, {"path": ""})
    refusal = (
        "no executable java, and zkprov installs Java only with apt-get, dnf, yum",
        "install Java 17 or later, or name it with zkprov_java",
    )
    assert problems == [refusal] * is_refused
