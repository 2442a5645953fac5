"""Makes the page about an inventory's variables. Names and defaults come from the code, and
the meanings are written here.
"""

from __future__ import annotations

from collections.abc import Iterator
from enum import StrEnum
from typing import NamedTuple

import msgspec

from zkprov.inventory import host_variables
from zkprov.inventory.validators import READERS
from zkprov.model.cluster.server import Role
from zkprov.model.inventory.container import Runtime
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.security.tls_mode import TlsMode


def _choices(kind: type[StrEnum]) -> str:
    """All values of an enumeration, as "`a`, `b` or `c`"."""
    *others, last = (f"`{value}`" for value in kind)
    return f"{', '.join(others)} or {last}"


KINDS = {
    "address_of": "host name or address",
    "_admin_port": "port, or 0 for none",
    "_client_host": "host name or address, or empty",
    "truth_of": "true or false",
    "_further_addresses": "list of `HOST` or `HOST:PORT:PORT`",
    "_folder": "absolute path",
    "_folders": "absolute path, or a list of them",
    "_compose_files": "absolute path, or a list of them",
    "_java": "program or absolute path",
    "_classpath": "list of absolute paths",
    "_flags": "list of JVM flags",
    "_settings": "dictionary",
    "_setting_names": "list of names",
    "_command": "command",
    "_archive": "URL or absolute path",
    "_sha512": "SHA-512, in hex",
    "_unit": "name of a systemd unit",
    "_heap": "size, like 512m or 4g",
    "_sasl_users": "dictionary of names and passwords",
    "_releases": "dictionary",
    "_stopped": "`stopped`",
    "_is_absent": "`present` or `absent`",
}
"""What the readers accept, by the name of the function."""
FIELD_KINDS = {
    "id": "[0 or more](settings.md#server-ids), usually 1 to 255",
    "release": "release, like 3.9.7",
    "role": _choices(Role),
    "user": "name of a user",
    "posture": _choices(TlsMode),
    "super_dn": "subject (RFC 2253)",
    "quorum_sasl_user": "name",
    "sasl_user": "name",
    "kerberos_service": "principal",
    "container_runtime": _choices(Runtime),
    **dict.fromkeys(("container_name", "compose_service", "compose_project"), "name"),
    "backup_keep": "1 to 1000",
    "quorum_group": "0 to 1000000",
    "quorum_weight": "0 to 1000000",
    **dict.fromkeys(("client_port", "quorum_port", "election_port", "secure_client_port"), "port"),
}
"""What the other variables may be, by the field of the host."""

OTHERS = {
    "zkprov_archive_keyring": ("absolute path", "none"),
    "zkprov_java_package": (
        "name of a package",
        "`default-jre-headless` (Debian, Ubuntu), `openjdk-17-jre-headless` (if that is too old for the release), "
        "`java-17-openjdk-headless` (RHEL 8 and 9), "
        "`java-21-openjdk-headless` (RHEL 10), `java-17-amazon-corretto-headless` (Amazon Linux)",
    ),
    "zkprov_stop_timeout": ("seconds", "`30`"),
    "zkprov_auth_file": ("absolute path", "none"),
    "zkprov_super_password": ("text", "none"),
    "zkprov_lab": ("true or false", "`false`"),
    "zkprov_ensemble": ("name of a group", "none"),
    "zkprov_canary": ("true or false", "`false`"),
    "zkprov_dependents": ("list", "none"),
    "zkprov_ca_file": ("absolute path", "none"),
    "zkprov_cert_file": ("absolute path", "none"),
    "zkprov_key_file": ("absolute path", "none"),
    "zkprov_quorum_sasl_password": ("text", "none"),
    "zkprov_quorum_sasl_password_file": ("absolute path", "none"),
    "zkprov_sasl_password": ("text", "none"),
    "zkprov_sasl_password_file": ("absolute path", "none"),
}
"""Variables without a field of `InventoryHost` → (kind, default)."""

