"""Every variable of an inventory, with what it accepts and what it means. `make pages` puts them into the manual.

A variable of a host sets the field of `InventoryHost` that has its name, and that field has the default.
"""

from __future__ import annotations

from typing import NamedTuple

from zkprov.inventory import validators as kinds
from zkprov.model.inventory.hosts import InventoryHost, variable_of


class Variable(NamedTuple):
    """A variable of a host. `default`: in words, if its field does not show it. `own_remedy`: replaces that of its kind."""

    name: str
    kind: kinds.ValueKind
    meaning: str
    default: str = ""
    own_remedy: str = ""

    @property
    def remedy(self) -> str:
        return self.own_remedy or self.kind.remedy


class OtherVariable(NamedTuple):
    """A variable of the whole group, or one that only the playbooks read. `value`: what it accepts, in words."""

    name: str
    value: str
    meaning: str
    default: str = "none"


ESSENTIALS = (
    Variable(
        "zkprov_release",
        kinds.RELEASE,
        "`bootstrap` installs this release, and `plan configure` expects it. A new server gets the members' release. "
        "After you change this value, `sync` upgrades the members.",
        default="the release in the name of `zkprov_archive`",
    ),
    Variable(
        "zkprov_archive",
        kinds.ARCHIVE,
        "zkprov installs the release from this official `apache-zookeeper-…-bin.tar.gz`. A path means a file on this machine. A "
        "URL must be reachable from the host. For a proxy, set `https_proxy` in the host's `/etc/environment`, and add it to "
        "`env_keep` in its sudoers.",
    ),
    Variable(
        "zkprov_archive_sha512",
        kinds.SHA512,
        "The archive must have this checksum. Set this variable or `zkprov_archive_keyring`.",
    ),
    OtherVariable(
        "zkprov_super_password",
        "text",
        "zkprov changes members as ZooKeeper's super user, with this password. A certificate or SASL "
        "[can replace it](../security/logins.md#who-may-change-the-ensemble).",
    ),
)

NEW_SERVER = (
    Variable(
        "zkprov_id",
        kinds.ID,
        "zkprov writes this id to `myid`. For a server that is already a member, zkprov uses the id from the running "
        "configuration and ignores this value.",
        default="that of your own variable which has the id of each member, such as `zookeeper_id`; "
        "otherwise the lowest id that was never used",
    ),
    Variable(
        "zkprov_role",
        kinds.ROLE,
        "The server is added with this role. `sync` also changes the role of a member.",
    ),
    Variable(
        "zkprov_state",
        kinds.STATE,
        "With `absent`, `sync` removes the host's server, and no command adds one there. Keep the host in the inventory until "
        "then, so that zkprov can stop the server.",
        default="`present`",
    ),
    Variable(
        "zkprov_zone",
        kinds.ZONE,
        "Hosts in one zone, such as an availability zone or a rack, can fail together. Letter case does not matter.",
    ),
    Variable(
        "zkprov_quorum_group",
        kinds.GROUP_OR_WEIGHT,
        "The server votes in this group. If the ensemble has [groups](settings.md#groups-and-weights), a new voter needs this variable.",
        own_remedy="write the number of the server's group, such as 2; only for configurations with groups",
    ),
    Variable(
        "zkprov_quorum_weight",
        kinds.GROUP_OR_WEIGHT,
        "The server's vote has this weight in its group.",
        default="`1`",
        own_remedy="write the weight of the server's vote in its group: usually 1, or 0 for none",
    ),
)

