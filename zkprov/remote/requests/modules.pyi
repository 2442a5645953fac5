"""The parameters of the Ansible modules in `playbooks/library/`. Ansible checks them against each `argument_spec`."""

from typing import TypedDict

from .backups import Copy, Drop, Seal
from .parts import Holder, NewServerFiles, Requirements, Startable

class Backup(Copy, Seal, Drop):
    seal: bool

class Files(NewServerFiles):
    container: str

class OwnedFolder(TypedDict):
    path: str
    owner: str
    mode: str

class Folders(TypedDict):
    folders: list[OwnedFolder]
    user: str
    home: str

class Look(Requirements):
    heap: str
    container: str
    folders: list[OwnedFolder]
    require: bool

class Reboot(Holder):
    control: str
    boot: str

class Release(Holder):
    install_dir: str
    release: str
    config_dir: str
    unit: str
    archive: str
    is_listed: bool
    sha512: str
    keyring: str
    control: str
    current: bool
    size: int
    sent: dict[str, str] | None  # the files that the action plugin has copied to the host

class Install(Release):
    folders: list[OwnedFolder]
    user: str
    home: str
    unit_text: str

class Service(Startable, Holder):
    state: str
    start_command: str
    stop_command: str
    is_active_command: str
    container: str
    timeout: float
    data_folders: list[str]

class UnitFile(TypedDict):
    name: str
    text: str
