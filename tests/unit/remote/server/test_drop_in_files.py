"""The files that let an operator's unit start the release in `current`."""

import os
import subprocess

import pytest

from zkprov.remote.files import start_paths
from zkprov.remote.problem import Problem
from zkprov.remote.server import drop_in_setup as start_setup
from zkprov.remote.server import server_files
from zkprov.remote.server.drop_in_files import drop_in, link_script, shell_file
from zkprov.remote.server.drop_in_setup import check_install_dir, command_with_file, describe_start
from zkprov.remote.start.mounted_jars import linked_jars

pytestmark = pytest.mark.programs

NEW = ("zookeeper-3.9.5.jar", "netty-common-4.1.130.Final.jar", "slf4j-api-2.0.13.jar", "logback-classic-1.3.15.jar")
OLD = ("zookeeper-3.8.4.jar", "netty-common-4.1.105.Final.jar", "netty-all-4.1.29.Final.jar")
LOG4J = ("slf4j-api-1.7.36.jar", "slf4j-reload4j-1.7.36.jar", "reload4j-1.2.19.jar")


@pytest.fixture
def start(tmp_path, monkeypatch):
    for name in ("UNIT_FOLDER", "START_FOLDERS", "LINK_FOLDERS"):
        monkeypatch.setattr(start_paths, name, str(tmp_path / name))
    fill(tmp_path / "releases/new/lib", NEW)
    (tmp_path / "releases/current").symlink_to("new")
    return {
        "unit": "zookeeper",
        "install_dir": f"{tmp_path}/releases",
        "folder": f"{tmp_path}/old",
        "files": [],
        "fixed": f"{tmp_path}/old",
        "rest": "",
        "logging": [],
        "own_folder": "",
        "shell_files": [],
        "command": "",
        "sandboxed": False,
    }


def fill(folder, names):
    folder.mkdir(parents=True, exist_ok=True)
    for name in names:
        (folder / name).touch()


def links(tmp_path, start, folder="jars"):
    """Runs the script, and returns the names of the files that the links lead to. A trial must get the same jars."""
    script = link_script(start, start_paths.start_folder("zookeeper"), start_paths.links_folder("zookeeper"))
    subprocess.run(["sh"], input=script, text=True, check=True)
    names = {link.readlink().name for link in (tmp_path / "LINK_FOLDERS/zookeeper" / folder).iterdir()}
    of_trial = linked_jars(start["install_dir"] + "/current/lib", start["folder"])
    assert sorted(map(os.path.basename, of_trial)) == sorted(name for name in names if name.endswith(".jar"))
    return names


def test_the_release_replaces_its_own_jars_and_keeps_the_others(tmp_path, start):
    own = ("our login-1.0.jar", "zookeeper-plugin-2.jar", "exporter.yml")
    fill(tmp_path / "old", (*OLD, *own, "slf4j-api-1.7.30.jar", "logback-classic-1.2.13.jar"))
    assert links(tmp_path, start) == {*NEW, *own}


def test_another_logging_library_stays(tmp_path, start):
    fill(tmp_path / "old", (*OLD, *LOG4J))
    assert links(tmp_path, start) == {*NEW[:2], *LOG4J}


def test_each_start_follows_current_and_the_former_folder(tmp_path, start):
    fill(tmp_path / "old", (*OLD, "removed.jar"))
    links(tmp_path, start)
    (tmp_path / "old/removed.jar").rename(tmp_path / "old/added.jar")
    fill(tmp_path / "releases/next/lib", ["zookeeper-3.9.6.jar", NEW[1]])
    (tmp_path / "releases/current").unlink()
    (tmp_path / "releases/current").symlink_to("next")
    assert links(tmp_path, start) == {"zookeeper-3.9.6.jar", NEW[1], "added.jar"}


def test_links_do_not_lead_into_the_folder_that_they_hide(tmp_path, start):
    """The operator has unpacked the release where zkprov would install it."""
    assert links(tmp_path, start | {"folder": f"{tmp_path}/releases/new/lib"}) == set(NEW)
    targets = {link.readlink().parent for link in (tmp_path / "LINK_FOLDERS/zookeeper/jars").iterdir()}
    assert targets == {tmp_path / "START_FOLDERS/zookeeper/former"}


def test_a_folder_of_the_servers_user_gives_only_jars(tmp_path, start):
    fill(tmp_path / "old", (*OLD, "sudoers", "libc.so.6"))
    assert links(tmp_path, start | {"rest": "/lib"}) == set(NEW[:2])


