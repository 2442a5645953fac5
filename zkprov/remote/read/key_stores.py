"""Reads key and trust stores (PEM) without their private keys.

The result never contains a byte of a private key. It has the format of the key, whether it matches the certificate, and the certificates,
which are encoded again after a check that they are certificates.
"""

import binascii
import errno
import os
import stat

from ..files.safe_files import open_file, status_of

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
NO_PAIR = ("KEY_VALUES_MISMATCH", "KEY_TYPE_MISMATCH", "NO_CERTIFICATE_ASSIGNED")
# Errors for pairs that match, but are too weak for OpenSSL.
TOO_WEAK = ("EE_KEY_TOO_SMALL", "CA_KEY_TOO_SMALL", "CA_MD_TOO_WEAK")


def store_at(path: "str", keys: "bool", max_bytes: "int", left: "list[int]") -> "dict[str, Any]":
    """The content of a store: `key` (format), `pem`, `damage`, `matches`, `why`. See `zkprov.observe.host.files.StoreFile`.

    Otherwise `errno` and `refused`: it cannot be opened; `kind`: it is no file; `size`: it is too large. `keys`: expect a private key.
    `left`: how many characters may still be returned in total; this reduces them.
    """
    try:
        if not stat.S_ISREG(status_of(path).st_mode):
            return {"kind": "other"}
        with open_file(path) as file:
            size = os.fstat(file.fileno()).st_size
            if size > max_bytes:
                return {"size": size}
            return content_of_store(file, file.read(max_bytes), keys, left)
    except OSError as error:
        return {"errno": error.errno, "refused": getattr(error, "advice", "")}
    except ValueError:
        return {"errno": errno.ENOENT}


def content_of_store(file: "Any", data: "bytes", keys: "bool", left: "list[int]") -> "dict[str, Any]":
    if data[:4] == b"\xfe\xed\xfe\xed" or data[:2] in (b"\x30\x82", b"\x30\x80", b"\x30\x83"):
        return {"key": "not PEM"}
    form, certificates, damage = blocks(data.decode("latin-1"))
    text = "".join(certificates)
    if len(text) > left[0]:
        return {"size": len(data)}
    left[0] -= len(text)
    found = {"key": form, "pem": text, "damage": damage}  # type: dict[str, Any]
    if keys and certificates and form not in ("none", "encrypted pkcs8"):
        # the file that was read, even if another one has its name now
        matches, why = matching("/proc/self/fd/%d" % file.fileno())
        found["matches"], found["why"] = matches, why
        if why and matches is None and why not in TOO_WEAK and not damage:
            found["damage"] = "OpenSSL does not take its key (%s)" % why
    return found


def blocks(text: "str") -> "tuple[str, list[str], str]":
    """(format of the first private key, certificates as PEM, the first error in the text)."""
    form, certificates, damage = "none", [], []  # type: str, list[str], list[str]
    label, body, begun = None, [], 0  # type: str | None, list[str], int
    for number, line in enumerate(map(str.strip, text.split("\n")), 1):
        if line.startswith("-----BEGIN ") and line.endswith("-----"):
            if label is not None:
                damage.append("line %d: a block that does not end" % begun)
            label = line[11:-5]
            body = []
            begun = number
        elif line.startswith("-----END "):
            if label is None or line != "-----END %s-----" % label:
                damage.append("line %d: the end of a block that did not begin" % number)
            elif label == "CERTIFICATE":
                written = certificate("".join(body))
                if written:
                    certificates.append(written)
                else:
                    damage.append("line %d: a block that says CERTIFICATE and holds none" % begun)
            elif label.endswith("PRIVATE KEY") and form == "none":
                form = FORMS.get(label, "other")
            label = None
        elif label is not None:
            body.append(line)
    if label is not None:
        damage.append("line %d: a block that does not end" % begun)
    return form, certificates, damage[0] if damage else ""


def certificate(text: "str") -> "str":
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


def is_certificate(der: "bytes") -> "bool":
    """Whether it is a SEQUENCE of SEQUENCE, SEQUENCE and BIT STRING, and nothing else. No private key has this structure."""
    outer = element(der, 0)
    if outer is None or outer[0] != 0x30 or outer[2] != len(der):
        return False
    at, tags = outer[1], []  # type: int, list[int]
    while at < len(der) and len(tags) < 4:
        part = element(der, at)
        if part is None:
            return False
        tags.append(part[0])
        at = part[2]
    return tags == [0x30, 0x30, 0x03]


def element(der: "bytes", at: "int") -> "tuple[int, int, int] | None":
    """(tag, begin, end) of the DER value at `at`; None if it is incomplete."""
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
    return (tag, begin, begin + length) if begin + length <= len(der) else None


def matching(path: "str") -> "tuple[bool | None, str]":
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
