"""Reads key stores, installed files, server logs and Java flags on the hosts of an ensemble."""

from __future__ import annotations

import secrets
from collections.abc import Sequence

import msgspec

from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.machines.protocol import is_accessible
from zkprov.ensemble.server_files import with_kept_settings
from zkprov.ensemble.surveys.host_answers import ask_hosts, required
from zkprov.model.config.secrets import Seal
from zkprov.model.disclosure import Withheld
from zkprov.model.host.capacity import HostCapacity
from zkprov.model.host.certificates import Stores, client_tls, quorum_tls, tls_settings
from zkprov.model.host.installed import Installed
from zkprov.model.host.jvm import Jvm
from zkprov.model.host.server_failure import ServerFailure
from zkprov.model.host.server_state import ServerState
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import Fact, Survey

LOG_TIME_TOLERANCE_S = 1.0
"""How exact the times in a log are."""


def read_stores(ensemble: Ensemble, survey: Survey, name: str) -> Stores:
    """The key and trust stores that the inventory names for a future server; empty without TLS."""
    host = ensemble.inventory_host(name)
    settings = tls_settings(host)
    if not quorum_tls(settings) and not client_tls(settings):
        return Stores()
    return ensemble.machines.stores(with_kept_settings(host, survey))


def read_installed(ensemble: Ensemble, hosts: Sequence[InventoryHost], seal: Seal) -> dict[str, Fact[Installed]]:
    """Host → what is installed there for its server. All hosts are read at once, and secrets are sealed."""
    return ensemble.machines.installed(hosts, seal)


def installed_on(ensemble: Ensemble, survey: Survey, host: InventoryHost) -> Installed | None:
    """What is installed on one host; None if it is out of reach. Raises like `required`."""
    seal = Seal(secrets.token_bytes(32))
    answers = ask_hosts(survey, [host], lambda hosts: read_installed(ensemble, hosts, seal))
    return required(survey, "what is installed", answers).get(host.name)


def read_jvms(ensemble: Ensemble, survey: Survey, names: Sequence[str]) -> dict[str, Jvm]:
    """Host → the Java process of its server; empty for a host out of reach. Raises like `required`.

    A server that serves is read once for each survey. On other hosts, an installation may change the answer.
    """
    hosts = _accessible_hosts(ensemble, names)
    read_for, known = ensemble.serving_jvms
    known = known if read_for is survey else {}
    unread = [host for host in hosts if host.name not in known]
    jvms = known | required(survey, "its Java flags", ask_hosts(survey, unread, ensemble.machines.jvms))
    ensemble.serving_jvms = survey, {name: jvm for name, jvm in jvms.items() if survey.serves(name)}
    jvms |= survey.expected_jvms
    return {host.name: jvms.get(host.name, Jvm()) for host in hosts}


def read_capacities(ensemble: Ensemble, survey: Survey, names: Sequence[str]) -> dict[str, HostCapacity]:
    """Host → its heap, memory and free disk space, without the hosts out of reach. Raises like `required`."""
    answers = ask_hosts(survey, _accessible_hosts(ensemble, names), ensemble.machines.capacities)
    return required(survey, "its heap and disk space", answers)


def read_failure(ensemble: Ensemble, name: str, since: float) -> ServerFailure | None:
    """The first cause of a failure that a server has logged; None if there is none, or it cannot be read.

    `since`: by the monotonic clock
    """
    host = ensemble.inventory_host(name)
    failure = ensemble.machines.first_failure(host, ensemble.clock.monotonic() - since + LOG_TIME_TOLERANCE_S)
    return failure and _without_secrets(ensemble, host, failure)


def read_state(ensemble: Ensemble, name: str) -> Fact[ServerState]:
    """What the host knows about its server that does not serve."""
    host = ensemble.inventory_host(name)
    answer = ensemble.machines.server_state(host)
    state = answer.value
    if state is None or state.logged is None:
        return answer
    public = msgspec.structs.replace(state, logged=_without_secrets(ensemble, host, state.logged))
    return msgspec.structs.replace(answer, value=public)


def _without_secrets(ensemble: Ensemble, host: InventoryHost, failure: ServerFailure) -> ServerFailure:
    # a log may quote a value without its name, as in `For input string: "…"`
    known_secrets = [Withheld(host.settings), *ensemble.surveys.secrets_seen()]
    message = failure.said
    for withheld in known_secrets:
        message = withheld.hidden_in(message)
    return msgspec.structs.replace(failure, said=message)


def _accessible_hosts(ensemble: Ensemble, names: Sequence[str]) -> list[InventoryHost]:
    hosts = (ensemble.inventory.host(name) for name in names)
    return [host for host in hosts if host is not None and is_accessible(host)]
