"""Key and trust stores of each type, made by the programs that operators use, and what zkprov must say about each."""

from __future__ import annotations

import subprocess
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from tests.support.authorities import Authority, key, key_pem, lay

PASSWORD = "open sesame"


def made_by(*command: str, given: str | bytes) -> bytes:
    """The file `out` that a command makes of the file `in`."""
    with TemporaryDirectory() as folder:
        Path(folder, "in").write_bytes(given.encode() if isinstance(given, str) else given)
        subprocess.run(command, cwd=folder, check=True, capture_output=True, stdin=subprocess.DEVNULL)
        return Path(folder, "out").read_bytes()


def pkcs12(pem: str, *options: str, password: str = PASSWORD) -> bytes:
    export = ("openssl", "pkcs12", "-export", "-name", "server", "-in", "in", "-out", "out")
    return made_by(*export, "-passout", f"pass:{password}", *options, given=pem)


def converted(store: bytes, store_type: str, *options: str) -> bytes:
    """The key of a PKCS#12 store, in a store that Java has written."""
    source = ("-srckeystore", "in", "-srcstorepass", PASSWORD, "-srcalias", "server")
    target = ("-destkeystore", "out", "-deststorepass", PASSWORD, "-deststoretype", store_type)
    return made_by("keytool", "-importkeystore", *source, *target, *options, given=store)


@cache
def trust_store(*authorities: str, store_type: str = "PKCS12", password: str = PASSWORD) -> bytes:
    with TemporaryDirectory() as folder:
        store = Path(folder, "store")
        for number, pem in enumerate(authorities):
            source = ("-noprompt", "-alias", f"ca{number}", "-file", str(lay(Path(folder), "ca.pem", pem)))
            target = ("-keystore", str(store), "-storetype", store_type, "-storepass", password)
            subprocess.run(["keytool", "-importcert", *source, *target], check=True, capture_output=True)
        return store.read_bytes()


class Sample(NamedTuple):
    """`name`: of the file; it begins with `keys` or `trust`. `fault`: a part of zkprov's finding; empty if ZooKeeper loads it."""

    name: str
    content: bytes
    fault: str = ""
    password: str = PASSWORD
    type: str = ""


CA = Authority()
BETWEEN = Authority("between", by=CA)


@cache
def samples() -> list[Sample]:
    """Each key store that opens has a certificate for zk1, signed by `BETWEEN`. Each trust store that opens has `CA`."""
    chain = BETWEEN.certificate_of("zk1") + BETWEEN.pem
    plain = key_pem(key("server")) + chain
    encrypt = ("openssl", "pkcs8", "-topk8", "-v1", "PBE-SHA1-3DES", "-in", "in", "-out", "out")
    encrypted = made_by(*encrypt, "-passout", f"pass:{PASSWORD}", given=plain) + chain.encode()
    p12 = pkcs12(plain + Authority("unrelated").pem)
    legacy = pkcs12(plain, "-legacy")
    jks = converted(p12, "JKS")
    trust_p12 = trust_store(CA.pem)
    trust_jks = trust_store(CA.pem, store_type="JKS")
    trust_out = ("openssl", "x509", "-trustout", "-addtrust", "serverAuth", "-in", "in", "-out", "out")
    wrong = "does not open"
    unset = "needs a password"
    return [
        Sample("keys.p12", p12),
        Sample("keys-of-java.p12", converted(p12, "PKCS12")),
        Sample("keys-legacy.p12", legacy),
        Sample("keys-empty-password.p12", pkcs12(plain, password=""), password=""),
        Sample("keys.jks", jks),
        Sample("keys-pkcs12.jks", p12),
        Sample("keys-jks.p12", jks),
        Sample("keys.store", p12, type="pkcs12"),
        Sample("keys-encrypted.pem", encrypted),
        Sample("keys-wrong.p12", p12, wrong, "another"),
        Sample("keys-legacy-wrong.p12", legacy, wrong, "another"),
        Sample("keys-wrong.jks", jks, wrong, "another"),
        Sample("keys-wrong.pem", encrypted, wrong, "another"),
        Sample("keys-unset.p12", p12, unset, ""),
        Sample("keys-unset.pem", encrypted, unset, ""),
        Sample("keys-plain.pem", plain.encode(), "is not encrypted"),
        Sample("keys-two-passwords.jks", converted(p12, "JKS", "-destkeypass", "another"), "another password"),
        Sample("keys-cut.p12", p12[:-30], "not a complete PKCS#12 store"),
        Sample("keys-cut.jks", jks[:-30], "not a complete JKS store"),
        Sample("keys-binary.pem", p12, "it is a binary file"),
        Sample("keys-text.p12", plain.encode(), "no such store"),
        Sample("keys-no-such-type.p12", p12, "its type is none of", type="P12"),
        Sample("keys-none.p12", trust_p12, "has no private key"),
        Sample("trust.p12", trust_p12),
        Sample("trust.jks", trust_jks),
        Sample("trust.pem", CA.pem.encode()),
        Sample("trust-trusted.pem", made_by(*trust_out, given=CA.pem)),
        Sample("trust-wrong.p12", trust_p12, wrong, "another"),
        Sample("trust-unset.p12", trust_p12, unset, ""),
        Sample("trust-unset.jks", trust_jks, unset, ""),
        Sample("trust-of-openssl.p12", pkcs12(CA.pem, "-nokeys"), "Java trusts none"),
        Sample("trust-with-key.p12", p12, "Java trusts none"),
        Sample("trust-with-key.jks", jks, "has no certificate"),
    ]
