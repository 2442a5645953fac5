"""Reads and writes PEM text."""

import binascii

from .content import Content
from .der import first_value, is_certificate

FORMS = {
    "PRIVATE KEY": "pkcs8",
    "ENCRYPTED PRIVATE KEY": "encrypted pkcs8",
    "RSA PRIVATE KEY": "pkcs1",
    "EC PRIVATE KEY": "sec1",
}
CERTIFICATES = ("CERTIFICATE", "TRUSTED CERTIFICATE", "X509 CERTIFICATE")
BASE64 = frozenset("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=")


def read_pem(text: str) -> Content:
    """The first private key, all certificates, and the first error in the text."""
    reader = PemReader()
    for number, line in enumerate(map(str.strip, text.split("\n")), 1):
        if line.startswith("-----BEGIN ") and line.endswith("-----"):
            reader.begin_block(line, number)
        elif line.startswith("-----END "):
            reader.end_block(line, number)
        elif reader.label is not None:
            reader.body.append(line)
    reader.check_block_has_ended()
    return reader.content


class PemReader:
    """The state of `read_pem`. `label`, `body` and `first_line` describe the open block; `label` is None between blocks."""

    __slots__ = ("body", "content", "first_line", "label")

    def __init__(self) -> None:
        self.content = Content([])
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
            self.note_damage(number, "the end of a block that did not begin")
        elif self.label in CERTIFICATES:
            der = first_value(decoded("".join(self.body)))
            if is_certificate(der):
                self.content.certificates.append(der)
            else:
                self.note_damage(self.first_line, "a block that says CERTIFICATE and holds none")
        elif self.label.endswith("PRIVATE KEY") and not self.content.key:
            self.content.key = block_of(self.label, self.body)
            self.content.key_form = FORMS.get(self.label, "other")
        self.label = None

    def check_block_has_ended(self) -> None:
        if self.label is not None:
            self.note_damage(self.first_line, "a block that does not end")

    def note_damage(self, number: int, what: str) -> None:
        self.content.damage = self.content.damage or "line %d: %s" % (number, what)


def decoded(text: str) -> bytes:
    """Empty if the text is not base64."""
    if not BASE64.issuperset(text):
        return b""
    try:
        return binascii.a2b_base64(text)
    except binascii.Error:
        return b""


def block_of(label: str, lines: "list[str]") -> str:
    return "-----BEGIN %s-----\n%s\n-----END %s-----\n" % (label, "\n".join(lines), label)


def pem_of(label: str, der: bytes) -> str:
    text = binascii.b2a_base64(der, newline=False).decode("ascii")
    return block_of(label, [text[at : at + 64] for at in range(0, len(text), 64)])


def certificates_text(content: Content) -> str:
    """The certificates, encoded again. The text has nothing else, whatever the store calls a certificate."""
    return "".join(pem_of("CERTIFICATE", der) for der in content.certificates if is_certificate(der))
