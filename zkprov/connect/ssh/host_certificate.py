"""Checks the certificate of a host as `ssh` does (`sshkey_cert_check_host`)."""

from __future__ import annotations

import base64

from zkprov.connect.ssh.key_format import kind_of, split_string


class HostCertificate:
    """`authority`: the key that claims to have signed it. Raises `ValueError` if it cannot be read.

    `algorithms`: those with which an authority may sign
    """

    def __init__(self, blob: bytes, algorithms: tuple[str, ...]) -> None:
        from cryptography.exceptions import UnsupportedAlgorithm
        from cryptography.hazmat.primitives import serialization as form

        self.blob = blob
        self._algorithms = algorithms
        try:
            loaded = form.load_ssh_public_identity(f"{kind_of(blob)} ".encode() + base64.b64encode(blob))
            if not isinstance(loaded, form.SSHCertificate):
                raise ValueError("not a certificate")
            line = loaded.signature_key().public_bytes(form.Encoding.OpenSSH, form.PublicFormat.OpenSSH)
        except UnsupportedAlgorithm as error:
            raise ValueError(str(error)) from None
        self._certificate = loaded
        self._is_for_host = loaded.type is form.SSHCertificateType.HOST
        self.authority = base64.b64decode(line.split()[1])

    def why_invalid(self, name: str, now: float) -> str:
        """Empty if it is valid for a host of this name. `now`: in seconds since 1970."""
        certificate = self._certificate
        if not self._is_signed():
            return "has no valid signature by one of the CASignatureAlgorithms"
        if not self._is_for_host or certificate.critical_options:
            return "is that of a user, or has critical options"
        if not certificate.valid_after <= now < certificate.valid_before:
            return "has expired" if now >= certificate.valid_before else "is not valid yet"
        if certificate.valid_principals and name.encode() not in certificate.valid_principals:
            return f"is not for the name {name}"
        return ""

    def _is_signed(self) -> bool:
        from cryptography.exceptions import InvalidSignature

        try:
            self._certificate.verify_cert_signature()
        except (InvalidSignature, ValueError):
            return False
        _, _, after_authority = self.blob.rpartition(self.authority)
        signature, _ = split_string(after_authority)
        return kind_of(signature) in self._algorithms
