"""What the programs of the known images write before ZooKeeper starts, and on which zoo.cfg they start it.

Source: the scripts of the official image, of Bitnami's and of Confluent's, and `zkServer.sh`.
"""

from __future__ import annotations

import posixpath
from collections.abc import Mapping

from zkprov.containers.images import BITNAMI, CONFLUENT, OFFICIAL, Family, has_official_name
from zkprov.containers.script.files import MY_ID
from zkprov.containers.script.shell import Shell
from zkprov.containers.script.unknown import NotUnderstood, is_unknown, known, unknown

_SERVER_CLASS = "org.apache.zookeeper.server.quorum.QuorumPeerMain"

_OFFICIAL_SETTINGS = {
    "ZOO_DATA_DIR": "dataDir",
    "ZOO_DATA_LOG_DIR": "dataLogDir",
    "ZOO_TICK_TIME": "tickTime",
    "ZOO_INIT_LIMIT": "initLimit",
    "ZOO_SYNC_LIMIT": "syncLimit",
    "ZOO_AUTOPURGE_SNAPRETAINCOUNT": "autopurge.snapRetainCount",
    "ZOO_AUTOPURGE_PURGEINTERVAL": "autopurge.purgeInterval",
    "ZOO_MAX_CLIENT_CNXNS": "maxClientCnxns",
    "ZOO_STANDALONE_ENABLED": "standaloneEnabled",
    "ZOO_ADMINSERVER_ENABLED": "admin.enableServer",
    "ZOO_4LW_COMMANDS_WHITELIST": "4lw.commands.whitelist",
}
_BITNAMI_DEFAULTS = {"tickTime": "2000", "initLimit": "10", "syncLimit": "5", "clientPort": "2181"}
_BITNAMI_SETTINGS = {
    "ZOO_DATA_LOG_DIR": "dataLogDir",
    "ZOO_PORT_NUMBER": "clientPort",
    "ZOO_TICK_TIME": "tickTime",
    "ZOO_INIT_LIMIT": "initLimit",
    "ZOO_SYNC_LIMIT": "syncLimit",
    "ZOO_PRE_ALLOC_SIZE": "preAllocSize",
    "ZOO_SNAPCOUNT": "snapCount",
    "ZOO_MAX_CLIENT_CNXNS": "maxClientCnxns",
    "ZOO_AUTOPURGE_INTERVAL": "autopurge.purgeInterval",
    "ZOO_AUTOPURGE_RETAIN_COUNT": "autopurge.snapRetainCount",
    "ZOO_4LW_COMMANDS_WHITELIST": "4lw.commands.whitelist",
    "ZOO_MAX_SESSION_TIMEOUT": "maxSessionTimeout",
    "ZOO_ADMIN_SERVER_PORT_NUMBER": "admin.serverPort",
}
_BITNAMI_SWITCHES = {
    "ZOO_RECONFIG_ENABLED": ("reconfigEnabled",),
    "ZOO_LISTEN_ALLIPS_ENABLED": ("quorumListenOnAllIPs",),
    "ZOO_TLS_QUORUM_ENABLE": ("sslQuorum",),
    "ZOO_ENABLE_QUORUM_AUTH": (
        "quorum.auth.enableSasl",
        "quorum.auth.learnerRequireSasl",
        "quorum.auth.serverRequireSasl",
    ),
}
_CONFLUENT_SETTINGS = {
    "ZOOKEEPER_CLIENT_PORT": "clientPort",
    "ZOOKEEPER_SECURE_CLIENT_PORT": "secureClientPort",
    "ZOOKEEPER_TICK_TIME": "tickTime",
    "ZOOKEEPER_INIT_LIMIT": "initLimit",
    "ZOOKEEPER_SYNC_LIMIT": "syncLimit",
    "ZOOKEEPER_MAX_CLIENT_CNXNS": "maxClientCnxns",
    "ZOOKEEPER_AUTOPURGE_SNAP_RETAIN_COUNT": "autopurge.snapRetainCount",
    "ZOOKEEPER_AUTOPURGE_PURGE_INTERVAL": "autopurge.purgeInterval",
    "ZOOKEEPER_QUORUM_LISTEN_ON_ALL_IPS": "quorumListenOnAllIPs",
    "ZOOKEEPER_SSL_QUORUM": "sslQuorum",
    "ZOOKEEPER_ADMIN_ENABLE_SERVER": "admin.enableServer",
    "ZOOKEEPER_ADMIN_SERVER_PORT": "admin.serverPort",
}
SETTING_VARIABLES = _OFFICIAL_SETTINGS | _BITNAMI_SETTINGS | _CONFLUENT_SETTINGS
"""A variable of a known image → its setting."""