def test_a_single_jar_gets_numbered_links(tmp_path, start):
    start |= {"folder": "", "files": ["/usr/share/java/zookeeper.jar"]}
    assert links(tmp_path, start, "numbered") == set(NEW[:2])
    (tmp_path / "releases/new/lib" / NEW[1]).unlink()
    assert links(tmp_path, start, "numbered") == {NEW[0]}


def test_the_drop_in_sets_no_command_user_or_variable(start):
    keys = {line.partition("=")[0] for line in drop_in(start).splitlines() if "=" in line}
    assert keys == {"Requires", "After", "BindPaths", "BindReadOnlyPaths"}


def test_a_shell_file_is_read_before_the_moved_file_is_named(tmp_path):
    (tmp_path / "former").write_text("JAVA_OPTS=-Xmx1g\nZOOCFG=/etc/zoo.cfg\n")
    (tmp_path / "seen").write_text(shell_file("/opt/bin/zkEnv.sh", f"{tmp_path}/former", "/data.config", ""))
    script = f'. {tmp_path}/seen; echo "$JAVA_OPTS $ZOOCFG $*"'
    said = subprocess.check_output(["sh", "-ec", script, "bin/zkServer.sh", "start", "zoo.cfg"], text=True)
    assert said == "-Xmx1g /data.config/zoo.cfg start\n"


def test_only_the_path_of_zoo_cfg_changes_in_a_command():
    command = "/bin/sh -c 'run $OPTS /etc/zk/zoo.cfg.env /x/etc/zk/zoo.cfg \"/etc/zk/../zk/zoo.cfg\"'"
    expected = "/bin/sh -c 'run $OPTS /etc/zk/zoo.cfg.env /x/etc/zk/zoo.cfg \"/moved\"'"
    assert command_with_file(command, "/etc/zk/zoo.cfg", "/moved") == expected


def test_a_variable_of_systemd_is_replaced_too():
    """systemd reads an EnvironmentFile outside the unit's mounts. A shell expands the quoted variable."""
    assert command_with_file("java $MAIN $ZOOCFG", "/etc/zoo.cfg", "/moved") == "java $MAIN /moved"
    assert command_with_file("java ${ZOOCFG}", "/etc/zoo.cfg", "/moved") == "java /moved"
    assert "/moved" not in command_with_file("""sh -c '. env; java "$ZOOCFG"'""", "/etc/zoo.cfg", "/moved")


@pytest.mark.parametrize("below", ["", "/releases"])
def test_releases_are_not_installed_behind_a_link_to_a_release(tmp_path, below):
    fill(tmp_path / "old/lib", OLD)
    (tmp_path / "zookeeper").symlink_to("old")
    check_install_dir(f"{tmp_path}/old{below}")
    with pytest.raises(Problem, match="is a link to another release"):
        check_install_dir(f"{tmp_path}/zookeeper{below}")


@pytest.mark.parametrize(
    ("systemd", "name", "problem"),
    [
        (237, "lib", "systemd 237"),
        (252, "a\nExecStartPre=+x", "unusual characters"),
        (252, "a:b", "unusual characters"),
    ],
)
def test_a_start_that_a_drop_in_cannot_express_is_refused(tmp_path, monkeypatch, systemd, name, problem):
    monkeypatch.setattr(start_setup, "systemctl", lambda *_: f"systemd {systemd}")
    fill(tmp_path / name, OLD)
    places = {"folder": str(tmp_path / name), "files": []}
    with pytest.raises(Problem, match=problem):
        describe_start({"unit": "zookeeper", "install_dir": "/opt/releases"}, places, "")


def test_a_later_server_on_the_host_is_started_as_any_other(tmp_path, start):
    """An adopted member was removed, and the host gets a new server."""
    fill(tmp_path / "UNIT_FOLDER/zookeeper.service.d", ["zkprov-release.conf"])
    fill(tmp_path / "UNIT_FOLDER", ["zkprov-jars-zookeeper.service"])
    fill(tmp_path / "START_FOLDERS/zookeeper", ["link-jars.sh"])
    fill(tmp_path / "control", ["layout"])
    assert server_files.forget_layout(f"{tmp_path}/control", "zookeeper")
    assert not [*(tmp_path / "UNIT_FOLDER").iterdir(), *(tmp_path / "control").iterdir(), *tmp_path.glob("START*")]
    assert not server_files.forget_layout(f"{tmp_path}/control", "zookeeper")
