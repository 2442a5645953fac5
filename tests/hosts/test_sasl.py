"""Machines with SASL for servers and clients refuse all others, and only ZooKeeper's user can read the passwords."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest
from kazoo.exceptions import KazooException

from tests.hosts.operator import QUICK, Operator
from tests.real.arguments import Arguments
from tests.real.driver import nobody_gets_in
from zkprov.connect.kazoo_client import close, connect
from zkprov.connect.keyring import Credentials, Keyring

pytestmark = pytest.mark.real
QUORUM = "c4nary-of-the-quorum"
OURS = "c4nary-of-zkprov"
KAFKA = "c4nary-of-kafka"
JAAS = "/etc/zookeeper/jaas.conf"


@pytest.mark.timeout(600)
def test_with_sasl_unauthenticated_clients_get_nothing(
    operator: Callable[[int], Operator], monkeypatch: pytest.MonkeyPatch
) -> None:
    """One server, and a second. No super user but by SASL."""
    joiner = "zk2"
    made = operator(2)
    variables: dict[str, Any] = {
        "zkprov_super_password": None,
        "zkprov_quorum_sasl": True,
        "zkprov_quorum_sasl_password": QUORUM,
        "zkprov_client_sasl": True,
        "zkprov_sasl_password": OURS,
        "zkprov_sasl_users": {"kafka": KAFKA},
        "zkprov_enforce_auth": True,
    }
    made.zkprov.secrets = (QUORUM, OURS, KAFKA)
    with Arguments(QUORUM, OURS, KAFKA) as seen:
        zkprov = made.of(1, **variables)
        zkprov("bootstrap", *QUICK, timeout_s=300).expect(0)
        zkprov = made.of(2, **variables)
        with monkeypatch.context() as wrong:
            wrong.setenv("ZKPROV_QUORUM_SASL_PASSWORD", "another")
            zkprov("add-node", joiner, *QUICK).expect(
                4, "its password for other servers (user zookeeper) differs from the one"
            )
        made.machines[joiner].shell("test ! -e /opt/zookeeper && test ! -e /var/lib/zookeeper")
        zkprov("add-node", joiner, *QUICK, timeout_s=200).expect(0, "has the members {1,2}")
        zkprov("plan", "configure", "--detailed-exitcode").expect(0, "no drift")
    assert seen.looks and not {s for s in seen.seen if "ZKPROV_QUORUM" not in s}, seen.seen

    at = made.host(1).client
    nobody_gets_in(at)
    kafka = connect([at], Keyring.for_addresses([at], Credentials(sasl=("kafka", KAFKA))))
    try:
        assert "zkprov" in kafka.get_children("/")
        with pytest.raises(KazooException):
            kafka.set("/zkprov/ensemble", b"mine")
    finally:
        close(kafka)

    for file in (p for p in made.folder.rglob("*") if p.is_file() and p != made.inventory and p.stat().st_size < 10**7):
        if "machines" not in file.relative_to(made.folder).parts[0]:
            assert not any(s.encode() in file.read_bytes() for s in made.zkprov.secrets), file
    for machine in made.machines:
        assert machine.shell(f"stat -c '%U %a' {JAAS}").split() == ["zookeeper", "600"]
        words = " ".join(f"-e '{secret}'" for secret in made.zkprov.secrets)
        held = machine.shell(f"grep -rlF {words} /etc /var /opt /tmp /root /home /run 2>/dev/null || true").split()
        assert held == [JAAS], held
        machine.shell(f"! journalctl --no-pager | grep -F {words}")
