"""Reads key and trust stores (PEM) without their private keys.

The result never contains a byte of a private key. It has the format of the key, whether it matches the certificate, and the certificates,
which are encoded again after a check that they are certificates.
"""

import binascii
import errno
import os
import stat

from ..files.safe_files import open_file, status_of
from .answer_budget import AnswerBudget

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any


FORMS = {
    "PRIVATE KEY": "pkcs8",
    "ENCRYPTED PRIVATE KEY": "encrypted pkcs8",
    "RSA PRIVATE KEY": "pkcs1",
    "EC PRIVATE KEY": "sec1",
}
BASE64 = frozenset("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=")
JKS_START = b"\xfe\xed\xfe\xed"
PKCS12_STARTS = (b"\x30\x82", b"\x30\x80", b"\x30\x83")
# Tags of DER.
SEQUENCE = 0x30
BIT_STRING = 0x03
NO_PAIR = ("KEY_VALUES_MISMATCH", "KEY_TYPE_MISMATCH", "NO_CERTIFICATE_ASSIGNED")
# Errors for pairs that match, but are too weak for OpenSSL.
TOO_WEAK = ("EE_KEY_TOO_SMALL", "CA_KEY_TOO_SMALL", "CA_MD_TOO_WEAK")


def read_store(path: str, has_keys: bool, budget: AnswerBudget) -> "dict[str, Any]":
    """The content of a store: `key` (format), `pem`, `damage`, `matches`, `why`. See `zkprov.observe.host.files.StoreFile`.

    Otherwise `errno` and `refused`: it cannot be opened; `kind`: it is no file; `size`: it is too large. `has_keys`: expect a private key.
    """
    try:
        if not stat.S_ISREG(status_of(path).st_mode):
            return {"kind": "other"}
        with open_file(path) as file:
            size = os.fstat(file.fileno()).st_size
            if size > budget.max_bytes:
                return {"size": size}
            return content_of_store(file, file.read(budget.max_bytes), has_keys, budget)
    except OSError as error:
        return {"errno": error.errno, "refused": getattr(error, "advice", "")}
    except ValueError:
        return {"errno": errno.ENOENT}


def content_of_store(file: "Any", data: bytes, has_keys: bool, budget: AnswerBudget) -> "dict[str, Any]":
    if data.startswith((JKS_START, *PKCS12_STARTS)):
        return {"key": "not PEM"}
    form, certificates, damage = read_pem_blocks(data.decode("latin-1"))
    text = "".join(certificates)
    if not budget.take(len(text)):
        return {"size": len(data)}

    store = {"key": form, "pem": text, "damage": damage}  # type: dict[str, Any]
    if has_keys and certificates and form not in ("none", "encrypted pkcs8"):
        # the file that was read, even if another one has its name now
        matches, why = check_key_pair("/proc/self/fd/%d" % file.fileno())
        store["matches"] = matches
        store["why"] = why
        if why and matches is None and why not in TOO_WEAK and not damage:
            store["damage"] = "OpenSSL does not take its key (%s)" % why
    return store


def read_pem_blocks(text: str) -> "tuple[str, list[str], str]":
    """(format of the first private key, certificates as PEM, the first error in the text)."""
    reader = PemReader()
    for number, line in enumerate(map(str.strip, text.split("\n")), 1):
        if line.startswith("-----BEGIN ") and line.endswith("-----"):
            reader.begin_block(line, number)
        elif line.startswith("-----END "):
            reader.end_block(line, number)
        elif reader.label is not None:
            reader.body.append(line)
    reader.check_block_has_ended()
    first_error = reader.errors[0] if reader.errors else ""
    return reader.key_form, reader.certificates, first_error


class PemReader:
    """The state of `blocks`. `label`, `body` and `first_line` describe the open block; `label` is None between blocks."""

    __slots__ = ("body", "certificates", "errors", "first_line", "key_form", "label")

    def __init__(self) -> None:
        self.key_form = "none"
        self.certificates = []  # type: list[str]
        self.errors = []  # type: list[str]
        self.label = None  # type: str | None
        self.body = []  # type: list[str]
        self.first_line = 0

    def begin_block(self, line: str, number: int) -> None:
        self.check_block_has_ended()
        self.label = line[len("-----BEGIN ") : -len("-----")]
        self.body = []
        self.first_line = number

    def end_block(self, line: str, number: int) -> None:
        if self.label is None or line != "-----END %s-----" % self.label:
            self.errors.append("line %d: the end of a block that did not begin" % number)
        elif self.label == "CERTIFICATE":
            pem = encode_certificate("".join(self.body))
            if pem:
                self.certificates.append(pem)
            else:
                self.errors.append("line %d: a block that says CERTIFICATE and holds none" % self.first_line)
        elif self.label.endswith("PRIVATE KEY") and self.key_form == "none":
            self.key_form = FORMS.get(self.label, "other")
        self.label = None

    def check_block_has_ended(self) -> None:
        if self.label is not None:
            self.errors.append("line %d: a block that does not end" % self.first_line)


class DerValue:
    """A value in DER: its tag, and the positions of its content."""

    __slots__ = ("begin", "end", "tag")

    def __init__(self, tag: int, begin: int, end: int) -> None:
        self.tag = tag
        self.begin = begin
        self.end = end


def encode_certificate(text: str) -> str:
    """The certificate, encoded again as PEM; empty if `text` is none in base64."""
    if not BASE64.issuperset(text):
        return ""
    try:
        der = binascii.a2b_base64(text)
    except binascii.Error:
        return ""
    if not is_certificate(der):
        return ""
    plain = binascii.b2a_base64(der, newline=False).decode("ascii")
    lines = [plain[i : i + 64] for i in range(0, len(plain), 64)]
    return "-----BEGIN CERTIFICATE-----\n" + "\n".join(lines) + "\n-----END CERTIFICATE-----\n"


def is_certificate(der: bytes) -> bool:
    """Whether it is a SEQUENCE of SEQUENCE, SEQUENCE and BIT STRING, and nothing else. No private key has this structure."""
    outer = read_der_value(der, 0)
    if outer is None or outer.tag != SEQUENCE or outer.end != len(der):
        return False
    at = outer.begin
    tags = []  # type: list[int]
    while at < len(der) and len(tags) < 4:
        part = read_der_value(der, at)
        if part is None:
            return False
        tags.append(part.tag)
        at = part.end
    return tags == [SEQUENCE, SEQUENCE, BIT_STRING]


def read_der_value(der: bytes, at: int) -> "DerValue | None":
    """The value at `at`; None if it is incomplete."""
    if at + 2 > len(der):
        return None
    tag = der[at]
    length = der[at + 1]
    begin = at + 2
    if length & 0x80:
        count = length & 0x7F
        if not 1 <= count <= 4 or begin + count > len(der):
            return None
        length = int.from_bytes(der[begin : begin + count], "big")
        begin += count
    end = begin + length
    return DerValue(tag, begin, end) if end <= len(der) else None


def check_key_pair(path: str) -> "tuple[bool | None, str]":
    """Whether key and certificate match, according to OpenSSL; None and its reason if it does not say."""
    try:
        # imported only here, because it takes longer than everything else
        import ssl
    except ImportError:
        return None, ""
    try:
        # with a password callback, OpenSSL does not ask at the terminal
        ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(path, password=lambda: "")
    except ssl.SSLError as error:
        reason = error.reason or "no reason given"
        return (False, "") if reason in NO_PAIR else (None, reason)
    except (OSError, ValueError) as error:
        return None, type(error).__name__
    return True, ""