NETWORK = (
    Variable(
        "zkprov_address",
        kinds.ADDRESS,
        "The other servers reach the server at this address.",
        default="`ansible_host`, otherwise the host's name",
    ),
    Variable(
        "zkprov_further_addresses",
        kinds.ADDRESSES,
        "The server line also has [these addresses](settings.md#several-addresses-for-each-server), for example in a second network.",
    ),
    Variable("zkprov_client_port", kinds.PORT, "Clients connect to this port without TLS."),
    Variable(
        "zkprov_client_host",
        kinds.LISTEN_ADDRESS,
        "The client port listens on this address. If it is `127.0.0.1`, zkprov reaches the port [over "
        "SSH](../start/inventory.md#ports-that-only-the-host-itself-reaches).",
        default="all addresses, or its own [if the members bind theirs](settings.md#what-a-new-server-takes-from-the-members)",
    ),
    Variable("zkprov_quorum_port", kinds.PORT, "Followers connect to this port when the server is the leader."),
    Variable("zkprov_election_port", kinds.PORT, "The servers elect their leader through this port."),
    Variable("zkprov_admin_port", kinds.ADMIN_PORT, "ZooKeeper's AdminServer listens on this port."),
    Variable(
        "zkprov_admin_address",
        kinds.LISTEN_ADDRESS,
        "The AdminServer listens on this address. An empty value means all addresses.",
    ),
    Variable(
        "zkprov_tunnel",
        kinds.BOOLEAN,
        "If true, zkprov reaches the client port and the AdminServer over SSH, without trying them directly. If false, it uses "
        "SSH only for a port that the inventory binds to `127.0.0.1`.",
        default="over SSH if an AdminServer or a new host gives no answer",
    ),
)

FOLDERS = (
    Variable(
        "zkprov_config_dir",
        kinds.FOLDER,
        "This folder has `zoo.cfg`, the dynamic configuration, `jvm_flags` and `logback.xml`.",
    ),
    Variable(
        "zkprov_data_dir",
        kinds.FOLDER,
        "This is ZooKeeper's `dataDir`.",
    ),
    Variable(
        "zkprov_data_log_dir",
        kinds.FOLDER,
        "This is ZooKeeper's `dataLogDir`.",
        default="`zkprov_data_dir`",
    ),
    Variable(
        "zkprov_log_dir",
        kinds.FOLDER,
        "The folder of the server's log files. zkprov's unit logs to `journalctl`, unless Java has the flag `-Dzkprov.log.file=true`.",
    ),
    Variable(
        "zkprov_install_dir",
        kinds.FOLDER,
        "zkprov installs releases side by side in this folder. The link `current` points to the one in use; "
        "a further server of the host gets the link `current-UNIT`.",
    ),
)

CONFIGURATION = (
    Variable(
        "zkprov_settings",
        kinds.SETTINGS,
        "zkprov adds these [settings](settings.md) to `zoo.cfg`.",
    ),
    Variable(
        "zkprov_kept_settings",
        kinds.SETTING_NAMES,
        "These settings of `zoo.cfg` keep the values that the members have. Use it to [keep a secret out of the "
        "inventory](../security/trust.md#which-values-are-shown).",
    ),
    Variable(
        "zkprov_heap",
        kinds.HEAP,
        "The JVM gets a heap of this size, as with `-Xmx`. Without it, a new server takes the members' heap, if that fits.",
        default="a third of the memory, at most 4 GB",
    ),
    Variable(
        "zkprov_jvm_flags",
        kinds.JVM_FLAGS,
        "zkprov writes these flags to the file `jvm_flags`, or into a drop-in of your own unit. It refuses a password here.",
    ),
    Variable("zkprov_unit", kinds.UNIT, "This unit runs the server."),
    Variable("zkprov_user", kinds.USER, "The server runs as this user."),
)

SOFTWARE = (
    Variable(
        "zkprov_releases",
        kinds.RELEASES,
        "[`upgrade`](../change/upgrade.md#upgrade) and `downgrade` choose from these releases. An entry looks like `3.9.7: "
        "{archive: …, sha512: …}`. For a local host (`ansible_connection: local`), it has `classpath` and optionally `java` "
        "instead.",
    ),
    OtherVariable(
        "zkprov_archive_keyring",
        "absolute path",
        "This key ring is on this machine. The archive's `.asc` file must be a valid signature by one of its keys. Apache's "
        "text file `KEYS` works too.",
    ),
    Variable(
        "zkprov_java", kinds.JAVA, "This program starts the server. To install a server, zkprov needs Java 11 or later."
    ),
    OtherVariable(
        "zkprov_java_package",
        "name of a package",
        "If the host has no Java, zkprov installs this package with `apt-get`, `dnf` or `yum`.",
        default="`default-jre-headless` (Debian, Ubuntu), `openjdk-17-jre-headless` (if that is too old for the release), "
        "`java-17-openjdk-headless` (RHEL 8 and 9), `java-21-openjdk-headless` (RHEL 10), "
        "`java-17-amazon-corretto-headless` (Amazon Linux)",
    ),
    Variable(
        "zkprov_classpath",
        kinds.CLASSPATH,
        "The server runs from these jars, and zkprov installs no release. An entry may end with `/*`.",
    ),
)

