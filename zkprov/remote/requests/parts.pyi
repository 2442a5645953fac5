"""The parts that several requests have. A function takes the smallest one that it needs."""

from typing import Any, NotRequired

from typing_extensions import ReadOnly, TypedDict

class ConfigPlace(TypedDict):
    zoo_cfg: str
    config_dir: str

class DataPlace(TypedDict):
    data_dir: str
    data_log_dir: str

class Unit(ConfigPlace):
    unit: str  # without `.service`; empty if the server has none
    user: str

class Holder(TypedDict):
    run: str
    attempt: int

class Startable(Unit):
    control: str
    address: str
    ports: dict[str, int]  # by the names of their variables

class Folders(Unit, DataPlace):
    control: str
    log_dir: str

class NewServerFiles(Folders, Holder):
    files: dict[str, str]  # the contents are in Base64

class Requirements(Folders):
    install_dir: str
    java: str
    least_java: int
    java_comes: bool
    release: str
    classpath: str
    archive: str
    is_listed: NotRequired[bool]  # whether zkprov_releases has the release; only for a trial of the download
    replaces_unit: bool
    start_command: str

class Container(TypedDict):
    name: str
    runtime: str
    compose_files: list[str]
    service: str
    project: str
    env_file: str
    unit: str

class BackupPlace(TypedDict):
    dir: str
    lasting_dir: NotRequired[str]
    dirs: NotRequired[list[str]]  # set by `in_right_folder`

class BackupSource(BackupPlace, ConfigPlace, DataPlace):
    host: str
    keep: int
    has_config: NotRequired[bool]  # whether the zoo.cfg of a container is mounted
    mounted_folders: NotRequired[list[str]]

class Server(Startable, Folders, BackupSource):
    """What each act has."""

    act: ReadOnly[Any]  # its tag, which a subclass may narrow
    own_config_dir: str
    lasting_config_dir: str
    list_folders: list[str]
    data_folders: list[str]
    install_dir: str
    # only for a container
    container: NotRequired[Container]
    source: NotRequired[str]
    image: ReadOnly[NotRequired[str]]
    own_pids: NotRequired[list[int]]

class Fenced(Server, Holder): ...
