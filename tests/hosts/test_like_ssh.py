"""zkprov logs in exactly where `ssh` does. Each set-up is tried with both, against a real sshd."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.hosts.machines import Machines
from tests.real.driver import wait_for
from tests.support.fido_key import FIDO_KEY
from tests.support.pace import patient
from zkprov.connect.ssh.connections import Connections
from zkprov.model.errors import UnreachableError
from zkprov.model.inventory.hosts import Access, InventoryHost

PORT = 2222
KEYS = """
for key in ca other good signed host; do ssh-keygen -q -N '' -t ed25519 -f $key; done
for key in rsa good_rsa; do ssh-keygen -q -N '' -t rsa -b 2048 -f $key; done
ssh-keygen -q -N '' -t ecdsa -f good_ecdsa
cat good.pub good_rsa.pub good_ecdsa.pub >authorized_keys
ssh-keygen -q -s ca -I test -n ops signed.pub rsa.pub
ssh-keygen -q -s ca -I test -h -n zk host.pub
echo "zk $(cat host.pub)" >known_hosts
echo "@cert-authority * $(cat ca.pub)" >authority
"""
SSHD = f"""
Port {PORT}
PidFile /run/test-sshd.pid
HostKey /etc/test-sshd/host
HostCertificate /etc/test-sshd/host-cert.pub
TrustedUserCAKeys /etc/test-sshd/ca.pub
AuthorizedKeysFile /etc/test-sshd/authorized_keys
UsePAM yes
"""
FDPASS = """
import socket, sys
peer = socket.create_connection((sys.argv[1], sys.argv[2]))
socket.send_fds(socket.socket(fileno=1), [b"0"], [peer.fileno()])
"""
RELAY = """
import os, select, socket, sys, time
time.sleep(11)
peer = socket.create_connection((sys.argv[1], sys.argv[2]))
while True:
    source = select.select([0, peer.fileno()], [], [])[0][0]
    if not os.write(1 if source else peer.fileno(), os.read(source, 4096)):
        break