OWN_SETUP = (
    Variable(
        "zkprov_foreign_config_manager",
        kinds.CONFIRMATION,
        "With this value you confirm that no other program, such as Puppet, writes `zoo.cfg` any more. "
        "[`adopt`](../start/adopt.md) requires it.",
    ),
    Variable(
        "zkprov_config_file",
        kinds.FILE,
        "The server reads this file [instead of `zoo.cfg`](../start/adopt.md#kafka-and-confluent). The file must be outside "
        "`zkprov_config_dir`.",
        default="`zoo.cfg` in `zkprov_config_dir`",
        own_remedy="write the whole path of the file, like /etc/kafka/zookeeper.properties",
    ),
    Variable(
        "zkprov_start_command",
        kinds.COMMAND,
        "This command starts a [server without a unit of its own](../start/inventory.md#servers-without-a-unit-of-their-own).",
    ),
    Variable("zkprov_stop_command", kinds.COMMAND, "This command stops such a server."),
    Variable("zkprov_is_active_command", kinds.COMMAND, "This command exits with 0 if such a server runs."),
    Variable(
        "zkprov_other_servers",
        kinds.FILES,
        "These `zoo.cfg` files belong to servers of other ensembles on the same host. Without them, zkprov refuses to add a "
        "server there, unless the inventory has those servers in another group.",
    ),
    OtherVariable(
        "zkprov_stop_timeout",
        "seconds",
        "If you run [a playbook](../change/hooks.md) manually, the server has this long to stop before it is killed.",
        default="`30`",
    ),
)

CONTAINERS = (
    Variable(
        "zkprov_container",
        kinds.CONTAINER,
        "The server runs in the container of this name. Without `zkprov_compose_file`, the unit `zkprov_unit` starts the container.",
    ),
    Variable("zkprov_container_runtime", kinds.RUNTIME, "This program runs the container."),
    Variable(
        "zkprov_compose_file",
        kinds.COMPOSE_FILES,
        "Compose starts the container from these files on the host. List override files too, in the order of Compose's `-f` options.",
    ),
    Variable("zkprov_compose_service", kinds.COMPOSE_SERVICE, "This service of the Compose file is the server."),
    Variable(
        "zkprov_compose_project",
        kinds.COMPOSE_PROJECT,
        "Compose gets this project name, as with `-p`.",
        default="that of the present container, otherwise Compose's default",
    ),
    Variable(
        "zkprov_compose_env_file",
        kinds.FILE,
        "Compose reads its variables from this file, as with `--env-file`.",
        default="that of the present container, otherwise `.env`",
        own_remedy="write the absolute path on the host",
    ),
)

BACKUPS = (
    Variable(
        "zkprov_backup_dir",
        kinds.FOLDER,
        "The host keeps its backups in this folder, preferably on another disk. It must be outside the folders of configuration and data.",
        default="`zkprov_data_dir` + `.backups`",
    ),
    Variable(
        "zkprov_backup_keep",
        kinds.BACKUP_COUNT,
        "zkprov keeps this many backups, and also the newest one with intact data. It deletes the others.",
    ),
)

TLS = (
    Variable(
        "zkprov_posture",
        kinds.TLS_MODE,
        "This [TLS mode](../security/tls.md#tls-modes) decides which connections are encrypted.",
    ),
    Variable("zkprov_secure_client_port", kinds.PORT, "Clients connect to this port with TLS."),
    Variable(
        "zkprov_key_store",
        kinds.FILE,
        "This store on the host has the server's private key and its certificate chain, as [PEM, PKCS#12 or "
        "JKS](../security/tls.md#certificates).",
    ),
    Variable("zkprov_trust_store", kinds.FILE, "This store on the host has the CAs that the server trusts."),
    OtherVariable("zkprov_ca_file", "absolute path", "This PEM file on this machine has the CAs that zkprov trusts."),
    OtherVariable(
        "zkprov_cert_file",
        "absolute path",
        "This PEM file on this machine has zkprov's own certificate. Set it together with `zkprov_key_file`.",
    ),
    OtherVariable(
        "zkprov_key_file",
        "absolute path",
        "This file on this machine has the private key of that certificate. It must have mode 0600.",
    ),
)

