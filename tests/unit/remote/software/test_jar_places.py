"""Where the jars of a release are on a classpath."""

import os
import subprocess
import sys

import pytest

from zkprov.remote.server.drop_in_files import jar_that_names
from zkprov.remote.server.drop_in_setup import classpath_of_process
from zkprov.remote.software import jar_places as module
from zkprov.remote.software.jar_places import fixed_part_of, jar_places, logging_jars_of

RELEASE = ("zookeeper-3.8.6.jar", "zookeeper-jute-3.8.6.jar", "netty-common-4.1.jar", "slf4j-api-2.0.jar")


def make(folder, names):
    folder.mkdir(parents=True, exist_ok=True)
    for name in names:
        (folder / name).touch()
    return [str(folder / name) for name in names]


@pytest.mark.parametrize("entries", [["lib/*"], [f"bin/../lib/{name}" for name in RELEASE]], ids=["wildcard", "names"])
def test_a_whole_folder_is_named_by_its_link(tmp_path, entries):
    make(tmp_path / "release/lib", (*RELEASE, "added-since-the-start.jar"))
    make(tmp_path / "release/bin", ())
    (tmp_path / "zookeeper").symlink_to("release")
    classpath = [f"{tmp_path}/zookeeper/{entry}" for entry in ("conf", "zookeeper-3.8.6.jar", *entries)]
    assert jar_places(classpath) == {"folder": f"{tmp_path}/zookeeper/lib", "files": [], "release": "3.8.6"}


def test_the_jar_of_3_4_is_above_the_folder(tmp_path):
    classpath = make(tmp_path, ["zookeeper-3.4.14.jar"]) + make(tmp_path / "lib", RELEASE[2:])
    assert jar_places(classpath) == {"folder": f"{tmp_path}/lib", "files": classpath[:1], "release": "3.4.14"}


def test_jars_that_are_picked_from_a_folder_are_single_files(tmp_path):
    make(tmp_path, [f"other-{number}.jar" for number in range(9)])
    classpath = make(tmp_path, ["zookeeper-jute.jar", "zookeeper.jar", "log4j.jar"])
    assert jar_places(classpath) == {"folder": "", "files": classpath[:2], "release": ""}


def test_a_classpath_without_zookeeper_has_no_places(tmp_path):
    assert jar_places(make(tmp_path, ["zookeeper-plugin.jar", "netty.jar"])) == {}


@pytest.mark.programs
@pytest.mark.parametrize("in_environment", [False, True])
def test_the_classpath_of_a_process_may_have_a_newline(tmp_path, in_environment):
    make(tmp_path / "lib", ())
    text = "/usr/bin/java\n/usr/build/classes:lib/*:"
    words = [b"java"] if in_environment else [b"java", b"-cp", text.encode()]
    variables = {"CLASSPATH": text if in_environment else "/unused"}
    waits = [sys.executable, "-c", "print(flush=True); input()"]
    with subprocess.Popen(waits, cwd=tmp_path, env=variables, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as child:
        child.stdout.readline()
        found = classpath_of_process(child.pid, words)
        child.communicate(b"\n")
    assert found == [f"{tmp_path}/lib/*"]


@pytest.fixture
def open_folders(monkeypatch):
    """The folders that another user may write."""
    folders = []
    monkeypatch.setattr(module, "is_private", lambda found: not any(os.path.samestat(found, f.stat()) for f in folders))
    return folders


def test_only_logging_jars_are_taken_from_a_manifest(tmp_path, open_folders):
    jar = tmp_path / "zookeeper.jar"
    others = [f"/usr/share/java/netty-{number}.jar" for number in range(9)]
    jar.write_bytes(jar_that_names([*others, "/usr/share/java/slf4j-api.jar"]))
    assert logging_jars_of(str(jar)) == ["/usr/share/java/slf4j-api.jar"]
    open_folders.append(tmp_path)
    assert logging_jars_of(str(jar)) == []


def test_root_mounts_only_what_no_other_user_can_redirect(tmp_path, open_folders):
    make(tmp_path / "release/lib", ())
    (tmp_path / "zookeeper").symlink_to("release")
    assert fixed_part_of(f"{tmp_path}/zookeeper/lib") == [f"{tmp_path}/zookeeper/lib", ""]
    open_folders.append(tmp_path / "release")
    assert fixed_part_of(f"{tmp_path}/zookeeper/lib") == [f"{tmp_path}/zookeeper", "/lib"]
    open_folders.append(tmp_path)
    assert fixed_part_of(f"{tmp_path}/zookeeper/lib") == [str(tmp_path), "/release/lib"]