DEFAULTS = {
    "zkprov_id": "the lowest id that was never used",
    "zkprov_address": "`ansible_host`, otherwise the host's name",
    "zkprov_data_log_dir": "`zkprov_data_dir`",
    "zkprov_client_host": "all addresses",
    "zkprov_release": "the release in the name of `zkprov_archive`",
    "zkprov_config_file": "`zoo.cfg` in `zkprov_config_dir`",
    "zkprov_heap": "a third of the memory, at most 4 GB",
    "zkprov_backup_dir": "`zkprov_data_dir` + `.backups`",
    "zkprov_quorum_weight": "`1`",
    "zkprov_state": "`present`",
    "zkprov_compose_project": "that of the present container, otherwise Compose's default",
    "zkprov_compose_env_file": "that of the present container, otherwise `.env`",
}
"""Defaults that the field itself does not have."""


class Section(NamedTuple):
    """The variables for one task. `meanings`: variable → whole sentences."""

    title: str
    introduction: str
    meanings: dict[str, str]


SECTIONS = (
    Section(
        "The essentials",
        (
            "`bootstrap` and `add-node` need these to install a server on an empty host. `status` and `check` need "
            "none of them."
        ),
        {
            "zkprov_release": (
                "`bootstrap` installs this release, and `plan configure` expects it. A joiner gets the release that "
                "the members run. After you change this value, `sync` upgrades the members."
            ),
            "zkprov_archive": (
                "zkprov installs the release from this official `apache-zookeeper-…-bin.tar.gz`. A path means a file "
                "on this machine. A URL must be reachable from the host. For a proxy, set `https_proxy` in the "
                "host's `/etc/environment`, and add it to `env_keep` in its sudoers."
            ),
            "zkprov_archive_sha512": (
                "zkprov checks the archive against this checksum before it unpacks anything. Set this variable or "
                "`zkprov_archive_keyring`."
            ),
            "zkprov_super_password": (
                "zkprov changes members as ZooKeeper's super user, with this password. `zkprov_auth_file` and "
                "`$ZKPROV_SUPER_PASSWORD` override it. A certificate or SASL [can replace "
                "it](../security/logins.md#who-may-change-the-ensemble)."
            ),
        },
    ),
    Section(
        "Add a server",
        (
            "Set these for the new host. For a member, the running configuration decides, so editing them changes "
            "neither its id nor its vote."
        ),
        {
            "zkprov_id": (
                "zkprov writes this id to `myid`. For a server that is already a member, zkprov uses the id from the "
                "running configuration and ignores this value."
            ),
            "zkprov_role": (
                "The server is added with this role. `--role` overrides it. To change the role of a member, use "
                "[`set-role`](../change/members.md#change-a-role) or `sync`."
            ),
            "zkprov_state": (
                "With `absent`, `sync` removes the host's server, and no command adds one there. Keep the host in the "
                "inventory until then, so that zkprov can stop the server and move its data aside. Afterwards you can "
                "switch the machine off and delete its line."
            ),
            "zkprov_quorum_group": (
                "The server votes in this group. If the ensemble has [groups](settings.md#groups-and-weights), a new "
                "voter needs this variable."
            ),
            "zkprov_quorum_weight": "The server's vote has this weight in its group.",
        },
    ),
    Section(
        "Set addresses and ports",
        (
            "A server line is a member's entry in the configuration: "
            "`server.ID=ADDRESS:QUORUM_PORT:ELECTION_PORT;CLIENT_PORT`. After you change one of its parts for a "
            "member, run [`set-address`](../change/members.md#change-ports-or-the-host-name)."
        ),
        {
            "zkprov_address": "The other servers reach the server at this address.",
            "zkprov_further_addresses": (
                "The server line also has [these addresses](settings.md#several-addresses-for-each-server), for "
                "example in a second network."
            ),
            "zkprov_client_port": "Clients connect to this port without TLS.",
            "zkprov_client_host": (
                "The client port listens on this address. If it is `127.0.0.1`, zkprov reaches the port [over "
                "SSH](../start/inventory.md#ports-that-only-the-host-itself-reaches)."
            ),
            "zkprov_quorum_port": "Followers connect to this port when the server is the leader.",
            "zkprov_election_port": "The servers elect their leader through this port.",
            "zkprov_admin_port": "ZooKeeper's AdminServer listens on this port.",
            "zkprov_admin_address": "The AdminServer listens on this address. An empty value means all addresses.",
            "zkprov_tunnel": (
                "If true, zkprov always reaches the client port and the AdminServer over SSH. Use it if a firewall "
                "closes these ports to this machine."
            ),
        },
    ),
    Section(
        "Choose folders",
        "These paths are on the host. They must not contain blanks.",
        {
            "zkprov_config_dir": "This folder has `zoo.cfg`, the dynamic configuration, `jvm_flags` and `logback.xml`.",
            "zkprov_data_dir": (
                "This is ZooKeeper's `dataDir`. It has `myid`, the snapshots in `version-2`, and the mark by which "
                "zkprov recognizes the disk."
            ),
            "zkprov_data_log_dir": "This is ZooKeeper's `dataLogDir`. It has the transaction logs.",
            "zkprov_log_dir": "The server writes its log messages to this folder.",
            "zkprov_install_dir": (
                "zkprov installs releases side by side in this folder. The link `current` points to the one in use."
            ),
        },
    ),
    Section(
        "Configure the server",
        "To apply changed settings to running servers, use [`restart --config`](../change/restart.md#configuration-changes).",
        {
            "zkprov_settings": (
                "zkprov adds these [settings](settings.md) to `zoo.cfg`. Server lines, and settings that a rule or "
                "another variable decides, do not belong here."
            ),
            "zkprov_kept_settings": (
                "These settings of `zoo.cfg` keep the values that the members have. Use it to [keep a secret out of "
                "the inventory](../security/trust.md#which-values-are-shown)."
            ),
            "zkprov_heap": (
                "The JVM gets a heap of this size, as with `-Xmx`. Without this variable, a joiner takes the heap "
                "that all members have, if it fits."
            ),
            "zkprov_jvm_flags": (
                "zkprov writes these flags to the file `jvm_flags`. It refuses a password here, because every user of "
                "the host can read a command line."
            ),
            "zkprov_unit": "This unit runs the server.",
            "zkprov_user": "The server runs as this user.",
        },
    ),
    Section(
        "Install and upgrade",
        "These variables add to [the essentials](#the-essentials).",
        {
            "zkprov_releases": (
                "[`upgrade`](../change/upgrade.md#upgrade) and `downgrade` choose from these releases. An entry looks like "
                "`3.9.7: {archive: …, sha512: …}`. For a local host (`ansible_connection: local`), it has `classpath` "
                "and optionally `java` instead."
            ),
            "zkprov_archive_keyring": (
                "This key ring is on this machine. The archive's `.asc` file must be a valid signature by one of its "
                "keys. Apache's text file `KEYS` works too."
            ),
            "zkprov_java": "This program starts the server. To install a server, zkprov needs Java 11 or later.",
            "zkprov_java_package": "If the host has no Java, zkprov installs this package with `apt-get`, `dnf` or `yum`.",
            "zkprov_classpath": (
                "The server runs from these jars, and zkprov installs no release. An entry may end with `/*`."
            ),
        },
    ),
    Section(
        "Describe servers that you set up yourself",
        (
            "[`zkprov discover`](../start/inventory.md#describe-a-running-ensemble) finds most of these values. Set all three "
            "commands or none."
        ),
        {
            "zkprov_foreign_config_manager": (
                "With this value you confirm that no other program, such as Puppet, writes `zoo.cfg` any more. "
                "[`adopt`](../start/adopt.md) requires it."
            ),
            "zkprov_config_file": (
                "The server reads this file [instead of `zoo.cfg`](../start/adopt.md#kafka-and-confluent). The file must be "
                "outside `zkprov_config_dir`."
            ),
            "zkprov_start_command": (
                "This command starts a [server without a unit of its "
                "own](../start/inventory.md#servers-without-a-unit-of-their-own)."
            ),
            "zkprov_stop_command": "This command stops such a server.",
            "zkprov_is_active_command": "This command exits with 0 if such a server runs.",
            "zkprov_other_servers": (
                "These `zoo.cfg` files belong to servers of other ensembles on the same host. Without them, zkprov "
                "refuses to add a server there, unless the inventory has those servers in another group."
            ),
            "zkprov_stop_timeout": (
                "If you run [a playbook](../change/hooks.md) manually, the server has this long "
                "to stop before it is killed. zkprov's commands do not use this value."
            ),
        },
    ),
    Section(
        "Describe servers in containers",
        (
            "[`zkprov discover`](../platforms/containers.md#what-you-need) finds these values. The folder variables name the paths "
            "on the host to which the container's mounts lead, and the port variables name the ports that it publishes."
        ),
        {
            "zkprov_container": (
                "The server runs in the container of this name. Without `zkprov_compose_file`, the unit `zkprov_unit` "
                "starts the container."
            ),
            "zkprov_container_runtime": "This program runs the container.",
            "zkprov_compose_file": (
                "Compose starts the container from these files on the host. List override files too, in the order of "
                "Compose's `-f` options."
            ),
            "zkprov_compose_service": "This service of the Compose file is the server.",
            "zkprov_compose_project": "Compose gets this project name, as with `-p`.",
            "zkprov_compose_env_file": "Compose reads its variables from this file, as with `--env-file`.",
        },
    ),
    Section(
        "Back up",
        "See [Back up and restore](../repair/backup.md).",
        {
            "zkprov_backup_dir": (
                "The host keeps its backups in this folder, preferably on another disk. It must be outside the "
                "folders of configuration and data."
            ),
            "zkprov_backup_keep": "zkprov keeps this many backups, and also the newest one with intact data. It deletes the others.",
        },
    ),
    Section(
        "Use TLS",
        (
            "See [TLS](../security/tls.md). Every mode except `plain` needs both stores. `tls` and `tls-only` also need "
            "`zkprov_ca_file`."
        ),
        {
            "zkprov_posture": (
                "This TLS mode decides which connections are encrypted. With `quorum-tls`, only those between servers "
                "are. With `tls-optional`, clients may use TLS too. With `tls`, clients on other hosts must use it, "
                "and with `tls-only`, all clients must."
            ),
            "zkprov_secure_client_port": "Clients connect to this port with TLS.",
            "zkprov_key_store": (
                "This store on the host has the server's private key and its certificate chain, "
                "as [PEM, PKCS#12 or JKS](../security/tls.md#certificates)."
            ),
            "zkprov_trust_store": "This store on the host has the CAs that the server trusts.",
            "zkprov_ca_file": "This PEM file on this machine has the CAs that zkprov trusts.",
            "zkprov_cert_file": (
                "This PEM file on this machine has zkprov's own certificate. Set it together with `zkprov_key_file`."
            ),
            "zkprov_key_file": (
                "This file on this machine has the private key of that certificate. It must have mode 0600."
            ),
        },
    ),
    Section(
        "Use SASL",
        (
            "See [SASL](../security/logins.md#sasl). The environment overrides a password file, and a password file overrides "
            "the inventory."
        ),
        {
            "zkprov_quorum_sasl": "If true, the servers authenticate to each other.",
            "zkprov_quorum_sasl_user": "All servers authenticate as this user. It needs `zkprov_quorum_sasl`.",
            "zkprov_quorum_sasl_password": (
                "The servers authenticate with this password. Its environment variable is "
                "`ZKPROV_QUORUM_SASL_PASSWORD`."
            ),
            "zkprov_quorum_sasl_password_file": (
                "This file on this machine has the servers' password. It must have mode 0600."
            ),
            "zkprov_client_sasl": "If true, clients may authenticate, and zkprov does. The variables below need it.",
            "zkprov_sasl_user": "zkprov authenticates as this user.",
            "zkprov_sasl_password": (
                "zkprov authenticates with this password. Its environment variable is `ZKPROV_SASL_PASSWORD`."
            ),
            "zkprov_sasl_password_file": "This file on this machine has zkprov's password. It must have mode 0600.",
            "zkprov_sasl_super": "If true, `zkprov_sasl_user` is ZooKeeper's super user.",
            "zkprov_sasl_users": "Your applications authenticate as these users. Do not list `zkprov_sasl_user` here.",
            "zkprov_kerberos_service": (
                "The server has this Kerberos principal, such as `zookeeper/_HOST`. With it, zkprov logs in with your "
                "ticket, and needs none of the variables above."
            ),
        },
    ),
    Section(
        "Set credentials and permissions",
        "See [Who may change the ensemble](../security/logins.md#who-may-change-the-ensemble).",
        {
            "zkprov_auth_file": (
                "This file on this machine has one line, `digest:USER:PASSWORD`, for a user that may change the "
                "members. It must have mode 0600. `$ZKPROV_SUPER_PASSWORD` overrides it."
            ),
            "zkprov_super_dn": (
                "A client whose certificate has this subject is the super user. It needs the mode `tls-optional`, "
                "`tls` or `tls-only`."
            ),
            "zkprov_enforce_auth": (
                "If true, the servers refuse clients that do not authenticate. It needs ZooKeeper 3.7 or later, and "
                "`tls`, `tls-only` or `zkprov_client_sasl`."
            ),
        },
    ),
    Section(
        "Describe the ensemble",
        "Set these for the whole group.",
        {
            "zkprov_dependents": (
                "These systems, [such as Kafka](../change/dependents.md), keep their state in the ensemble. zkprov watches them "
                "during a change."
            ),
            "zkprov_ensemble": (
                "The host belongs to this ensemble. [`--all` and `--limit`](../change/fleet.md#which-groups-are-ensembles) need "
                "it if groups are nested or overlap. It cannot be a template or a vaulted value."
            ),
            "zkprov_canary": (
                "If true, this is a canary ensemble: a [change of many ensembles](../change/fleet.md#change) begins with it."
            ),
            "zkprov_lab": (
                "If true, this is a test ensemble, which may use a [newcomer period](../start/safety.md#the-four-waits) that "
                "is too short for real data."
            ),
        },
    ),
)


