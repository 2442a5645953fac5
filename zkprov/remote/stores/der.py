"""Reads values in DER, the binary format of certificates, keys and PKCS#12 stores."""

SEQUENCE = 0x30
BIT_STRING = 0x03
ISSUER = -4
SUBJECT = -2
"""The positions of the names in a certificate, counted back from behind its public key."""


class DerValue:
    """A value in DER: its tag, and its bytes without the tag and the length."""

    __slots__ = ("content", "tag")

    def __init__(self, tag: int, content: bytes) -> None:
        self.tag = tag
        self.content = content

    def parts(self) -> "list[DerValue]":
        return values_in(self.content)

    def number(self) -> int:
        return int.from_bytes(self.content, "big")


def values_in(der: bytes) -> "list[DerValue]":
    """The values that follow each other. Raises ValueError if one is incomplete."""
    values = []
    at = 0
    while at < len(der):
        tag, length = der[at : at + 2]
        begin = at + 2
        if length & 0x80:
            count = length & 0x7F
            if not 1 <= count <= 4:
                raise ValueError("invalid length")
            length = int.from_bytes(der[begin : begin + count], "big")
            begin += count
        at = begin + length
        if at > len(der):
            raise ValueError("incomplete value")
        values.append(DerValue(tag, der[begin:at]))
    return values


def first_value(der: bytes) -> bytes:
    """Without what follows it, as the uses that OpenSSL appends to a trusted certificate. A certificate's length has 1 to 4 bytes."""
    count = der[1] & 0x7F if der[1:2] > b"\x80" else 0
    return der[: 2 + count + int.from_bytes(der[2 : 2 + count], "big")] if count else der


def sequence_in(der: bytes) -> "list[DerValue]":
    """The parts of the one SEQUENCE that `der` is. Raises ValueError for anything else."""
    (outer,) = values_in(der)
    if outer.tag != SEQUENCE:
        raise ValueError("no sequence")
    return outer.parts()


def is_certificate(der: bytes) -> bool:
    """Whether it is a SEQUENCE of SEQUENCE, SEQUENCE and BIT STRING, and nothing else. No private key has this structure."""
    try:
        return [part.tag for part in sequence_in(der)] == [SEQUENCE, SEQUENCE, BIT_STRING]
    except ValueError:
        return False


def name_in(certificate: bytes, position: int) -> bytes:
    """The `ISSUER` or the `SUBJECT`. Raises ValueError or IndexError for a damaged certificate."""
    sequences = [field for field in sequence_in(certificate)[0].parts() if field.tag == SEQUENCE]
    return sequences[position].content