"""


class SetUp(NamedTuple):
    """`options`: lines of ssh_config, with `./` for the folder. `refusal`: empty if both log in.

    `sshd`: further lines of sshd_config. `only_ssh`: whether `ssh` logs in despite zkprov's refusal.
    """

    options: str
    prepare: str = ""
    refusal: str = ""
    sshd: str = ""
    only_ssh: bool = False


GOOD = "IdentityFile ./good; "
ONLY = "IdentitiesOnly yes; IdentityFile "
BY_AUTHORITY = GOOD + "UserKnownHostsFile ./authority"
SIGN_HOST = "ssh-keygen -q -I test -n zk {} host.pub"
POST_QUANTUM = "KexAlgorithms sntrup761x25519-sha512@openssh.com"
TWO_KEYS = "AuthenticationMethods publickey,publickey"
SET_UPS = {
    "a key": SetUp(GOOD),
    "another key": SetUp("IdentityFile ./other", refusal="none of these keys"),
    "an unused FIDO key": SetUp("IdentityFile ./id_ed25519_sk; " + GOOD),
    "only a FIDO key": SetUp("IdentityFile ./id_ed25519_sk", refusal="FIDO device"),
    "RSA as PKCS#8": SetUp("IdentityFile ./good_rsa", "ssh-keygen -p -N '' -m PKCS8 -f good_rsa"),
    "ECDSA as PKCS#8": SetUp("IdentityFile ./good_ecdsa", "ssh-keygen -p -N '' -m PKCS8 -f good_ecdsa"),
    "PEM with a passphrase": SetUp(
        "IdentityFile ./good_rsa", "ssh-keygen -p -N secret -m PEM -f good_rsa", "passphrase"
    ),
    "a certificate": SetUp("IdentityFile ./rsa"),
    "CertificateFile": SetUp("IdentityFile ./signed; CertificateFile ./moved", "mv signed-cert.pub moved"),
    "a certificate in the agent": SetUp(ONLY + "./signed", "ssh-add signed; rm signed"),
    "an unnamed certificate": SetUp(ONLY + "./signed", "ssh-add signed; rm signed-cert.pub", "none of these keys"),
    "only its key in the agent": SetUp("IdentityFile ./signed", "ssh-add -k signed; rm signed"),
    "an RSA certificate in the agent": SetUp("IdentityFile ./other", "ssh-add rsa; ssh-add -dk rsa"),
    "an expired certificate beside a key": SetUp(GOOD, "ssh-keygen -s ca -I old -n ops -V -2d:-1d good.pub"),
    "a public key selects from the agent": SetUp(ONLY + "./good.pub", "ssh-add other good; rm good"),
    "keys that need a confirmation": SetUp("IdentityFile none", "ssh-add -c other host; ssh-add good"),
    "a smart card": SetUp("IdentityFile ./other; PKCS11Provider ./missing.so", refusal="PKCS11Provider"),
    "an authority": SetUp(BY_AUTHORITY),
    "another authority": SetUp(BY_AUTHORITY, SIGN_HOST.format("-h -s other"), "is unknown"),
    "another name": SetUp(BY_AUTHORITY + "; HostKeyAlias elsewhere", refusal="not for the name"),
    "an expired host": SetUp(BY_AUTHORITY, SIGN_HOST.format("-h -s ca -V -2d:-1d"), "has expired"),
    "an expired host with a known key": SetUp(BY_AUTHORITY + " ./known_hosts", SIGN_HOST.format("-h -s ca -V -2d:-1d")),
    "a user's certificate on a host": SetUp(BY_AUTHORITY, SIGN_HOST.format("-s ca"), "its host"),
    "a signature with SHA-1": SetUp(
        BY_AUTHORITY,
        SIGN_HOST.format("-h -s rsa -t ssh-rsa") + '; echo "@cert-authority * $(cat rsa.pub)" >authority',
        "CASignatureAlgorithms",
    ),
    "a revoked authority": SetUp(BY_AUTHORITY, 'echo "@revoked * $(cat ca.pub)" >>authority', "revoked"),
    "KnownHostsCommand": SetUp(GOOD + "UserKnownHostsFile none; KnownHostsCommand /bin/sed -n /%H/p ./known_hosts"),
    "a failing KnownHostsCommand": SetUp(GOOD + "KnownHostsCommand /bin/false", refusal="KnownHostsCommand"),
    "text after a key": SetUp(GOOD, "echo deploy key >>good"),
    "a limit on authorities": SetUp(BY_AUTHORITY + "; CASignatureAlgorithms rsa-sha2-512", refusal="CASignature"),
    "a limit on host keys": SetUp(BY_AUTHORITY + "; HostKeyAlgorithms ssh-ed25519", refusal="is unknown"),
    "a certificate in known_hosts is revoked": SetUp(
        BY_AUTHORITY, 'echo "@revoked * $(cat host-cert.pub)" >>authority', "revoked"
    ),
    "the certificate of a key is revoked": SetUp(GOOD + "RevokedHostKeys ./host-cert.pub", refusal="revoked"),
    "a list in another format": SetUp(GOOD + "RevokedHostKeys ./list", "ssh-keygen -ef rsa.pub >list", "no public key"),
    "a revoked key": SetUp(GOOD + "RevokedHostKeys ./host.pub", refusal="revoked"),
    "another revoked key": SetUp(GOOD + "RevokedHostKeys ./other.pub"),
    "a revocation list": SetUp(GOOD + "RevokedHostKeys ./list", "ssh-keygen -k -f list host.pub", "revoked"),
    "a revoked certificate": SetUp(
        BY_AUTHORITY + "; RevokedHostKeys ./list", "ssh-keygen -k -f list host-cert.pub", "revoked"
    ),
    "another revocation list": SetUp(GOOD + "RevokedHostKeys ./list", "ssh-keygen -k -f list other.pub"),
    "no revocation list": SetUp(GOOD + "RevokedHostKeys ./missing", refusal="RevokedHostKeys"),
    "sshd with only new key exchanges": SetUp(GOOD, sshd=POST_QUANTUM + ",curve25519-sha256"),
    "sshd with only sntrup": SetUp(GOOD, sshd=POST_QUANTUM, refusal="KexAlgorithms .* sntrup761", only_ssh=True),
    "sshd with only ChaCha20": SetUp(
        GOOD, sshd="Ciphers chacha20-poly1305@openssh.com", refusal="Ciphers .* chacha20", only_ssh=True
    ),
    "sshd with only UMAC": SetUp(GOOD, sshd="MACs umac-128-etm@openssh.com", refusal="MACs .* umac", only_ssh=True),
    "two keys": SetUp(GOOD + "IdentityFile ./other; IdentityFile ./good_rsa", sshd=TWO_KEYS),
    "two keys in the agent": SetUp("IdentityFile none", "ssh-add good good_ecdsa other", sshd=TWO_KEYS),
    "one of two keys": SetUp(GOOD, sshd=TWO_KEYS, refusal="requires another key"),
    "ProxyUseFdpass": SetUp(
        GOOD + f"ProxyUseFdpass yes; ProxyCommand {sys.executable} ./fdpass.py %h %p",
        refusal="does not follow ProxyUseFdpass",
        only_ssh=True,
    ),
    "a slow proxy": SetUp(GOOD + f"ConnectTimeout 60; ProxyCommand {sys.executable} ./relay.py %h %p"),
}


@pytest.fixture(scope="module")
def key_folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("keys")
    subprocess.run(["sh", "-ec", KEYS], cwd=folder, check=True)
    for name, text in {"sshd_config": SSHD, "relay.py": RELAY, "fdpass.py": FDPASS, "id_ed25519_sk": FIDO_KEY}.items():
        (folder / name).touch(0o600)
        (folder / name).write_text(text)
    return folder


@pytest.fixture
def _agent(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """It refuses each signature that needs a confirmation."""
    socket = tmp_path_factory.mktemp("a") / "s"
    monkeypatch.setenv("SSH_AUTH_SOCK", str(socket))
    with subprocess.Popen(["ssh-agent", "-D", "-a", socket], env={**os.environ, "SSH_ASKPASS": "/bin/false"}) as agent:
        wait_for(socket.exists, 20, "the agent")
        yield
        agent.terminate()


@pytest.mark.usefixtures("_agent")
@pytest.mark.parametrize("name", SET_UPS)
def test_zkprov_logs_in_where_ssh_does(shared_machines: Machines, key_folder: Path, tmp_path: Path, name: str) -> None:
    set_up = SET_UPS[name]
    machine = shared_machines[0]
    for_sshd = f"cp -a host* ca.pub authorized_keys sshd_config {machine.root}/etc/test-sshd"
    machine.shell("install -d -m 755 /etc/test-sshd")
    subprocess.run(["sh", "-ec", f"cp -a {key_folder}/* .\n{set_up.prepare}\n{for_sshd}"], cwd=tmp_path, check=True)
    machine.shell(f"""
        echo '{set_up.sshd}' >>/etc/test-sshd/sshd_config
        if systemctl is-active -q test-sshd; then
            systemctl restart test-sshd
        else
            systemd-run -q -u test-sshd -p Type=notify -p StartLimitIntervalSec=0 \\
                /usr/sbin/sshd -D -f /etc/test-sshd/sshd_config
        fi
    """)
    usual = (
        f"User ops; Port {PORT}; HostKeyAlias zk; UserKnownHostsFile ./known_hosts; BatchMode yes; UpdateHostKeys no"
    )
    config = tmp_path / "config"
    config.write_text(f"{set_up.options}; {usual}\n".replace("; ", "\n").replace(" ./", f" {tmp_path}/"))

    judge = subprocess.run(["ssh", "-nF", config, machine.address, "true"], capture_output=True, check=False)
    assert (judge.returncode == 0) == (set_up.only_ssh or not set_up.refusal), judge.stderr
    host = InventoryHost(machine.name, machine.address, access=Access(machine.address))
    with Connections(config=str(config), timeout_s=10 if "ProxyCommand" in set_up.options else patient(10)) as ssh:
        if not set_up.refusal:
            assert ssh.run(host, "print('{}')", {}) == {}
        else:
            with pytest.raises(UnreachableError, match=set_up.refusal):
                ssh.run(host, "print('{}')", {})