class Variable(NamedTuple):
    name: str
    kind: str
    default: str
    meaning: str


def variables() -> Iterator[tuple[Section, list[Variable]]]:
    """Each section with its variables. Raises KeyError if this file and the code do not know the same variables."""
    documented = {name for section in SECTIONS for name in section.meanings}
    if mismatched := documented ^ host_variables.VARIABLES:
        names = ", ".join(sorted(mismatched))
        raise KeyError(f"tools/docs_generator/variables.py and the variables that zkprov reads differ: {names}")
    for section in SECTIONS:
        yield section, [_describe(name, meaning) for name, meaning in section.meanings.items()]


def _describe(name: str, meaning: str) -> Variable:
    field = host_variables.FIELDS.get(name)
    if field is None:
        kind, default = OTHERS[name]
    else:
        kind = FIELD_KINDS.get(field) or KINDS[READERS[field].__name__]
        default = DEFAULTS.get(name) or _default(field)
    return Variable(name=name, kind=kind, default=default, meaning=meaning)


def _default(field: str) -> str:
    defaults = {each.name: each.default for each in msgspec.structs.fields(InventoryHost)}
    default = defaults[field]
    if default in (None, "", (), msgspec.NODEFAULT):
        return "none"
    if isinstance(default, bool):
        return "`true`" if default else "`false`"
    return f"`{default}`"


