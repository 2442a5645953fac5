"""The gate `certificates`: one TLS mode, usable key stores, and valid, trusted certificates.

ZooKeeper starts with most of what is refused here, and fails only at the first handshake. A joiner
would then never get in.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence, Set
from datetime import UTC, datetime
from itertools import permutations

import msgspec

from zkprov.checks.cluster.topology import Topology
from zkprov.checks.gate_names import Gate
from zkprov.checks.security.certificate_chain import leads_to
from zkprov.checks.security.findings import (
    Finding,
    ServerSecurity,
    addresses_of,
    changes_mode,
    client_access_findings,
    findings_result,
    labels,
    secured_members,
    tls_mode_findings,
)
from zkprov.checks.verdict import Evidence, GateResult, Purpose, gate_result, listed
from zkprov.model.cluster.server import Server
from zkprov.model.config.jvm_flags import flags_of
from zkprov.model.host.certificates import (
    LOCATIONS,
    Certificate,
    KeyForm,
    KeyStore,
    Stores,
    TrustStore,
    ip_in,
    tls_settings,
)
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.release.release import Release
from zkprov.model.text.shell import shell_command

GATE = Gate.CERTIFICATES
NO_TLS = "no TLS"
TO_KNOW = "give zkprov read access to zoo.cfg of every member, and to the key and trust stores named there"
SOURCES = ("zoo.cfg on disk", "the running server's command line", "key and trust stores on each host")
_IDLE = ("sslQuorum", "secureClientPort", "portUnification")
SOON_S = 30 * 86400
"""How long before its end a certificate causes a warning."""
KINDS = (".pem", ".jks", ".p12", ".bcfks")
"""The file name endings by which ZooKeeper recognizes the kind of a store (`KeyStoreFileType`)."""


class RequiredNames(msgspec.Struct, frozen=True):
    """What a server's certificate must cover.

    `addresses`: by which others reach the server; None if no server checks them
    `strictly`: whether a missing address is a failure; otherwise it is a warning
    """

    addresses: tuple[str, ...] | None
    strictly: bool


def certificates(topology: Topology, purpose: Purpose, excused: Set[int] = frozenset()) -> GateResult:
    """Checks the members whose disks could be read, at the time of the survey."""
    servers, unread = secured_members(topology, excused)
    return _gate_result(servers, unread, topology.survey.began, required=purpose is Purpose.CHANGE)


def joiner_certificates(
    topology: Topology, host: InventoryHost, server: Server, stores: Stores, excused: Set[int] = frozenset()
) -> GateResult:
    """Checks the members and the joiner together."""
    servers, unread = secured_members(topology, excused, without=server.id)
    return _gate_result([*servers, _planned_server(host, server, stores)], unread, topology.survey.began)


def founders_certificates(hosts: Sequence[tuple[InventoryHost, Stores]], now_s: float) -> GateResult:
    """Checks the first servers of an ensemble, of which none exists yet."""
    return _gate_result([_planned_server(host, None, stores) for host, stores in hosts], [], now_s)


def _planned_server(host: InventoryHost, server: Server | None, stores: Stores) -> ServerSecurity:
    addresses = addresses_of(server) if server else (host.address,)
    idle = {k: v for k, v in flags_of(host.jvm_flags).idle.items() if k not in tls_settings(host)}
    release = Release.read(host.release or "")
    return ServerSecurity(host.name, addresses, tls_settings(host), stores, release, new=True, idle=idle)


def _gate_result(
    servers: Sequence[ServerSecurity], unread: Sequence[Evidence], now_s: float, *, required: bool = True
) -> GateResult:
    idle = list(_ignored_flags(servers))
    if not any(s.quorum or s.clients for s in servers):
        # this says nothing about servers whose disks were not read
        said = "; ".join([NO_TLS, *(str(f.evidence) for f in idle[:3]), *_unknown_flags(servers)])
        plain = gate_result(GATE, [], unread, said, SOURCES, required=required, to_know=TO_KNOW)
        return msgspec.structs.replace(plain, warnings=tuple(f.evidence for f in idle))
    # during a change to TLS, each of them must be able to use it, although some do not begin with it yet
    more = {"sslQuorum": "true"} if changes_mode(servers) else {}
    ready = [msgspec.structs.replace(s, settings={**s.settings, **more}) for s in servers]
    found = [*tls_mode_findings(servers)]
    if not any(f.fails for f in found):
        found += [*client_access_findings(servers), *_server_findings(ready, now_s), *_trusts(ready, now_s)]
    which = " and ".join(w for w, on in (("quorum", ready[0].quorum), ("client", ready[0].clients)) if on)
    passed = f"{which} TLS on {len(servers)} servers"
    return findings_result(GATE, [*found, *idle], unread, passed, SOURCES, required=required, to_know=TO_KNOW)


def _ignored_flags(servers: Sequence[ServerSecurity]) -> Iterator[Finding]:
    """Warn about TLS flags that ZooKeeper ignores.

    The operator probably believes that TLS is on.
    """
    for server in servers:
        for key in (k for k in _IDLE if k in server.idle and server.idle[k].lower() != "false"):
            what = f"-Dzookeeper.{key}={server.idle[key]} has no effect: ZooKeeper reads {key} only from zoo.cfg"
            yield Finding(server.label, what, f"write {key} into zoo.cfg of {server.label}", fails=False)


def _unknown_flags(servers: Sequence[ServerSecurity]) -> list[str]:
    """A note about servers with unknown flags, because a flag could open another port with TLS."""
    unseen = [s for s in servers if s.unseen]
    return [f"according to zoo.cfg only, because {unseen[0].unseen} on {labels(unseen)}"] if unseen else []


def _server_findings(servers: Sequence[ServerSecurity], now_s: float) -> Iterator[Finding]:
    for server in servers:
        others = [s for s in servers if s is not server] or [server]
        asked = RequiredNames(
            server.addresses if any(s.wants_names for s in others) else None,
            server.new or any(s.compares_names for s in others),
        )
        quorum = server.stores.quorum_keys
        clients = server.stores.client_keys
        if server.quorum:
            yield from _keys(server, quorum, "quorum_keys", now_s, asked)
            yield from _trust(server, server.stores.quorum_trust, "quorum_trust")
        # report a file for both purposes once; no configuration says by which names clients reach
        # the server
        if server.clients and not (server.quorum and quorum and clients and clients.path == quorum.path):
            yield from _keys(server, clients, "client_keys", now_s, RequiredNames((), server.new))
        trust = server.stores.quorum_trust
        clients_trust = server.stores.client_trust
        if server.clients and not (server.quorum and trust and clients_trust and clients_trust.path == trust.path):
            yield from _trust(server, clients_trust, "client_trust")


def _keys(
    server: ServerSecurity, store: KeyStore | None, field: str, now_s: float, asked: RequiredNames
) -> Iterator[Finding]:
    if (closed := _why_unreadable(server, store, field)) is not None:
        yield closed
    if closed is not None or store is None:
        return
    convert = "replace the key by the output of: " + shell_command("openssl pkcs8 -topk8 -nocrypt -in {}", store.path)
    match store.form:
        case KeyForm.NONE if not store.damage:
            yield Finding(server.label, f"{store.path} has no private key", f"add the key to {store.path}, as PKCS#8")
        case KeyForm.PKCS1 | KeyForm.SEC1 | KeyForm.OTHER:
            form = {"pkcs1": "PKCS#1", "sec1": "SEC1"}.get(store.form, "not PKCS#8")
            yield Finding(
                server.label, f"the private key in {store.path} is {form}; ZooKeeper reads only PKCS#8", convert
            )
        case _ if store.matches is False:
            what = f"private key and certificate in {store.path} do not belong together"
            yield Finding(server.label, what, "make the certificate of this key the first one in the file")
        case _ if store.matches is None and not store.damage and store.leaf:
            why = "the key is encrypted" if store.form is KeyForm.ENCRYPTED else store.unmatched or "no OpenSSL there"
            what = f"unknown whether key and certificate in {store.path} belong together: {why}"
            yield Finding(server.label, what, fails=False)
    if store.damage:
        yield Finding(server.label, f"{store.path}: {store.damage}", "replace it by a complete PEM file")
    if store.leaf is None:
        if not store.damage:
            yield Finding(
                server.label, f"{store.path} has no certificate", "add the certificate, followed by that of its CA"
            )
        return
    yield from _dates(server, store.leaf, store.path, now_s)
    yield from _names_covered(server, store.leaf, store.path, asked)


def _dates(server: ServerSecurity, leaf: Certificate, path: str, now_s: float) -> Iterator[Finding]:
    named = _certificate_label(leaf, path)
    renew = f"renew the certificate of {server.label}"
    if now_s > leaf.not_after:
        yield Finding(server.label, f"{named} expired on {day(leaf.not_after)}", renew)
    elif now_s < leaf.not_before:
        remedy = f"wait until then, or check the clocks; otherwise {renew}"
        yield Finding(server.label, f"{named} is not valid before {day(leaf.not_before)}", remedy)
    elif leaf.not_after - now_s < SOON_S:
        left = int((leaf.not_after - now_s) // 86400)
        yield Finding(server.label, f"{named} expires on {day(leaf.not_after)}, in {left} days", renew, fails=False)


def _names_covered(server: ServerSecurity, leaf: Certificate, path: str, asked: RequiredNames) -> Iterator[Finding]:
    """Check whether the certificate covers the server's addresses.

    A joiner's certificate must have the address in its server line. A member already takes part,
    and others may know it by a name that its address resolves to, or by no name at all.
    """
    if asked.addresses is None:
        return
    missing = [a for a in asked.addresses if not leaf.covers(a)]
    remedy = f"create a certificate with {', '.join(missing or server.addresses)} among its subject alternative names"
    if not leaf.sans:
        what = f"{_certificate_label(leaf, path)} has no subject alternative name (SAN)"
        yield Finding(server.label, what, remedy, fails=asked.strictly)
    elif missing:
        what = f"{_certificate_label(leaf, path)} does not cover {', '.join(missing)}, by which other servers reach it"
        # outside FIPS mode, ZooKeeper tries the address first, then the name that it resolves to
        resolved = any(leaf.names if ip_in(a) else leaf.addresses for a in missing)
        what = f"{what}; its SANs are {listed(leaf.sans)}"
        yield Finding(server.label, what, remedy, fails=asked.strictly and (server.new or not resolved))


def _certificate_label(leaf: Certificate, path: str) -> str:
    return f"its certificate ({leaf.subject or 'no subject'}, {path})"


def _trust(server: ServerSecurity, store: TrustStore | None, field: str) -> Iterator[Finding]:
    if (closed := _why_unreadable(server, store, field)) is not None:
        yield closed
    elif store is None:
        return
    elif store.damage:
        yield Finding(server.label, f"{store.path}: {store.damage}", "replace it by a complete PEM file")
    elif not store.certificates:
        yield Finding(server.label, f"{store.path} has no certificate", "add the certificate of the members' CA")


def _why_unreadable(server: ServerSecurity, store: KeyStore | TrustStore | None, field: str) -> Finding | None:
    """Why ZooKeeper or zkprov could not read the store; None if its content can be checked."""
    if store is None and server.new:
        variable = "zkprov_key_store" if field.endswith("_keys") else "zkprov_trust_store"
        what = f"TLS is enabled, but {variable} is not set"
        return Finding(server.label, what, f"set {variable} of {server.label} to a PEM file on that host")
    if store is None:
        # they may be system properties, which only the server's command line shows
        where = f"its zoo.cfg names no {LOCATIONS[field]}, and {server.unseen}" if server.unseen else ""
        what = where or f"neither its zoo.cfg nor its flags name a {LOCATIONS[field]}"
        return Finding(server.label, f"{what}; it was not checked", fails=False)
    if store.missing:
        remedy = "create it, readable for the user that runs ZooKeeper"
        return Finding(server.label, f"{store.path} does not exist", remedy)
    if store.problem:
        remedy = f"make {store.path} on {server.label} readable for zkprov (ansible_become), then try again"
        return Finding(server.label, f"{store.path} cannot be read ({store.problem})", remedy, fails=None)
    kind = server.settings.get(LOCATIONS[field].replace(".location", ".type"), "")
    if not kind and not store.path.lower().endswith(KINDS):
        what = f"{store.path}: its name must end with {', '.join(KINDS[:-1])} or {KINDS[-1]}, so that ZooKeeper knows its type"
        return Finding(server.label, what, f"rename it, for example to …{KINDS[0]}")
    if not store.pem_file:
        return Finding(server.label, f"{store.path} is not a PEM file, and was not checked", fails=False)
    return None


def _trusts(servers: Sequence[ServerSecurity], now_s: float) -> Iterator[Finding]:
    """Check trust between servers. Each shows its certificate to the other, whichever connects.

    Reports the joiner, otherwise the servers with the most conflicts.
    """
    if not servers[0].quorum:
        return
    pairs = {
        (shows.label, asks.label)
        for shows, asks in permutations(servers, 2)
        if (keys := shows.stores.quorum_keys) and (trust := asks.stores.quorum_trust)
        if keys.chain and trust.certificates and not leads_to(keys.chain, trust.certificates, now_s)
    }
    while pairs:
        counts = {s.label: sum(s.label in p for p in pairs) for s in servers}
        odd = max((s for s in servers if counts[s.label]), key=lambda s: (s.new, counts[s.label]))
        yield from _foreign(odd, servers, pairs)
        pairs = {p for p in pairs if odd.label not in p}


def _foreign(
    server: ServerSecurity, servers: Sequence[ServerSecurity], pairs: Set[tuple[str, str]]
) -> Iterator[Finding]:
    refuse = [s for s in servers if (server.label, s.label) in pairs]
    refused = [s for s in servers if (s.label, server.label) in pairs]
    keys = server.stores.quorum_keys
    trust = server.stores.quorum_trust
    if refuse and keys and keys.leaf:
        stores = [s.stores.quorum_trust for s in refuse]
        late = all(t and leads_to(keys.chain, t.certificates) for t in stores)
        why = "a CA's certificate in its chain has expired" if late else "none of the CAs that they trust signed it"
        what = (
            f"its certificate, signed by {keys.leaf.issuer or 'no issuer'}, is not trusted by {labels(refuse)}: {why}"
        )
        yield Finding(server.label, what, f"give {server.label} a certificate of the CA that the members trust")
    if refused and trust:
        of = ", ".join(dict.fromkeys(s.stores.quorum_keys.chain[-1].issuer for s in refused if s.stores.quorum_keys))
        what = f"{trust.path} does not trust the certificates of {labels(refused)} (signed by {of})"
        yield Finding(server.label, what, f"add the certificate of {of} to {trust.path} on {server.label}")


def day(at_s: float) -> str:
    """`2027-01-15`, UTC.

    A certificate without an end has a date beyond what Python can represent.
    """
    try:
        return datetime.fromtimestamp(at_s, UTC).strftime("%Y-%m-%d")
    except (ValueError, OverflowError, OSError):
        return "a date that is out of range"
