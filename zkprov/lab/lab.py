"""Creates, finds and removes an ensemble of real servers on this machine, even after a command was killed."""

from __future__ import annotations

import contextlib
import dataclasses
import fcntl
import itertools
import os
import secrets
import shutil
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path

import msgspec

from zkprov.connect.keyring import Credentials, Keyring
from zkprov.hosts.local.host import LocalHost
from zkprov.hosts.local.processes import ServerProcess, end, running_servers
from zkprov.inventory.super_user import hashed
from zkprov.lab import certificates, founding, ports, sasl
from zkprov.lab import names as name_servers
from zkprov.lab.busy.sizes import Data, check_data, check_memory, with_heap
from zkprov.lab.home import INVENTORY_FILE, RECORD_FILE, folder_of, labs_home
from zkprov.lab.provision import DEFAULT_RELEASE, provision
from zkprov.lab.record import LabStatus, State, write_private
from zkprov.lab.sasl import SaslUse
from zkprov.lab.writers import LOAD_MODULE, stop_writers
from zkprov.limited_read import read_bytes, read_text
from zkprov.model.cluster.members import Seat
from zkprov.model.errors import BadInput, BusyError, NotHealthyError
from zkprov.model.inventory.hosts import STOPPED, InventoryHost, ReleaseSource
from zkprov.model.limits import PASSWORD_FILE, STATE_FILE
from zkprov.model.security.tls_mode import TlsMode

DEFAULT_NAME = "lab"
DEFAULT_SERVERS = 3
DEFAULT_TICK_MS = 2000
DEFAULT_WHITELIST = "srvr,mntr,conf,cons,isro"
FIRST_ZNODE = "/lab"
_RUN = "lab"  # the run name in the fences that the lab itself takes for a moment