def page() -> str:
    """The page, in Markdown."""
    lines = ["# Variables of the inventory", "", INTRODUCTION, ""]
    for section, rows in variables():
        lines += [f"## {section.title}", "", section.introduction, ""]
        lines += ["| variable | meaning | value | default |", "|---|---|---|---|"]
        lines += [f"| `{row.name}` | {row.meaning} | {row.kind} | {row.default} |" for row in rows]
        lines.append("")
    return "\n".join([*lines, DEPENDENTS])


EXAMPLE = """\
all:
  children:
    kafka_zk: # the name of the ensemble
      hosts:
        zk1: {ansible_host: 10.0.0.11}
        zk2: {ansible_host: 10.0.0.12}
        zk3: {ansible_host: 10.0.0.13}
      vars:
        ansible_user: ops
        ansible_become: true
        zkprov_release: "3.9.7"
        zkprov_archive: /srv/archives/apache-zookeeper-3.9.7-bin.tar.gz
        zkprov_archive_sha512: "…" # from the .sha512 file that Apache publishes with the archive
"""

INTRODUCTION = f"""\
This page lists every variable that zkprov reads from an [Ansible inventory](../start/inventory.md). Most have a default,
so you need only a few. If your ensemble already runs, let
[`zkprov discover`](../start/inventory.md#describe-a-running-ensemble) write the inventory.

## A minimal inventory

With this inventory, and a password for the super user in `$ZKPROV_SUPER_PASSWORD`, `zkprov bootstrap` creates an
ensemble on three empty hosts:

```yaml
{EXAMPLE}```

- Ansible's own variables, such as `ansible_host`, say [how zkprov reaches a host](../start/inventory.md#ssh).
- Set passwords, the TLS mode, SASL and files on this machine for the whole group. They must be the same for all its
  hosts. "This machine" is the one on which you run zkprov.
- Keep each password in a vault, a file with mode 0600, or the environment. See [Secrets](../security/trust.md#secrets).
- In `zkprov_settings`, a list such as `[srvr, mntr]` becomes one value with commas.
- zkprov refuses an unknown variable that begins with `zkprov_`, and suggests the name that you probably meant."""