SASL = (
    Variable("zkprov_quorum_sasl", kinds.BOOLEAN, "If true, the servers authenticate to each other."),
    Variable(
        "zkprov_quorum_sasl_user",
        kinds.SASL_USER,
        "All servers authenticate as this user. It needs `zkprov_quorum_sasl`.",
    ),
    OtherVariable(
        "zkprov_quorum_sasl_password",
        "text",
        "The servers authenticate with this password.",
    ),
    OtherVariable(
        "zkprov_quorum_sasl_password_file",
        "absolute path",
        "This file on this machine has the servers' password. It must have mode 0600.",
    ),
    Variable(
        "zkprov_client_sasl",
        kinds.BOOLEAN,
        "If true, clients may authenticate, and zkprov does. The variables below need it.",
    ),
    Variable("zkprov_sasl_user", kinds.SASL_USER, "zkprov authenticates as this user."),
    OtherVariable(
        "zkprov_sasl_password",
        "text",
        "zkprov authenticates with this password.",
    ),
    OtherVariable(
        "zkprov_sasl_password_file",
        "absolute path",
        "This file on this machine has zkprov's password. It must have mode 0600.",
    ),
    Variable("zkprov_sasl_super", kinds.BOOLEAN, "If true, `zkprov_sasl_user` is ZooKeeper's super user."),
    Variable(
        "zkprov_sasl_users",
        kinds.SASL_USERS,
        "Your applications authenticate as these users. Do not list `zkprov_sasl_user` here.",
    ),
    Variable(
        "zkprov_kerberos_service",
        kinds.PRINCIPAL,
        "The server has this Kerberos principal, such as `zookeeper/_HOST`. With it, zkprov logs in with your ticket, and needs "
        "none of the variables above.",
    ),
)

CREDENTIALS = (
    OtherVariable(
        "zkprov_auth_file",
        "absolute path",
        "This file on this machine has one line, `digest:USER:PASSWORD`, for a user that may change the members. It must have "
        "mode 0600.",
    ),
    Variable(
        "zkprov_super_dn",
        kinds.SUBJECT,
        "A client whose certificate has this subject is the super user. It needs the mode `tls-optional`, `tls` or `tls-only`.",
    ),
    Variable(
        "zkprov_enforce_auth",
        kinds.BOOLEAN,
        "If true, the servers refuse clients that do not authenticate. It needs ZooKeeper 3.7 or later, and `tls`, `tls-only` "
        "or `zkprov_client_sasl`.",
    ),
)

ENSEMBLE = (
    OtherVariable(
        "zkprov_dependents",
        "list",
        "These systems, [such as Kafka](../change/dependents.md), keep their state in the ensemble.",
    ),
    OtherVariable(
        "zkprov_ensemble",
        "name of a group",
        "The host belongs to this ensemble. [`--all` and `--limit`](../change/plans-and-ci.md#many-ensembles) need it if "
        "groups are nested or overlap. It cannot be a template or a vaulted value.",
    ),
    OtherVariable(
        "zkprov_canary",
        "true or false",
        "If true, this is a canary ensemble: a [change of many ensembles](../change/plans-and-ci.md#many-ensembles) begins with it.",
        default="`false`",
    ),
    OtherVariable(
        "zkprov_lab",
        "true or false",
        "If true, this is a test ensemble, which may use a [newcomer period](../start/safety.md#the-four-waits) that is too "
        "short for real data.",
        default="`false`",
    ),
)

_ALL: tuple[Variable | OtherVariable, ...] = (
    *ESSENTIALS, *NEW_SERVER, *NETWORK, *FOLDERS, *CONFIGURATION, *SOFTWARE, *OWN_SETUP, *CONTAINERS, *BACKUPS,
    *TLS, *SASL, *CREDENTIALS, *ENSEMBLE,
)  # fmt: skip
_OF_HOST = {variable.name: variable for variable in _ALL if isinstance(variable, Variable)}

VARIABLES = frozenset(variable.name for variable in _ALL)
FIELDS = {variable_of(field): field for field in InventoryHost.__struct_fields__ if variable_of(field) in _OF_HOST}
"""Every variable of a host, and the field of `InventoryHost` that it sets."""
BY_FIELD = {field: _OF_HOST[name] for name, field in FIELDS.items()}
