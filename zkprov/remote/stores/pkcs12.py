"""Opens a PKCS#12 store with the host's `openssl`, and takes from it what Java would (`sun.security.pkcs12.PKCS12KeyStore`)."""

import hashlib
import hmac
import re
import subprocess

from .content import SEVERAL_KEYS, WRONG_PASSWORD, Content, Damaged, Locked, StoreUndecided, Unchecked
from .der import ISSUER, SUBJECT, name_in, sequence_in
from .memory_file import memory_file
from .pem import read_pem

OPENSSL_S = 20.0
BLOCK = re.compile(r"(?m)(^-----BEGIN [^\n]*\n[^-]*^-----END [^\n]*)")
"""What openssl prints for a key or a certificate, after its attributes."""
TRUSTED = re.compile(r"(?m)^ +(2\.16\.840\.1\.113894\.746875\.1\.1|Trusted key usage)")
"""The attribute without which Java trusts no certificate. OpenSSL has a name for it from 3.2 on."""
KEY_ID = re.compile(r"(?m)^ +localKeyID:(.*)")
DIGESTS = {
    "2b0e03021a": "sha1",
    "608648016503040201": "sha256",
    "608648016503040202": "sha384",
    "608648016503040203": "sha512",
}
"""By their object identifiers."""
MOST_ITERATIONS = 1_000_000
UNKNOWN_LENGTH = b"\x30\x80"
"""The start of a store in BER, which Java and OpenSSL read too."""


class Bag:
    """A key or a certificate with its attributes."""

    def __init__(self, before: str, block: str) -> None:
        # a secret key of Java has attributes, but no block
        attributes = before.rpartition("Bag Attributes")[2]
        self.content = read_pem(block)
        self.is_trusted = TRUSTED.search(attributes) is not None
        self.key_id = "".join(KEY_ID.findall(attributes)).strip()


def open_pkcs12(data: bytes, password: str, has_keys: bool) -> Content:
    """Raises `NotOpened` and `StoreUndecided`."""
    try:
        text = run_openssl(data, password, has_keys)
    except Unchecked:
        # openssl has one exit code for all failures
        check_password(data, password)
        raise
    parts = BLOCK.split(text)
    bags = [Bag(before, block) for before, block in zip(parts[::2], parts[1::2])]
    return key_entry(bags) if has_keys else trusted_entries(bags)


def run_openssl(data: bytes, password: str, has_keys: bool) -> str:
    """Raises `Unchecked` and `StoreUndecided`."""
    command = ["openssl", "pkcs12", "-nodes" if has_keys else "-nokeys"]
    # OpenSSL 3 needs the option for the ciphers of Java 8, and older releases reject it
    for options in ([], ["-legacy"]):
        try:
            with memory_file(password.encode("utf-8", "replace") + b"\n") as file:
                done = subprocess.run(
                    [*command, *options, "-passin", "fd:%d" % file.fileno()],
                    input=data,
                    stdout=subprocess.PIPE,
                    stderr=subprocess.DEVNULL,
                    pass_fds=[file.fileno()],
                    timeout=OPENSSL_S,
                    check=False,
                )
        except FileNotFoundError:
            raise Unchecked("its host has no openssl") from None
        except PermissionError:
            break
        except OSError as error:
            raise StoreUndecided("openssl cannot be run: %s" % error.strerror) from None
        except subprocess.TimeoutExpired:
            raise StoreUndecided("openssl did not end within %.0f s" % OPENSSL_S) from None
        if done.returncode < 0:
            raise StoreUndecided("openssl was ended by a signal")
        if done.returncode == 0:
            return done.stdout.decode("latin-1")
    raise Unchecked("openssl cannot open it")


def check_password(data: bytes, password: str) -> None:
    """Raises `Locked` if the store's checksum (MAC) shows that the password is wrong, and `Damaged` if it is no store."""
    if data.startswith(UNKNOWN_LENGTH):
        return
    try:
        _, signed, *checksums = sequence_in(data)
        if not checksums:
            return
        content = signed.parts()[1].parts()[0].content
        result, salt, *count = checksums[0].parts()
        algorithm, checksum = result.parts()
        digest = DIGESTS.get(algorithm.parts()[0].content.hex())
    except (ValueError, IndexError):
        raise Damaged("it is not a complete PKCS#12 store") from None

    iterations = count[0].number() if count else 1
    if digest is None or iterations > MOST_ITERATIONS:
        return
    terminated = (password + "\0").encode("utf-16-be", "replace")
    # programs encode an empty password in two ways
    secrets = [terminated] if password else [terminated, b""]
    keys = [checksum_key(digest, secret, salt.content, iterations) for secret in secrets]
    if all(hmac.new(key, content, digest).digest() != checksum.content for key in keys):
        raise Locked(WRONG_PASSWORD)


def checksum_key(digest: str, secret: bytes, salt: bytes, iterations: int) -> bytes:
    """RFC 7292, appendix B.2."""
    size = hashlib.new(digest).block_size

    def in_whole_blocks(part: bytes) -> bytes:
        length = len(part) + -len(part) % size
        return (part * size)[:length]

    key = b"\x03" * size + in_whole_blocks(salt) + in_whole_blocks(secret)
    for _ in range(iterations):
        key = hashlib.new(digest, key).digest()
    return key


def trusted_entries(bags: "list[Bag]") -> Content:
    trusted = [der for bag in bags if bag.is_trusted for der in bag.content.certificates]
    if bags and not trusted:
        raise Damaged("Java trusts none of its certificates, because keytool -importcert has not added them")
    return Content(trusted)


def key_entry(bags: "list[Bag]") -> Content:
    keys = [bag for bag in bags if bag.content.key]
    if not keys:
        return Content([])
    if len(keys) > 1:
        raise Unchecked(SEVERAL_KEYS)
    key = keys[0]
    own_first = sorted(bags, key=lambda bag: bag.key_id != key.key_id)
    certificates = [der for bag in own_first for der in bag.content.certificates]
    return Content(chain_in(certificates), key.content.key, "pkcs8")


def chain_in(certificates: "list[bytes]") -> "list[bytes]":
    """The first certificate, followed by its issuers among the others."""
    chain = certificates[:1]
    try:
        by_subject = {name_in(der, SUBJECT): der for der in certificates}
        while chain:
            issuer = by_subject.get(name_in(chain[-1], ISSUER))
            if issuer is None or issuer in chain:
                break
            chain.append(issuer)
    except (ValueError, IndexError):
        raise Damaged("one of its certificates cannot be parsed") from None
    return chain