class Started(Exception):
    """ZooKeeper starts on `zoo_cfg`. What the script does after that is not followed."""

    def __init__(self, zoo_cfg: str) -> None:
        self.zoo_cfg = zoo_cfg


def run_image_program(family: Family | None, shell: Shell, command: list[str]) -> list[str] | None:
    """See `ImageProgram`. Raises `Started` and `NotUnderstood`."""
    program, *arguments = command
    name = posixpath.basename(program)
    if name == "zkServer.sh":
        raise Started(_zoo_cfg_of_zk_server(family, shell, arguments))
    if name.removesuffix(".sh") == "zookeeper-server-start" and arguments:
        raise Started(known(shell.path(arguments[-1])))
    if name == "java" and arguments[-2:-1] == [_SERVER_CLASS]:
        raise Started(known(shell.path(arguments[-1])))

    if family is OFFICIAL and name == "docker-entrypoint.sh":
        _prepare_official(shell)
        return arguments
    if family is BITNAMI and name == "entrypoint.sh":
        if any(argument.endswith("/run.sh") for argument in arguments):
            _prepare_bitnami(shell)
        return arguments
    if family is BITNAMI and name == "run.sh":
        raise Started(BITNAMI.zoo_cfg)
    if family is CONFLUENT and program == CONFLUENT.arguments[0]:
        _prepare_confluent(shell)
        raise Started(CONFLUENT.zoo_cfg)
    return None


def _zoo_cfg_of_zk_server(family: Family | None, shell: Shell, arguments: list[str]) -> str:
    """For `zkServer.sh [--config FOLDER] start-foreground [FILE]`."""
    folder = shell.value("ZOOCFGDIR")
    if not folder:
        folder = posixpath.dirname(BITNAMI.zoo_cfg) if family is BITNAMI else unknown("the folder of zkServer.sh")
    if arguments[:1] == ["--config"] and len(arguments) > 1:
        _, folder, *arguments = arguments
    if arguments[:1] not in (["start"], ["start-foreground"]):
        raise NotUnderstood("it runs zkServer.sh for something other than a start")

    file = arguments[1] if len(arguments) > 1 else shell.value("ZOOCFG") or "zoo.cfg"
    return known(shell.path(file if "/" in file else f"{folder}/{file}"))


def _settings(shell: Shell, names: Mapping[str, str]) -> dict[str, str]:
    """`names`: variable → setting."""
    return {setting: value for variable, setting in names.items() if (value := shell.value(variable))}


def _lines(settings: Mapping[str, str]) -> str:
    return "".join(f"{key}={value}\n" for key, value in settings.items())


def _is_missing(shell: Shell, path: str) -> bool:
    return not shell.attempt.decide(shell.files.exists(path))


def _require_unchanged(shell: Shell, folder: str) -> None:
    """Raises `NotUnderstood` if a mount or the start script replaces one of the image's scripts or templates."""
    paths = {*shell.files.written, *(mount.target for mount in shell.attempt.spec.mounts)}
    if any(path.startswith(f"{folder}/") for path in paths):
        raise NotUnderstood(f"it replaces files of the image in {folder}")


def _prepare_official(shell: Shell) -> None:
    """It writes zoo.cfg and myid only if they are missing."""
    zoo_cfg = known(shell.path(f"{shell.value('ZOO_CONF_DIR')}/zoo.cfg"))
    if _is_missing(shell, zoo_cfg):
        further = (shell.value("ZOO_CFG_EXTRA") or "").split()
        lines = [*_official_servers(shell), *further]
        shell.files.write(zoo_cfg, _lines(_settings(shell, _OFFICIAL_SETTINGS)) + "\n".join(lines) + "\n")

    my_id = known(shell.path(f"{shell.value('ZOO_DATA_DIR')}/{MY_ID}"))
    if _is_missing(shell, my_id):
        shell.files.write(my_id, shell.value("ZOO_MY_ID") or "1")


