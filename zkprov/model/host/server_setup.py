"""How a server is set up on its host, without its secrets: what `zkprov discover` finds there."""

from __future__ import annotations

import msgspec

from zkprov.model.cluster.server import HostPort
from zkprov.model.disclosure import Withheld
from zkprov.model.host.disk_facts import ConfigOnDisk
from zkprov.model.inventory.container import Runtime


class Supervised(msgspec.Struct, frozen=True):
    """A server that supervisord runs.

    `control`: `supervisorctl` with its options
    `program`: the server's name there; empty if unknown
    `has_exit_codes`: whether `status` fails for a stopped program, as since supervisord 4
    """

    control: tuple[str, ...]
    program: str
    has_exit_codes: bool = True


class ContainerSetup(msgspec.Struct, frozen=True):
    """The container of a server. If neither Compose nor a unit starts it, `compose_files` and `unit` are empty.

    `published`: each port in the container with its port on the host; None if it uses the host's network
    `has_mounted_file`, `has_mounted_folder`: whether the host has zoo.cfg, and the folder with it
    """

    name: str
    runtime: Runtime
    image: str = ""
    published: tuple[tuple[int, int], ...] | None = None
    has_mounted_file: bool = False
    has_mounted_folder: bool = False
    compose_files: tuple[str, ...] = ()
    service: str = ""
    project: str = ""
    env_file: str = ""
    unit: str = ""

    def port_on_host(self, port: int) -> int | None:
        """None if the container does not publish the port."""
        return port if self.published is None else dict(self.published).get(port)

    def has_port_on_host(self, port: int) -> bool:
        """Whether this port of the host may lead to the container."""
        return self.published is None or port in dict(self.published).values()


class ServerSetup(msgspec.Struct, frozen=True):
    """One server. Paths are absolute; an empty text means unknown or none.

    `pid`: 0 if it is known only by its files
    `zoo_cfg`: its configuration file, whatever its name
    `same`: other paths of that file, of those that were asked for
    `settings`: that file with only its harmless values; `withheld` has the others
    `flags`: the settings on the command line, which that file overrides
    `start_config`: the configuration that the file has or names
    `problem`: why a file could not be read
    `contained`: whether it has a root folder of its own, as in a container
    `container`: that container, if a runtime lists it. Paths are then those on the host, where a mount leads there
    `java`: the program, if `java` starts another one on the host
    `ports`: where it listens; None if that cannot be seen
    `release`: by the names of its jars
    `install_dir`: the folder with the releases that zkprov has installed for its unit
    `unit`: the systemd service that runs it and nothing else, without `.service`
    `shared_unit`: what else its service runs, as a sentence, if that service ends with the server
    `started_in`: the service of another program that started it, such as sshd or cron
    `script`, `pid_file`: the `zkServer.sh` beside its jars, and the file in which it keeps the pid
    `variables`: those that the caller of that script has set; `secret_variables`: the names of further ones
    `managed`: a comment in zoo.cfg that names another program as its author
    `quorum_user`: its SASL name for other servers
    `kerberos`: whether its JAAS file has a Kerberos login; `principal`: that of the section for clients
    `login_flags`: its JVM flags about logins, with their secrets hidden
    `options`: all its JVM flags, with their secrets hidden; `suitable`: those of Java itself that suit other hosts too
    `real_log_dir`: `log_dir` without links
    `logs_info`, `logs_to_file`: whether its log has messages of the level INFO, and whether it is a file
    `super_digest`: whether a super user with a password is set
    """

    pid: int
    zoo_cfg: str
    user: str = ""
    same: tuple[str, ...] = ()
    settings: dict[str, str] = {}
    flags: dict[str, str] = {}
    start_config: ConfigOnDisk | None = None
    problem: str = ""
    contained: bool = False
    my_id: int | None = None
    data_dir: str = ""
    data_log_dir: str = ""
    log_dir: str = ""
    real_log_dir: str = ""
    java: str = ""
    classpath: str = ""
    heap: str = ""
    ports: tuple[HostPort, ...] | None = None
    unit: str = ""
    started_in: str = ""
    script: str = ""
    pid_file: str = ""
    managed: str = ""
    quorum_user: str = ""
    kerberos: bool = False
    principal: str = ""
    login_flags: tuple[str, ...] = ()
    options: tuple[str, ...] = ()
    suitable: tuple[str, ...] = ()
    logs_info: bool = False
    logs_to_file: bool = False
    super_digest: bool = False
    release: str = ""
    install_dir: str = ""
    shared_unit: str = ""
    supervised: Supervised | None = None
    variables: dict[str, str] = {}
    secret_variables: tuple[str, ...] = ()
    withheld: Withheld = msgspec.field(default_factory=Withheld)
    container: ContainerSetup | None = None

    @property
    def effective(self) -> dict[str, str]:
        """The settings that the server uses."""
        return {**self.flags, **self.settings}

    @property
    def has_unknown_start(self) -> bool:
        """Whether no process, unit or container shows what starts it, and with which Java."""
        return not (self.pid or self.unit or self.container)

    @property
    def config_dir(self) -> str:
        return self.zoo_cfg.rpartition("/")[0]


class OtherServer(msgspec.Struct, frozen=True):
    """A server that was not asked for. Its files are not read."""

    zoo_cfg: str
    ports: tuple[int, ...]

    def __str__(self) -> str:
        return f"{self.zoo_cfg} (ports {', '.join(map(str, self.ports)) or 'unknown'})"


class HostSetup(msgspec.Struct, frozen=True):
    """The servers of one host that were asked for.

    `others`: further ones that run there
    `installed`: the servers that its units, files and stopped containers describe, whether they run or not
    `application`: the program whose process has a server at the wanted ports inside, such as NiFi
    `hostname`: what the host calls itself
    `hidden`: whether it hides the processes of other users
    `problem`, `remedy`: why the host was not read, and what to do
    `no_sudo`: why zkprov could not become root there, if it then read the host without that
    `install_dir_taken`: whether the default of `zkprov_install_dir` is a release that another tool has unpacked
    `addresses`: name that was asked for → those of the host's own addresses that it means there
    """

    servers: tuple[ServerSetup, ...] = ()
    others: tuple[OtherServer, ...] = ()
    hostname: str = ""
    hidden: bool = False
    problem: str = ""
    remedy: str = ""
    no_sudo: str = ""
    install_dir_taken: bool = False
    addresses: dict[str, tuple[str, ...]] = {}
    installed: tuple[ServerSetup, ...] = ()
    application: str = ""
