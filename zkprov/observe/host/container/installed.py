"""The files of a server in a container, to compare them with the inventory. zoo.cfg has the paths of the host."""

from __future__ import annotations

import posixpath
from pathlib import Path

import msgspec

from zkprov.connect.ssh.connections import Connections
from zkprov.model.config.secrets import Seal
from zkprov.model.errors import BadInput, UnreachableError
from zkprov.model.host.installed import Installed
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import Fact, FactOutcome
from zkprov.observe.host.container.reader import read_container
from zkprov.observe.host.files import NotRead
from zkprov.observe.host.installed import decode_file, paths_of
from zkprov.observe.host.remote import files_in


def read_container_installed(connections: Connections, host: InventoryHost, seal: Seal) -> Fact[Installed]:
    """As `read_remote_installed`. The unit, Java and the releases are not zkprov's, so they are left out."""
    source = f"installed@{host.name}"
    try:
        zoo_cfg = read_container(connections, host).answer.zoo_cfg
        paths = paths_of(msgspec.structs.replace(host, config_dir=posixpath.dirname(zoo_cfg), config_file=zoo_cfg))
        reading = read_container(connections, host, {"more": list(paths.values())})
        files = files_in(reading.host_facts)
    except UnreachableError as problem:
        detail = f"{problem.problem} ({problem.remedy})" if problem.remedy else problem.problem
        return Fact(source, FactOutcome(problem.outcome), detail=detail)
    except msgspec.ValidationError:
        return Fact(source, FactOutcome.JUNK, detail="invalid answer")

    sealed = {}
    unread = {}
    for name, path in paths.items():
        try:
            sealed[name] = seal.text(name, decode_file(name, files.read(Path(path))))
        except (FileNotFoundError, NotADirectoryError):
            continue
        except OSError as error:
            unread[name] = error.strerror or "cannot be read"
        except NotRead as error:
            unread[name] = str(error)
        except BadInput as error:
            unread[name] = error.problem
    return Fact(source, FactOutcome.OK, Installed(files=sealed, unread=unread, memory_kb=reading.answer.memory_kb))
