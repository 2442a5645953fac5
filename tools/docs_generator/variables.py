"""Makes the page about an inventory's variables, which `zkprov/inventory/variables.py` declares."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

import msgspec

from zkprov.inventory import variables as declared
from zkprov.inventory.variables import OtherVariable, Variable
from zkprov.model.inventory.hosts import InventoryHost


class Section(NamedTuple):
    """The variables for one task."""

    title: str
    introduction: str
    variables: Sequence[Variable | OtherVariable]


SECTIONS = (
    Section(
        "The essentials",
        "`bootstrap` and `add-node` need these to install a server on an empty host. `status` and `check` need none of them.",
        declared.ESSENTIALS,
    ),
    Section(
        "Add a server",
        "Set these for the new host.",
        declared.NEW_SERVER,
    ),
    Section(
        "Set addresses and ports",
        "After you change the address or a port of a member's server line, run "
        "[`set-address`](../change/members.md#change-ports-or-the-host-name).",
        declared.NETWORK,
    ),
    Section("Choose folders", "These paths are on the host. They must not contain blanks.", declared.FOLDERS),
    Section(
        "Configure the server",
        "To apply changed settings to running servers, use [`restart --config`](../change/restart.md#configuration-changes).",
        declared.CONFIGURATION,
    ),
    Section("Install and upgrade", "These variables add to [the essentials](#the-essentials).", declared.SOFTWARE),
    Section(
        "Describe servers that you set up yourself",
        "[`zkprov discover`](../start/inventory.md#describe-a-running-ensemble) finds most of these values. Set all three "
        "commands or none.",
        declared.OWN_SETUP,
    ),
    Section(
        "Describe servers in containers",
        "[`zkprov discover`](../platforms/containers.md#what-you-need) finds these values. The folder variables name the paths "
        "on the host to which the container's mounts lead, and the port variables name the ports that it publishes.",
        declared.CONTAINERS,
    ),
    Section("Back up", "See [Back up and restore](../repair/backup.md).", declared.BACKUPS),
    Section(
        "Use TLS",
        "See [TLS](../security/tls.md). Every mode except `plain` needs both stores. `tls` and `tls-only` also need `zkprov_ca_file`.",
        declared.TLS,
    ),
    Section(
        "Use SASL",
        "See [SASL](../security/logins.md#sasl).",
        declared.SASL,
    ),
    Section(
        "Set credentials and permissions",
        "See [Who may change the ensemble](../security/logins.md#who-may-change-the-ensemble).",
        declared.CREDENTIALS,
    ),
    Section("Describe the ensemble", "Set these for the whole group.", declared.ENSEMBLE),
)


class Row(NamedTuple):
    name: str
    kind: str
    default: str
    meaning: str


def variables() -> Iterator[tuple[Section, list[Row]]]:
    """Each section with its variables. Raises KeyError if a variable has no section, or a host has no field for it."""
    documented = {variable.name for section in SECTIONS for variable in section.variables}
    if mismatched := documented ^ declared.VARIABLES:
        names = ", ".join(sorted(mismatched))
        raise KeyError(f"tools/docs_generator/variables.py and the variables that zkprov reads differ: {names}")
    for section in SECTIONS:
        yield section, [_row_of(variable) for variable in section.variables]


def _row_of(variable: Variable | OtherVariable) -> Row:
    if isinstance(variable, OtherVariable):
        return Row(variable.name, variable.value, variable.default, variable.meaning)
    field = declared.FIELDS[variable.name]
    return Row(variable.name, variable.kind.description, variable.default or _default(field), variable.meaning)


def _default(field: str) -> str:
    defaults = {each.name: each.default for each in msgspec.structs.fields(InventoryHost)}
    default = defaults[field]
    if default in (None, "", (), msgspec.NODEFAULT):
        return "none"
    if isinstance(default, bool):
        return "`true`" if default else "`false`"
    return f"`{default}`"


def _value_and_default(row: Row) -> str:
    return row.kind if row.default == "none" else f"{row.kind}; default: {row.default}"


def page() -> str:
    """The page, in Markdown."""
    lines = ["# Variables of the inventory", "", INTRODUCTION, ""]
    for section, rows in variables():
        lines += [f"## {section.title}", "", section.introduction, ""]
        lines += ["| variable | meaning and value |", "|---|---|"]
        lines += [f"| `{row.name}` | {row.meaning} ({_value_and_default(row)}) |" for row in rows]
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
Most variables have a default. If your ensemble already runs, let
[`zkprov discover`](../start/inventory.md#describe-a-running-ensemble) write the inventory.

## A minimal inventory

With this inventory, and a password for the super user in `$ZKPROV_SUPER_PASSWORD`, `zkprov bootstrap` creates an
ensemble on three empty hosts:

```yaml
{EXAMPLE}```

- Ansible's own variables, such as `ansible_host`, say [how zkprov reaches a host](../start/inventory.md#ssh).
- Set passwords, the TLS mode, SASL and files on this machine for the whole group. "This machine" is the one on which you run zkprov.
- Keep each password in [a vault, a file or the environment](../security/trust.md#secrets).
- In `zkprov_settings`, a list such as `[srvr, mntr]` becomes one value with commas."""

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
| `paths` | [other znodes](#custom-znode-paths) than those of the preset |

## Custom znode paths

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
