"""Two replicas of Debian's ClickHouse, with one table whose path has three levels."""

from __future__ import annotations

import http.client
import itertools
from collections.abc import Iterator, Sequence

from tests.dependents.system import MEMBERS, System
from tests.support.debian import unpack
from tests.support.pace import patient
from zkprov.model.inventory.hosts import InventoryHost

CONFIG = """<yandex>
  <logger><level>information</level><console>1</console></logger>
  <listen_host>127.0.0.1</listen_host>
  <http_port>{http_port}</http_port>
  <tcp_port>{tcp_port}</tcp_port>
  <interserver_http_host>127.0.0.1</interserver_http_host>
  <interserver_http_port>{replication_port}</interserver_http_port>
  <path>{folder}/</path>
  <mark_cache_size>10000000</mark_cache_size>
  <users_config>users.xml</users_config>
  <zookeeper>{nodes}<session_timeout_ms>{session_ms}</session_timeout_ms></zookeeper>
  <macros><shard>01</shard><replica>{name}</replica></macros>
</yandex>
"""
USERS = """<yandex>
  <profiles><default><background_pool_size>2</background_pool_size></default></profiles>
  <users><default><password/><networks><ip>127.0.0.1</ip></networks>
    <profile>default</profile><quota>default</quota></default></users>
  <quotas><default/></quotas>
</yandex>
"""
TABLE = """CREATE TABLE IF NOT EXISTS events (n UInt64)
ENGINE = ReplicatedMergeTree('/clickhouse/tables/{shard}/default/events', '{replica}') ORDER BY n"""


class ClickHouse(System):
    preset = "clickhouse"

    def prepare(self, ports: Iterator[int]) -> None:
        unpack("clickhouse-server", self.folder / "package")
        self._ports = {member: (next(ports), next(ports), next(ports)) for member in MEMBERS}
        self._numbers = itertools.count(1)

    def name_of(self, member: int) -> str:
        return f"house{member}"

    def launch(self, member: int, servers: Sequence[InventoryHost]) -> None:
        folder = self.folder / self.name_of(member)
        folder.mkdir(exist_ok=True)
        http_port, tcp_port, replication_port = self._ports[member]
        config = CONFIG.format(
            http_port=http_port,
            tcp_port=tcp_port,
            replication_port=replication_port,
            folder=folder,
            nodes="".join(f"<node><host>{s.address}</host><port>{s.client_port}</port></node>" for s in servers),
            session_ms=self.session_s * 1000,
            name=self.name_of(member),
        )
        (folder / "config.xml").write_text(config)
        (folder / "users.xml").write_text(USERS)
        program = self.folder / "package/usr/sbin/clickhouse-server"
        self.spawn(member, [str(program), f"--config-file={folder / 'config.xml'}"], cwd=folder)

    def is_up(self, member: int) -> bool:
        return self.query(member, TABLE) is not None

    def works(self) -> bool:
        for writer, reader in itertools.permutations(MEMBERS):
            number = next(self._numbers)
            if self.query(writer, f"INSERT INTO events VALUES ({number})") is None:
                return False
            if self.query(reader, "SYSTEM SYNC REPLICA default.events") is None:
                return False
            if self.query(reader, f"SELECT count() FROM events WHERE n = {number}") != "1":
                return False
        return True

    def query(self, member: int, sql: str) -> str | None:
        """The result; None if the query failed."""
        connection = http.client.HTTPConnection("127.0.0.1", self._ports[member][0], timeout=patient(5))
        try:
            connection.request("POST", "/", sql)
            answer = connection.getresponse()
            return answer.read().decode().strip() if answer.status == 200 else None
        except (OSError, http.client.HTTPException):
            return None
        finally:
            connection.close()
