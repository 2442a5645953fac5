"""The requests of the programs that read a host. `zkprov.observe.host` builds them."""

from collections.abc import Sequence
from typing import TypedDict

from .parts import ConfigPlace, Container, Unit

class ServerLookup(Unit):
    """What a program needs to find the server's process and unit."""

    folders: list[str]  # those with its data
    container: Container | None

class Logs(ServerLookup):
    folder: str
    transactions: str

class Failure(Logs):
    within_s: float
    starts: int

class State(Logs):
    client_port: int

class Port(ServerLookup):
    host: str
    port: int

class Running(ServerLookup):
    install_dir: str
    flags: list[str]
    values: dict[str, str]

class Installed(ConfigPlace):
    files: dict[str, str]
    max_bytes: int
    unit: str
    install_dir: str
    java: str
    running: Running
    unit_flags: list[str]

class PlacesToCheck(ConfigPlace):
    lasting_config_dir: str
    reads_zoo_cfg: bool
    data_folders: list[str]
    backups: str
    lasting_backups: str
    install_dir: str
    unit: str

class Facts(TypedDict):
    config: str
    config_files: list[str]
    zoo_cfg_places: list[str]
    data: list[str]
    data_files: list[str]  # of a folder, the program reports whether there is anything in it
    hidden: str
    max_bytes: int
    user: str
    more: list[str]
    store_settings: dict[str, str]
    kept_settings: list[str]
    log: str
    fence: str
    ports: list[int]
    client_port: int
    others: list[str]
    unit: str
    is_active_command: str

class ContainerQuestions(TypedDict):
    stamp: str
    image: str
    volumes: Sequence[str]
    env_files: Sequence[str]
    mounts: Sequence[Sequence[str]] | None
    files: Sequence[str]
    zoo_cfg: str
    last_start: bool

class ContainerFacts(Facts):
    container: Container
    asked: ContainerQuestions
    zoo_cfg: str
    places: PlacesToCheck | None
    host_folders: list[str]

class NextStart(Unit):
    log_dir: str
    data_folders: list[str]
    install_dir: str
    places: PlacesToCheck | None
    start_command: str
    java_command: list[str]
    unknown_start: str
    release: str
    as_before_adoption: bool
    files: dict[str, str]
    new_lines: list[str]
    is_new: bool
    is_tried: bool
    is_routine: bool
    passed: Sequence[str]
    trusts_running: bool
    trial_jar: str  # Base64

class Logins(TypedDict):
    user: str
    flags: list[str]
    settings: dict[str, str]

class Setup(TypedDict):
    ports: list[int]
    zoo_cfgs: Sequence[str]
    alone: bool
    names: list[str]
    installed: bool

class Interpreter(TypedDict):
    minimum: Sequence[int]  # major and minor version
    newest: Sequence[int]

class Reachability(TypedDict):
    names: list[str]
    connect: list[tuple[str, int]]
    timeout_s: float

class LinkTest(TypedDict):
    test: str  # what its greetings say
    pid: int
    planned_flags: list[str]

class Listen(LinkTest):
    places: list[tuple[str, int]]
    reply: str
    expected: int
    seconds: float

class Attempt(TypedDict):
    host: str
    port: int
    reply: str  # of zkprov's listener there; if it is empty, `protocol` is tried
    protocol: str

class Connect(LinkTest):
    attempts: list[Attempt]
    timeout_s: float
    store_settings: dict[str, str]
    config_dir: str
