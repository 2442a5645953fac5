"""The services of a Compose project, as far as they matter to the members of an ensemble."""

from __future__ import annotations

from collections.abc import Collection
from typing import Any

import msgspec

from zkprov.model.cluster.server import Server


class MemberVariables(msgspec.Struct, frozen=True):
    """The variables from which an image writes a server's members and its id.

    `entry`: what `members` gets at its end for one more server, with `{id}`, `{address}` and `{client}`
    `client_port`: the variable with the client port, if that is not in `entry`
    """

    members: str
    my_id: str
    entry: str
    client_port: str = ""

    @property
    def numbers_by_position(self) -> bool:
        return "{id}" not in self.entry

    def entry_of(self, server: Server) -> str:
        address = str(server.address) if server.votes else f"{server.address}:{server.role}"
        return self.entry.format(
            id=server.id, address=address, client=f";{server.client.port}" if server.client else ""
        )


class ComposeService(msgspec.Struct, frozen=True):
    """`names`: network → the names by which other containers reach it there, in lower case.

    `published`: port in its container → port on the host; None if it uses the host's network
    `extra_hosts`: the names that only its own container resolves
    `shown`: its definition, without what may have a secret. `unshown`: the names of those keys and variables
    """

    name: str
    image: str
    container_name: str
    names: dict[str, frozenset[str]] = {}
    published: dict[int, int] | None = None
    extra_hosts: frozenset[str] = frozenset()
    shown: dict[str, Any] = {}
    unshown: tuple[str, ...] = ()

    def networks_of(self, address: str) -> set[str]:
        """The networks in which it has this name."""
        return {network for network, names in self.names.items() if address.lower() in names}


class ComposeProject(msgspec.Struct, frozen=True):
    """`edition`: changes with the text of its files, within one command.

    `service_file`: the file that defines the service of the host that was read, which may be an included one; empty if unknown
    `member_lists`: the path and the name of each variable in its env files that looks like a list of members
    """

    name: str
    services: tuple[ComposeService, ...]
    edition: int = 0
    service_file: str = ""
    member_lists: tuple[tuple[str, str], ...] = ()

    def service(self, name: str) -> ComposeService | None:
        return next((service for service in self.services if service.name == name), None)

    def service_at(self, address: str) -> ComposeService | None:
        """The service that the project's containers reach by this name."""
        return next((service for service in self.services if service.networks_of(address)), None)

    def inner_addresses(self, addresses: Collection[str]) -> set[str]:
        """Those addresses of an ensemble's servers by which they reach each other inside the project.

        A single service with such a name does not count: the other servers then reach it through its host.
        """
        of_services = {address for address in addresses if self.service_at(address)}
        return of_services if len(of_services) > 1 else set()