class Lab:
    """One lab, kept in `$XDG_STATE_HOME/zkprov/labs/<name>`.

    Its servers are `zk1` … `zk9` on 127.0.0.1. Those without files are spares.
    """

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.lock_timeout_s = 10.0
        self.name = folder.name

    @classmethod
    def create(
        cls,
        name: str = DEFAULT_NAME,
        servers: int = DEFAULT_SERVERS,
        release: str = DEFAULT_RELEASE,
        *,
        also: Sequence[str] = (),
        spares: int | None = None,
        tick_ms: int = DEFAULT_TICK_MS,
        whitelist: str = DEFAULT_WHITELIST,
        admin: bool = True,
        static: bool = False,
        settings: Mapping[str, str | None] | None = None,
        jvm_flags: Sequence[str] | None = None,
        posture: TlsMode = TlsMode.PLAIN,
        secured: SaslUse = SaslUse.NOTHING,
        seats: Sequence[Seat] = (),
        names: bool = False,
        data: Data | None = None,
        home: Path | None = None,
    ) -> Lab:
        """Reserve ports, fetch the software and write the inventory. No server is started.

        `also`: other releases that its servers can be changed to.
        `static`: whether the first servers have a static configuration and no reconfig, as before 3.5.
        `settings`: added to the lab's own in zoo.cfg; None removes a setting.
        `seats`: quorum groups and weights of the first servers.
        `names`: whether `server.N` lines have names in place of 127.0.0.1 (see `lab.names`).
        `posture`: the TLS mode. The plain client port is on 127.0.0.1 in any case.
        `data`: what the heap and the time limits must suit. The lab is not filled.

        Raises `BadInput` for an invalid name or number, or if the lab exists, and what `provision` raises.
        """
        spares = ports.SERVERS - servers if spares is None else spares
        if servers < 1 or spares < 0 or servers + spares > ports.SERVERS:
            raise BadInput(f"a lab has 1 to {ports.SERVERS} servers, not {servers}", place="--servers")
        if not 50 <= tick_ms <= 60_000:
            raise BadInput(f"tickTime can be 50 to 60000 ms, not {tick_ms}", place="--tick")
        if data:
            check_data(data)
            check_memory(data, servers)
        software = provision(release)
        others = [provision(other) for other in dict.fromkeys(also) if other != release]
        known = {s.release: ReleaseSource(s.classpath, s.java) for s in (software, *others)} if others else {}
        lab = cls(folder_of(name, home))
        lab._make_folder()
        with lab._locked():
            if lab.read() is not None:
                raise BadInput(
                    f"the lab {name!r} already exists", place=str(lab.folder), remedy=f"zkprov lab down --name {name}"
                )
            lab._end_all()
            for entry in lab.folder.iterdir():
                shutil.rmtree(entry) if entry.is_dir() else entry.unlink()
            if jvm_flags is None:
                jvm_flags = founding.JVM_FLAGS
                # Java would run the classes in the cache, whatever release its class path
                # names (measured with Java 25).
                if release == DEFAULT_RELEASE and not others:
                    from zkprov.lab.faststart import fast_start

                    # Making the cache takes 8 s, which is worth it only for the default release.
                    # It is made within the lab's folder, so that `down` can end and remove it,
                    # even if this command is killed.
                    jvm_flags = (*jvm_flags, *fast_start(software, jvm_flags, lab.folder / "preparing"))
            password = secrets.token_urlsafe(24)
            write_private(lab.auth_file, f"digest:super:{password}\n")
            sasl.make(lab.folder, secured)
            base = ports.claim(lab.folder)
            common = founding.default_settings(release, tick_ms, hashed(f"super:{password}"), whitelist)
            if data:
                jvm_flags = with_heap(jvm_flags, data.heap_mb)
                common |= {limit: str(ticks) for limit, ticks in data.limits(tick_ms).items()}
            merged = {**common, **(settings or {})}
            tls = lab.folder / "tls"
            subject = certificates.make(tls) if posture.quorum else ""
            files = certificates.client_files(tls) if posture.clients else None
            # an example for the others, which have their own ports, folders and names
            first = InventoryHost(
                name="zk1",
                address="127.0.0.1",
                connection="local",
                client_host="127.0.0.1",
                admin_address="127.0.0.1" if admin else None,
                release=release,
                java=software.java,
                classpath=software.classpath,
                jvm_flags=tuple(jvm_flags),
                settings={key: value for key, value in merged.items() if value is not None},
                posture=posture,
                key_store=str(tls / certificates.SERVER) if posture.quorum else "",
                trust_store=str(tls / certificates.CA) if posture.quorum else "",
                super_dn=subject if posture.clients else "",
                quorum_sasl=secured.quorum,
                client_sasl=secured.clients,
                releases=known,
                foreign_config_manager=STOPPED,
            )
            hosts = tuple(
                lab._host(first, number, base + (number - 1) * ports.PORTS_EACH, named=names)
                for number in range(1, servers + spares + 1)
            )
            hosts = tuple(
                msgspec.structs.replace(host, quorum_group=seat.group, quorum_weight=seat.weight) if seat else host
                for host, seat in itertools.zip_longest(hosts, seats)
            )
            if names:
                name_servers.lay(lab.folder, hosts)
            write_private(lab.inventory_path, founding.inventory_document(name, hosts, str(lab.auth_file), files))
            lab._write(State(name, release, servers, hosts, static))
        return lab

    def _host(self, example: InventoryHost, number: int, port: int, *, named: bool) -> InventoryHost:
        """The host of a server. `port`: the first of its ports. `named`: whether it has a host name."""
        folder = self.folder / f"zk{number}"
        return msgspec.structs.replace(
            example,
            name=f"zk{number}",
            address=name_servers.name_of(self.name, number) if named else example.address,
            id=number,
            client_port=port,
            quorum_port=port + 1,
            election_port=port + 2,
            admin_port=port + 3 if example.admin_address else None,
            secure_client_port=port + 4,
            config_dir=str(folder / "conf"),
            data_dir=str(folder / "data"),
            data_log_dir=str(folder / "datalog"),
            log_dir=str(folder / "log"),
            jvm_flags=(*example.jvm_flags, *(name_servers.flags(self.folder, number) if named else ())),
        )

    @classmethod
    def open(cls, name: str = DEFAULT_NAME, *, home: Path | None = None) -> Lab:
        """The lab with that name. Raises `BadInput` if there is none."""
        lab = cls(folder_of(name, home))
        if lab.read() is None:
            create = "zkprov lab up" + ("" if name == DEFAULT_NAME else f" --name {name}")
            raise BadInput(f"there is no lab {name!r}", remedy=f"{create}    creates it")
        return lab

    @classmethod
    def list(cls, *, home: Path | None = None) -> list[Lab]:
        """All labs by name, including those whose `up` was interrupted."""
        with contextlib.suppress(FileNotFoundError):
            folders = sorted(f for f in (home or labs_home()).iterdir() if f.is_dir())
            return [cls(folder) for folder in folders]
        return []

    @property
    def inventory_path(self) -> Path:
        return self.folder / INVENTORY_FILE

    @property
    def auth_file(self) -> Path:
        return self.folder / "auth"

    @property
    def super_user(self) -> tuple[str, str]:
        """(scheme, credential) of the user that may call reconfig."""
        scheme, _, credential = read_text(self.auth_file, PASSWORD_FILE).strip().partition(":")
        return scheme, credential

    @property
    def release(self) -> str:
        return self._state().release

    @property
    def static(self) -> bool:
        return self._state().static

    @property
    def founders(self) -> tuple[InventoryHost, ...]:
        state = self._state()
        return state.hosts[: state.founders]

    @property
    def hosts(self) -> tuple[InventoryHost, ...]:
        return self._state().hosts

    def host(self, server_id: int) -> InventoryHost:
        """Raises `BadInput` if the lab has no server with that id."""
        for host in self.hosts:
            if host.id == server_id:
                return host
        raise BadInput(
            f"the lab has no server {server_id}", place=self.name, remedy=f"its ids are 1 to {len(self.hosts)}"
        )

    def set_jvm_flags(self, server_id: int, flags: Sequence[str]) -> None:
        """Change the JVM flags of one server, such as `-Dzkprov.log.level=DEBUG`, from its next start on."""
        changed = msgspec.structs.replace(self.host(server_id), jvm_flags=tuple(flags))
        self.set_hosts([changed if host.id == server_id else host for host in self.hosts])

    def set_hosts(self, hosts: Sequence[InventoryHost]) -> None:
        self._write(msgspec.structs.replace(self._state(), hosts=tuple(hosts)))

    @property
    def connect(self) -> str:
        """`127.0.0.1:PORT,…` of the servers that have files, or of the first servers if none has."""
        hosts = [host for host in self.hosts if LocalHost(host).exists()] or list(self.founders)
        return ",".join(str(host.client) for host in hosts)

    def up(self, timeout_s: float = 60.0) -> bool:
        """Start what is not running, and wait until one server leads and all others follow.

        Returns False if everything was up already. An interrupted first start is begun again, unless all
        of its servers run. Raises `NotHealthyError` after `timeout_s`, or if a server ends.
        """
        from zkprov.lab.ready import await_one_leader
        from zkprov.lab.status import status_command

        with self._locked():
            state = self._state()
            if not state.founded and not all(LocalHost(host).is_active() for host in self.founders):
                self._create_founders(state)
            hosts = [host for host in state.hosts if LocalHost(host).exists()]
            down = [host for host in hosts if not LocalHost(host).is_active()]
            for host in down:
                LocalHost(host).start()
            if state.founded and not down:
                return False
            await_one_leader(
                hosts, timeout_s, lambda: f"{status_command(self)}\nzkprov lab up --name {self.name}  waits again"
            )
            if not state.founded:
                self._first_client(hosts)
            self._write(msgspec.structs.replace(state, founded=True))
        return True

    def _first_client(self, hosts: Sequence[InventoryHost]) -> None:
        """Create one permanent znode, as any ensemble in use has one. It tells this history from others."""
        from kazoo.exceptions import NodeExistsError

        from zkprov.connect.kazoo_client import close, connect

        first = hosts[0]
        endpoints = [host.client for host in hosts]
        keyring = Keyring.for_addresses(endpoints, Credentials(sasl=sasl.client_of(first)))
        client = connect(endpoints, keyring, tls=certificates.context_for(first))
        try:
            with contextlib.suppress(NodeExistsError):
                client.create(FIRST_ZNODE, self.name.encode())
        finally:
            close(client)

    def _create_founders(self, state: State) -> None:
        """Recreate the files of the first servers. No client has used those of an interrupted first start."""
        self._end_all()
        founders = state.hosts[: state.founders]
        for host in state.hosts:
            shutil.rmtree(Path(host.config_dir).parent, ignore_errors=True)
        files = founding.static_files if state.static else founding.founders_files
        for host in founders:
            LocalHost(host).install()
            write_files(host, files(host, founders))

    def down(self) -> None:
        """Kill all servers of the lab and remove all its files, also those of an interrupted `up`."""
        if not self.folder.is_dir():
            return
        with self._locked():
            self._end_all()
            shutil.rmtree(self.folder, ignore_errors=True)
            # A server that was just being started may have been missed the first time.
            self._end_all()
            if self.folder.exists():
                shutil.rmtree(self.folder)
        ports.release(self.folder)

    def processes(self) -> tuple[ServerProcess, ...]:
        """The lab's running servers, found by the path of their zoo.cfg, even if the lab's files are gone."""
        return tuple(p for p in running_servers() if p.zoo_cfg.startswith(f"{self.folder}/"))

    def status(self) -> LabStatus:
        from zkprov.lab.status import status_of

        return status_of(self)

    def _end_all(self) -> None:
        stop_writers(self.folder)
        stop_writers(self.folder, module=LOAD_MODULE)
        left = end(self.processes(), 0)
        if left:
            raise NotHealthyError(f"process {left[0].pid} does not end, even with SIGKILL", place=self.name)

    def read(self) -> State | None:
        """None if there is no lab, or if its creation was interrupted before it was recorded. Raises `TooLarge`."""
        limit = dataclasses.replace(STATE_FILE, remedy=f"zkprov lab down --name {self.name}")
        try:
            return msgspec.json.decode(read_bytes(self.folder / RECORD_FILE, limit), type=State)
        except (OSError, msgspec.MsgspecError):
            return None

    def _state(self) -> State:
        state = self.read()
        if state is None:
            raise BadInput(
                f"the lab {self.name!r} is incomplete",
                place=str(self.folder),
                remedy=f"zkprov lab down --name {self.name}",
            )
        return state

    def _write(self, state: State) -> None:
        write_private(self.folder / RECORD_FILE, msgspec.json.format(msgspec.json.encode(state)).decode())

    def _make_folder(self) -> None:
        try:
            self.folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        except OSError as error:
            raise NotHealthyError(
                f"cannot be created: {error.strerror}",
                place=str(self.folder),
                remedy="name another folder with XDG_STATE_HOME",
            ) from None

    @contextmanager
    def _locked(self) -> Iterator[None]:
        """Allow one command at a time for this lab, by a lock on its folder that ends with the process."""
        deadline = time.monotonic() + self.lock_timeout_s
        while True:
            descriptor = os.open(self.folder, os.O_RDONLY | os.O_DIRECTORY)
            try:
                if self._try_lock(descriptor):
                    yield
                    return
            finally:
                os.close(descriptor)
            if time.monotonic() > deadline:
                raise BusyError(f"another command uses the lab {self.name!r}", remedy="wait for it, or end it")
            time.sleep(0.05)

    def _try_lock(self, descriptor: int) -> bool:
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return False
        # While this waited, `down` may have removed the folder, and another `up` may have created a new one.
        self._make_folder()
        return os.path.samestat(os.fstat(descriptor), self.folder.stat())


def write_files(host: InventoryHost, files: Mapping[str, str]) -> None:
    local = LocalHost(host)
    local.fence(_RUN)
    local.configure(files, _RUN)
    local.unfence(_RUN)
