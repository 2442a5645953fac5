"""Which jars beneath the mount of a drop-in `check` names."""

import os

import pytest

from zkprov.checks.cluster.weak_setup import warnings_about_start
from zkprov.model.host.start_facts import StartFacts
from zkprov.remote.files import start_paths
from zkprov.remote.start import replaced_jars as module

RELEASE = ("zookeeper-3.8.6.jar", "snappy-java-1.1.10.5.jar", "slf4j-api-2.0.13.jar", "netty-common-4.1.9.Final.jar")
LONG_AGO, LATER = 1, 2**32


def replaced(tmp_path, monkeypatch, own, *, mounted_at=LONG_AGO, entry="own/*"):
    """`own`: name → content of the operator's jars besides ZooKeeper's."""
    monkeypatch.setattr(start_paths, "START_FOLDERS", str(tmp_path))
    for folder, jars in (("lib", dict.fromkeys(RELEASE, "")), ("own", own), ("zk/former", {})):
        (tmp_path / folder).mkdir(parents=True)
        for name, content in jars.items():
            (tmp_path / folder / name).write_text(content)
    if not any(name.startswith("zookeeper") for name in own):
        (tmp_path / "own" / RELEASE[0]).touch()
    os.utime(tmp_path / "zk/former", (mounted_at, mounted_at))
    return list(map(os.path.basename, module.replaced_jars("zk", [f"{tmp_path}/{entry}"], f"{tmp_path}/lib")))


@pytest.mark.parametrize(
    ("name", "content", "is_named"),
    [
        ("snappy-java-1.1.10.99.jar", "", True),
        ("netty-common-4.1.10.Final.jar", "", True),
        ("snappy-java-1.1.10.5.jar", "without a class", True),
        ("snappy-java-1.1.10.5.jar", "", False),
        ("snappy-java-1.1.9.1.jar", "older", False),
        ("our-login-2.0.jar", "is not hidden", False),
        ("slf4j-api-2.0.99.jar", "is not hidden, because the logging library stays", False),
    ],
)
def test_a_jar_is_named_if_the_server_loses_by_it(tmp_path, monkeypatch, name, content, is_named):
    assert replaced(tmp_path, monkeypatch, {name: content}) == [name] * is_named


def test_an_updated_package_is_named(tmp_path, monkeypatch):
    own = {"zookeeper-3.9.3.jar": ""}
    assert replaced(tmp_path, monkeypatch, own, entry="own/zookeeper-3.9.3.jar") == list(own)


@pytest.mark.parametrize(("installation_s", "is_named"), [(LATER, False), (-LATER, True)], ids=["vendor", "patch"])
def test_a_jar_from_before_the_mount_counts_unless_it_came_with_zookeeper(
    tmp_path, monkeypatch, installation_s, is_named
):
    monkeypatch.setattr(module, "INSTALLATION_S", installation_s)
    assert bool(replaced(tmp_path, monkeypatch, {"snappy-java-1.1.10.99.jar": ""}, mounted_at=LATER)) == is_named


def test_one_warning_names_the_first_jars():
    (warning,) = warnings_about_start("zk1", StartFacts(replaced_jars=("/a.jar", "/b.jar", "/c.jar", "/d.jar")))
    assert "/a.jar, /b.jar and 2 more" in str(warning) and "patch-a-library" in str(warning)
