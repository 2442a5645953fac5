"""The test images. Their folders, variables and users are those of the public images; their scripts are our own."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal

from tests.hosts.archive import LOGBACK
from tests.images import system
from tests.images.layer import File, Folder, Image, Link, Tree, cached_image
from zkprov.lab.provision import DEFAULT_RELEASE, provision

Kind = Literal["official", "bitnami", "confluent", "no-shell"]

_FILES = Path(__file__).with_name("files")
_ZOOKEEPER_USER = 1000
_BITNAMI_USER = 1001
_FAST_JVM = "-Xmx128m -Xss512k -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData"
"""Several servers start at once on two cores."""


@dataclass(frozen=True)
class _Recipe:
    """`script`: the path of the script that writes the configuration, or "" if the image has none."""

    repository: str
    tree: Tree
    script: str
    settings: Mapping[str, object]
    environment: Mapping[str, str] = field(default_factory=dict)


def zookeeper(
    release: str = DEFAULT_RELEASE,
    kind: Kind = "official",
    *,
    entry_point: Path | None = None,
    name: str = "",
    files: Mapping[str, Path] | None = None,
) -> Image:
    """A ZooKeeper image, from the cache if it was built before. Raises `Missing`, and what `provision` does.

    `entry_point`: a script that replaces ours, such as that of a public image
    `name`: by default `localhost/zookeeper:RELEASE`, `localhost/bitnami/zookeeper:RELEASE` and so on
    `files`: further executable files, by their path in the image
    """
    recipe = _RECIPES[kind](release)
    tree = dict(recipe.tree)
    if recipe.script:
        tree |= system.shell_tools()
    if entry_point:
        if not recipe.script:
            raise ValueError(f"an image of the kind {kind} cannot run a script")
        tree[recipe.script] = File(entry_point, 0o755)
    tree |= {path: File(file, 0o755) for path, file in (files or {}).items()}

    environment = {"PATH": system.PATH, "JAVA_HOME": system.JAVA_HOME, **recipe.environment}
    settings = {
        **recipe.settings,
        "Env": [f"{variable}={value}" for variable, value in environment.items()],
        "ExposedPorts": {f"{port}/tcp": {} for port in (2181, 2888, 3888)},
    }
    return cached_image(name or f"localhost/{recipe.repository}:{release}", [system.java_runtime(), tree], settings)


def with_own_program(release: str) -> Image:
    """An image with a program that writes zoo.cfg and `myid`. Raises like `zookeeper`."""
    files = {"/opt/own/bin/write-members": _FILES / "write-members.sh"}
    return zookeeper(release, name=f"localhost/own-program:{release}", files=files)


def pause() -> Image:
    """The image that holds the namespaces of a pod. Raises `Missing`."""
    # As process 1, `sleep` would ignore SIGTERM. A runtime ends this container with SIGKILL, so that does no harm.
    return cached_image(
        "localhost/pause:1", [system.programs(["sleep"])], {"Entrypoint": ["/usr/bin/sleep", "infinity"]}
    )


def _official(release: str) -> _Recipe:
    home = f"/apache-zookeeper-{release}-bin"
    script = "/docker-entrypoint.sh"
    volumes = ("/data", "/datalog", "/logs")
    tree = _distribution(release, home)
    tree |= {folder: Folder(owner=_ZOOKEEPER_USER) for folder in ("/conf", *volumes)}
    tree["/conf/logback.xml"] = File(LOGBACK, owner=_ZOOKEEPER_USER)
    tree[script] = _script("official/entry-point.sh")
    settings = {
        "Entrypoint": [script],
        "Cmd": ["zkServer.sh", "start-foreground"],
        "WorkingDir": home,
        "Volumes": {volume: {} for volume in volumes},
    }
    environment = {
        "PATH": f"{system.PATH}:{home}/bin",
        "ZOO_CONF_DIR": "/conf",
        "ZOO_DATA_DIR": "/data",
        "ZOO_DATA_LOG_DIR": "/datalog",
        "ZOO_LOG_DIR": "/logs",
        "ZOO_TICK_TIME": "2000",
        "ZOO_INIT_LIMIT": "5",
        "ZOO_SYNC_LIMIT": "2",
        "ZOO_AUTOPURGE_PURGEINTERVAL": "0",
        "ZOO_AUTOPURGE_SNAPRETAINCOUNT": "3",
        "ZOO_MAX_CLIENT_CNXNS": "60",
        "ZOO_STANDALONE_ENABLED": "true",
        "ZOO_ADMINSERVER_ENABLED": "true",
        "ZOOCFGDIR": "/conf",
    }
    return _Recipe("zookeeper", tree, script, settings, environment)


def _bitnami(release: str) -> _Recipe:
    home = "/opt/bitnami/zookeeper"
    scripts = "/opt/bitnami/scripts/zookeeper"
    tree = _distribution(release, home)
    tree |= {folder: Folder(owner=_BITNAMI_USER) for folder in (f"{home}/conf", f"{home}/logs", "/bitnami/zookeeper")}
    tree[f"{home}/conf/logback.xml"] = File(LOGBACK)
    tree[f"{scripts}/entrypoint.sh"] = _script("bitnami/entry-point.sh")
    tree[f"{scripts}/run.sh"] = _script("bitnami/run.sh")
    tree["/entrypoint.sh"] = Link(f"{scripts}/entrypoint.sh")
    tree["/run.sh"] = Link(f"{scripts}/run.sh")
    settings = {"Entrypoint": [f"{scripts}/entrypoint.sh"], "Cmd": [f"{scripts}/run.sh"], "User": str(_BITNAMI_USER)}
    environment = {"PATH": f"{home}/bin:{system.PATH}", "BITNAMI_APP_NAME": "zookeeper", "APP_VERSION": release}
    return _Recipe("bitnami/zookeeper", tree, f"{scripts}/entrypoint.sh", settings, environment)


def _confluent(release: str) -> _Recipe:
    script = "/etc/confluent/docker/run"
    volumes = ("/var/lib/zookeeper/data", "/var/lib/zookeeper/log")
    tree = _jars(release, "/usr/share/java/kafka")
    tree |= {folder: Folder(owner=_ZOOKEEPER_USER) for folder in ("/etc/kafka", *volumes)}
    tree["/etc/kafka/logback.xml"] = File(LOGBACK)
    tree[script] = _script("confluent/run.sh")
    settings = {"Cmd": [script], "User": str(_ZOOKEEPER_USER), "Volumes": {volume: {} for volume in volumes}}
    return _Recipe("confluentinc/cp-zookeeper", tree, script, settings, {"COMPONENT": "zookeeper"})


def _no_shell(release: str) -> _Recipe:
    """Java is the entry point. The container needs /conf/zoo.cfg and its `myid` from outside."""
    home = f"/apache-zookeeper-{release}-bin"
    tree = _jars(release, f"{home}/lib")
    tree[f"{home}/conf/logback.xml"] = File(LOGBACK)
    tree |= {folder: Folder(owner=_ZOOKEEPER_USER) for folder in ("/conf", "/data")}
    java = ["java", *_FAST_JVM.split(), "-cp", f"{home}/lib/*:{home}/conf"]
    settings = {
        "Entrypoint": [*java, "org.apache.zookeeper.server.quorum.QuorumPeerMain"],
        "Cmd": ["/conf/zoo.cfg"],
        "User": str(_ZOOKEEPER_USER),
    }
    return _Recipe("zookeeper-no-shell", tree, "", settings)


def _distribution(release: str, home: str) -> Tree:
    return _jars(release, f"{home}/lib") | {f"{home}/bin/zkServer.sh": _script("zkServer.sh")}


def _jars(release: str, folder: str) -> Tree:
    jars = [Path(jar) for jar in provision(release, static=True).classpath.split(":")]
    return {f"{folder}/{jar.name}": File(jar) for jar in jars}


def _script(name: str) -> File:
    return File((_FILES / name).read_text().replace("@FAST_JVM@", _FAST_JVM), 0o755)


_RECIPES: Mapping[Kind, Callable[[str], _Recipe]] = {
    "official": _official,
    "bitnami": _bitnami,
    "confluent": _confluent,
    "no-shell": _no_shell,
}