def _official_servers(shell: Shell) -> list[str]:
    servers = known(shell.value("ZOO_SERVERS") or "").split()
    if not all("=" in server for server in servers):
        raise NotUnderstood("ZOO_SERVERS does not have the form server.ID=HOST:PORT:PORT")
    if servers:
        return servers

    # Other images are named zookeeper too, and get their members in other ways.
    spec = shell.attempt.spec
    if not has_official_name(spec) and not {"ZOO_CONF_DIR", "ZOO_SERVERS", "ZOO_MY_ID"} & spec.environment.keys():
        raise NotUnderstood("it has neither ZOO_SERVERS nor a mounted zoo.cfg")
    return ["server.1=localhost:2888:3888;2181"]


def _prepare_bitnami(shell: Shell) -> None:
    """It writes zoo.cfg only if it is missing, and myid only into an empty folder."""
    _require_unchanged(shell, "/opt/bitnami/scripts")
    # The file that NAME_FILE names replaces the value of NAME.
    for variable in ("ZOO_SERVER_ID", *_BITNAMI_SETTINGS, *_BITNAMI_SWITCHES):
        if shell.variables.get(f"{variable}_FILE"):
            shell.variables[variable] = unknown(f"the file of {variable}_FILE")

    if _is_missing(shell, BITNAMI.zoo_cfg):
        settings = {"dataDir": BITNAMI.data_dir} | _BITNAMI_DEFAULTS | _settings(shell, _BITNAMI_SETTINGS)
        settings |= _bitnami_servers(shell, settings["clientPort"])
        for variable, keys in _BITNAMI_SWITCHES.items():
            value = (shell.value(variable) or "").lower()
            if is_unknown(value) or value in ("1", "yes", "true"):
                settings |= dict.fromkeys(keys, value if is_unknown(value) else "true")
        for variable, value in shell.variables.items():
            if variable.startswith("ZOO_CFG_"):
                settings[variable.removeprefix("ZOO_CFG_").replace("_", ".")] = value
        shell.files.write(BITNAMI.zoo_cfg, _lines(settings))

    my_id = f"{BITNAMI.data_dir}/{MY_ID}"
    if _is_missing(shell, my_id):
        shell.files.write(my_id, shell.value("ZOO_SERVER_ID") or "1")


def _bitnami_servers(shell: Shell, client_port: str) -> dict[str, str]:
    """Ids are by position, unless the entries end with `::ID`. A list of one server means standalone."""
    if known(shell.value("ZOO_SERVERS_FILE") or ""):
        raise NotUnderstood("it reads its members from ZOO_SERVERS_FILE")
    text = known(shell.value("ZOO_SERVERS") or "")
    entries = text.partition("\n")[0].replace(",", " ").replace(";", " ").split()
    if len(entries) < 2:
        return {}

    servers = {}
    for position, entry in enumerate(entries, 1):
        address, _, server_id = entry.partition("::") if "::" in text else (entry, "", str(position))
        servers[f"server.{server_id}"] = f"{address};{client_port}"
    return servers


def _prepare_confluent(shell: Shell) -> None:
    """It writes its configuration and myid at every start. Ids are by position."""
    _require_unchanged(shell, "/etc/confluent/docker")
    settings = {"dataDir": CONFLUENT.data_dir, "dataLogDir": CONFLUENT.data_log_dir}
    if shell.value("ZOOKEEPER_SERVERS"):
        settings |= {"initLimit": "10", "syncLimit": "5"}
    settings |= _settings(shell, _CONFLUENT_SETTINGS)
    for prefix, variable in (("server", "SERVERS"), ("group", "GROUPS"), ("weight", "WEIGHTS")):
        if text := known(shell.value(f"ZOOKEEPER_{variable}") or ""):
            settings |= {f"{prefix}.{position}": entry for position, entry in enumerate(text.split(";"), 1)}
    shell.files.write(CONFLUENT.zoo_cfg, _lines(settings))

    if server_id := shell.value("ZOOKEEPER_SERVER_ID"):
        shell.files.write(f"{CONFLUENT.data_dir}/{MY_ID}", server_id)