DEPENDENTS = """\
## The keys of a dependent

Each entry of `zkprov_dependents` has these keys:

| key | meaning |
|---|---|
| `preset` | one of the [presets](../change/dependents.md#presets) |
| `name` | the system's name in messages; by default its preset |
| `chroot` | the znode below which the system has its paths; for HBase, its parent znode |
| `members` | the instances that must be registered, each by its address, or by the name of its znode or replica |
| `brokers` | the same for Kafka. zkprov also [asks these brokers](../change/dependents.md#ask-kafkas-brokers). |
| `watch` | `stop` (default), `warn`, or `off`. Without a `chroot`, `off` applies to the preset everywhere. |
| `command` | your own check, which runs on this machine before each step. Unless it ends with 0 within 60 s, the run stops. |
| `paths` | [other znodes](#paths-of-your-own) than those of the preset |

## Paths of your own

| key below `paths` | znodes |
|---|---|
| `members` | ephemeral, one for each running instance |
| `single` | ephemeral, held by the leader |
| `counters` | a number that never decreases |
| `lasting` | created only once |
| `moving` | exists while the system leaves ZooKeeper, so that instances need not be registered |
| `renamed: true` | an instance gets a new name with each session |
| `roster: true` | each instance has a permanent parent znode; if that is empty, the instance is lost |

`*` stands for any name, and `**` for up to six names. For ClickHouse tables outside `/clickhouse`, write
`{preset: clickhouse, paths: {members: /ch/**/replicas/*/is_active}}`."""
