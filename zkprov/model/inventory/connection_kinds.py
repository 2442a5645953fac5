"""What the values of `ansible_connection` mean to zkprov."""

from __future__ import annotations

from enum import Enum, auto


class ConnectionKind(Enum):
    LOCAL = auto()
    SSH = auto()
    OTHER = auto()  # Ansible knows it; zkprov asks the server's ports, but neither reads nor changes the host
    UNKNOWN = auto()


_LOCAL = frozenset({"local", "ansible.builtin.local", "ansible.legacy.local", "mitogen_local"})
_SSH = frozenset({"ssh", "smart", "paramiko", "paramiko_ssh", "libssh", "mitogen_ssh"})
# Ansible's own, and those of collections that it finds by their short names (`ansible_builtin_runtime.yml`).
# fmt: off
_OTHER = frozenset({
    "winrm", "psrp", "aws_ssm", "buildah", "chroot", "docker", "funcd", "httpapi", "iocage", "jail", "kubectl",
    "libvirt_lxc", "lxc", "lxd", "napalm", "netconf", "network_cli", "oc", "persistent", "podman", "qubes",
    "saltstack", "vmware_tools", "zone",
})
# fmt: on
KNOWN_NAMES = _LOCAL | _SSH | _OTHER


def connection_kind(name: str) -> ConnectionKind:
    """The kind of a connection plugin, by its short or its fully qualified name. Case matters, as in Ansible."""
    short = name.rpartition(".")[2]
    is_qualified = name.count(".") >= 2
    if short != name and not is_qualified:
        return ConnectionKind.UNKNOWN
    if short in _SSH:
        return ConnectionKind.SSH
    if name in _LOCAL:
        return ConnectionKind.LOCAL
    if short in _OTHER or short.startswith("mitogen_"):
        return ConnectionKind.OTHER
    # any collection may have a plugin, and `ansible.legacy.` names one of the operator's own
    is_own_plugin = is_qualified and not name.startswith("ansible.builtin.")
    return ConnectionKind.OTHER if is_own_plugin else ConnectionKind.UNKNOWN
