"""zkprov's credentials in an ensemble, and the addresses to which they may be sent."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable

from zkprov.connect.kerberos import GET_TICKET, Kerberos
from zkprov.connect.keyring import Credentials, Keyring
from zkprov.connect.tls import Tls
from zkprov.ensemble.machines.ensemble_hosts import EnsembleHosts
from zkprov.inventory.identities import digest_of, known_identities
from zkprov.inventory.super_user import (
    acting_credential,
    acting_identity,
    credential_of,
    former_credential,
    super_identity,
)
from zkprov.model.cluster.server import HostPort
from zkprov.model.errors import InterruptedRun, ZkprovError
from zkprov.model.inventory.hosts import SUPER_PASSWORD, Inventory, InventoryHost
from zkprov.model.security.acls import Identity, SuperLogin
from zkprov.model.security.sasl import Sasl
from zkprov.model.suggestion import Suggestion
from zkprov.model.text.durations import duration_text
from zkprov.system.tasks import Tasks


class OwnCredentials:
    """`ensemble.credentials`."""

    def __init__(
        self, hosts: EnsembleHosts, tls: Tls | None, sasl: Sasl | Kerberos | None, saw_running: Callable[[str], bool]
    ) -> None:
        self.tls = tls
        self._hosts = hosts
        self._sasl = sasl
        self._saw_running = saw_running

    @property
    def _inventory(self) -> Inventory:
        return self._hosts.inventory

    @property
    def uses_tls(self) -> bool:
        """Whether remote clients use TLS."""
        return self.tls is not None

    @property
    def has_identity(self) -> bool:
        """Whether zkprov has an identity in the ensemble. Only then can its znodes be closed to other clients."""
        return self.has_certificate_or_sasl or credential_of(self._inventory) is not None

    @property
    def are_configured(self) -> bool:
        """Like `has_identity`, but without reading any credentials."""
        password = os.environ.get(SUPER_PASSWORD) or self._inventory.auth_file or self._inventory.super_password
        return self.has_certificate_or_sasl or bool(password)

    @property
    def has_certificate_or_sasl(self) -> bool:
        files = self._inventory.client_files
        has_certificate = self.uses_tls and bool(files and files.cert)
        return has_certificate or self._sasl is not None

    @property
    def identities(self) -> frozenset[Identity]:
        """zkprov's identities in the ensemble, including the super user's; empty without credentials."""
        return known_identities(self._inventory) if self.has_identity else frozenset()

    @property
    def super_login(self) -> SuperLogin | None:
        """None unless zkprov sends the super user's password, or is told to rotate it."""
        identity = super_identity(self._inventory) if former_credential() else acting_identity(self._inventory)
        return SuperLogin(identity, has_former=former_credential() is not None) if identity else None

    def check_valid_for(self, needed_s: float, again: Suggestion) -> None:
        """Raises `InterruptedRun` if a Kerberos ticket would expire within that time. `again`: what continues the run."""
        if not isinstance(self._sasl, Kerberos) or (left_s := self._sasl.left_s()) >= needed_s:
            return
        problem = "the Kerberos ticket has expired"
        if left_s:
            problem = f"the Kerberos ticket expires in {duration_text(left_s)}, and the step may take longer"
        raise InterruptedRun(problem, remedy=(*GET_TICKET, again))

    def read_ahead(self, tasks: Tasks) -> None:
        """Read the credential for changes in the background: Ansible needs 0.7 s for a password, as long as a survey."""

        def read() -> None:
            with contextlib.suppress(ZkprovError):  # the code that needs the credential gets the error again
                acting_credential(self._inventory)

        tasks.start(read, "zkprov-credential")

    def for_surveys(self) -> Keyring:
        return self._keyring(auth=None, sasl=self._sasl)

    def for_changes(self) -> Keyring:
        """Raises `BadInput` if the credentials cannot be read."""
        return self._keyring(auth=acting_credential(self._inventory), sasl=self._sasl)

    def for_password_test(self, auth: tuple[str, str]) -> list[Keyring]:
        """The ways to send only this password: with zkprov's login, and in a rotation also without SASL.

        Outside a rotation, there is none if zkprov does not need the password, because it may travel in clear.
        """
        logins = [self._sasl] if acting_identity(self._inventory) else []
        if former_credential() and None not in logins:
            logins.append(None)
        return [self._keyring(auth=auth, sasl=sasl, with_former=False) for sasl in logins]

    def for_identity(self, identity: Identity) -> Keyring:
        """The credentials that authenticate zkprov only as `identity`, and by its certificate if it has one."""
        digest = digest_of(self._inventory) if identity.scheme == "digest" else None
        auth = ("digest", digest) if digest else None
        uses_sasl = identity.scheme == "sasl" or not self._inventory.hosts[0].sasl_super
        return self._keyring(auth=auth, sasl=self._sasl if uses_sasl else None, with_former=False)

    def demanded_by(self, at: HostPort) -> Keyring | None:
        """The credentials for a survey's session, if the inventory says that this server demands their scheme."""
        schemes = self._schemes_enforced_by(at)
        auth = self._readable_credential() if schemes else None
        if auth is None:
            return None

        scheme, _ = auth
        return self._keyring(auth=auth, sasl=self._sasl) if scheme in schemes else None

    def for_closed_znodes(self, at: HostPort) -> Keyring | None:
        """The credentials for a survey's session that may not read the top-level znodes; None if there are no others."""
        auth = self._readable_credential() if self.may_be_sent_to(at) else None
        return None if auth is None else self._keyring(auth=auth, sasl=self._sasl)

    def _readable_credential(self) -> tuple[str, str] | None:
        try:
            return acting_credential(self._inventory)
        except ZkprovError:
            return None  # the survey reports what it was not allowed to read

    def _schemes_enforced_by(self, at: HostPort) -> set[str]:
        schemes: set[str] = set()
        for host in self._inventory.hosts:
            if self._hosts.located(host).client == at:
                setting = host.effective.get("enforce.auth.schemes", "")
                schemes.update(scheme.strip() for scheme in setting.split(","))
        return schemes - {""}

    def _keyring(
        self, *, auth: tuple[str, str] | None, sasl: Sasl | Kerberos | None, with_former: bool = True
    ) -> Keyring:
        credentials = Credentials(auth, sasl.pair) if isinstance(sasl, Sasl) else Credentials(auth, kerberos=sasl)
        if auth and with_former and (former := former_credential()) and acting_identity(self._inventory):
            credentials = credentials._replace(former_auth=former)
        return Keyring(credentials, self.may_be_sent_to)

    def may_be_sent_to(self, at: HostPort) -> bool:
        """Whether the operator has named this address, in the inventory or with `--connect`.

        The present address of a member that is being moved counts too, if it is known to be that member's host.
        """
        if at in self._hosts.endpoints:
            return True
        return any(at == host.client or self._is_present_address(host, at) for host in self._inventory.hosts)

    def _is_present_address(self, host: InventoryHost, at: HostPort) -> bool:
        if host.name not in self._hosts.places or self._hosts.located(host).client != at:
            return False

        # The former address of a server that is not running may belong to another machine by now.
        return self._saw_running(host.name) or at.host == host.client.host
