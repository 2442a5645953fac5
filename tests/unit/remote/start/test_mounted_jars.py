"""The logging library of a trial on a host with single jars, such as Debian's. `test_drop_in_files.py` covers folders."""

import pytest

from zkprov.remote.server.drop_in_files import jar_that_names
from zkprov.remote.software import jar_places
from zkprov.remote.software.unit_command import JavaStart
from zkprov.remote.start.mounted_jars import classpath_with_release


@pytest.fixture
def own(tmp_path, monkeypatch):
    monkeypatch.setattr(jar_places, "can_be_redirected", lambda _: False)
    (tmp_path / "lib").mkdir()
    for name in ("zookeeper-3.9.5.jar", "slf4j-api-2.0.13.jar"):
        (tmp_path / "lib" / name).touch()
    (tmp_path / "zookeeper.jar").write_bytes(jar_that_names(["/java/metrics-core.jar", "/java/slf4j-api.jar"]))
    return JavaStart(classpath=["/conf", f"{tmp_path}/zookeeper.jar"], complete=True)


def test_an_adoption_keeps_only_the_logging_library_of_the_manifest(tmp_path, own):
    classpath = classpath_with_release(own, f"{tmp_path}/lib", "")
    assert classpath == ["/conf", "/java/slf4j-api.jar", f"{tmp_path}/lib/zookeeper-3.9.5.jar"]


def test_after_the_adoption_the_mounted_manifest_counts(tmp_path, own):
    (tmp_path / "current.jar").write_bytes(jar_that_names(["/then/slf4j-api.jar", "/run/numbered/1.jar"]))
    classpath = classpath_with_release(own, f"{tmp_path}/lib", f"{tmp_path}/current.jar")
    assert classpath == ["/conf", "/then/slf4j-api.jar", f"{tmp_path}/lib/zookeeper-3.9.5.jar"]


def test_a_classpath_with_unknown_entries_also_gets_the_logging_library_of_the_release(tmp_path, own):
    own.complete = False
    classpath = classpath_with_release(own, f"{tmp_path}/lib", "")
    assert classpath[-1] == f"{tmp_path}/lib/*"
    assert f"{tmp_path}/zookeeper.jar" not in classpath
