"""The families of ZooKeeper images that zkprov knows, and where each keeps its files."""

from __future__ import annotations

import re
from typing import NamedTuple

from zkprov.model.container.spec import ContainerSpec


class Family(NamedTuple):
    """What the images of one maker share.

    `entry_point`, `arguments`: what such an image starts by default
    `environment`: the variables that it has by default, as far as they decide on zoo.cfg
    `members_variable`: the variable that has the members
    """

    entry_point: tuple[str, ...]
    arguments: tuple[str, ...]
    environment: dict[str, str]
    members_variable: str
    zoo_cfg: str
    data_dir: str
    data_log_dir: str


OFFICIAL = Family(
    entry_point=("/docker-entrypoint.sh",),
    arguments=("zkServer.sh", "start-foreground"),
    environment={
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
    },
    members_variable="ZOO_SERVERS",
    zoo_cfg="/conf/zoo.cfg",
    data_dir="/data",
    data_log_dir="/datalog",
)
BITNAMI = Family(
    entry_point=("/opt/bitnami/scripts/zookeeper/entrypoint.sh",),
    arguments=("/opt/bitnami/scripts/zookeeper/run.sh",),
    environment={},
    members_variable="ZOO_SERVERS",
    zoo_cfg="/opt/bitnami/zookeeper/conf/zoo.cfg",
    data_dir="/bitnami/zookeeper/data",
    data_log_dir="/bitnami/zookeeper/data",
)
CONFLUENT = Family(
    entry_point=(),
    arguments=("/etc/confluent/docker/run",),
    environment={},
    members_variable="ZOOKEEPER_SERVERS",
    zoo_cfg="/etc/kafka/zookeeper.properties",
    data_dir="/var/lib/zookeeper/data",
    data_log_dir="/var/lib/zookeeper/log",
)


def repository_of(image: str) -> str:
    """The name of an image without its tag and its digest."""
    return re.sub(r":[^/]*\Z", "", image.partition("@")[0])


def family_of(spec: ContainerSpec) -> Family | None:
    """By the name of the image or, for a copy under another name, by its variables. None if it is of no known family."""
    repository = repository_of(spec.image)
    names = {*spec.environment, *spec.unknown_variables}
    if "bitnami" in repository or names & {"BITNAMI_APP_NAME", "BITNAMI_DEBUG", "ALLOW_ANONYMOUS_LOGIN"}:
        return BITNAMI
    if repository.endswith("cp-zookeeper") or names & {"ZOOKEEPER_SERVERS", "ZOOKEEPER_SERVER_ID"}:
        return CONFLUENT
    if repository.rpartition("/")[2] == "zookeeper" or names & {"ZOO_SERVERS", "ZOO_MY_ID", "ZOO_CONF_DIR"}:
        return OFFICIAL
    return None


def is_keeper(spec: ContainerSpec) -> bool:
    """Whether the container runs ClickHouse Keeper."""
    words = (repository_of(spec.image), *spec.entry_point[:1], *spec.arguments[:1])
    return any(re.search(r"clickhouse[-/]?(keeper|server)", word) for word in words)
