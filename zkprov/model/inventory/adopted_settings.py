"""The lines of zoo.cfg that `zkprov adopt` writes and the inventory does not name. New files keep them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from zkprov.model.cluster.server import WILDCARDS
from zkprov.model.config.zoo_cfg import SUPER_DIGEST
from zkprov.model.inventory.hosts import InventoryHost

WHITELIST = "4lw.commands.whitelist"
OPENED = ("srvr", "mntr", "conf", "cons", "isro")
"""The four-letter words that an adoption allows."""
ADMIN_ENABLED = "admin.enableServer"
NO_ADMIN_SERVER = f"{ADMIN_ENABLED}=false"
LISTEN_ON_ALL = "quorumListenOnAllIPs"


def words_in(whitelist: str) -> tuple[str, ...]:
    return tuple(word.strip() for word in whitelist.split(",") if word.strip())


def is_opened(whitelist: str, former: str) -> bool:
    """Whether `whitelist` is what an adoption makes of `former`."""
    return set(words_in(whitelist)) == {*words_in(former), *OPENED}


def whitelist_with_ruok(present: Sequence[Mapping[str, str]]) -> dict[str, str]:
    """The default whitelist of a new ensemble. Nothing if one of the `present` zoo.cfg has another, and would need a restart.

    Solr's status page needs `ruok`.
    """
    whitelist = (*OPENED, "ruok")
    if all(words_in(settings.get(WHITELIST, "")) == whitelist for settings in present):
        return {WHITELIST: ", ".join(whitelist)}
    return {}


def adopted_whitelist(host: InventoryHost, present: Mapping[str, str]) -> dict[str, str]:
    """The whitelist in `present`, if an adoption has made it from the one in the inventory; otherwise nothing."""
    former = host.settings.get(WHITELIST)
    whitelist = present.get(WHITELIST, "")
    if may_be_adopted(host) and former is not None and is_opened(whitelist, former):
        return {WHITELIST: whitelist}
    return {}


def adopted_settings(host: InventoryHost, present: Mapping[str, str], switches: Sequence[str]) -> dict[str, str]:
    """The settings in a member's zoo.cfg that stay. `switches`: those that stay if they are true."""
    if not may_be_adopted(host):
        return {}
    switched_on = [key for key in switches if present.get(key) == "true" and key not in host.settings]
    return adopted_whitelist(host, present) | dict.fromkeys(switched_on, "true")


def have_same_effect(present: Mapping[str, str], new: Mapping[str, str], flags: Mapping[str, str]) -> bool:
    """Whether a server with these `flags` runs alike with either zoo.cfg. The digest in a flag is hidden, and counts as equal."""
    if SUPER_DIGEST in flags and SUPER_DIGEST not in present:
        new = {key: value for key, value in new.items() if key != SUPER_DIGEST}
    # a survey has shown that a relative path leads to the folder of the inventory
    relative = [key for key in ("dataDir", "dataLogDir") if not present.get(key, "/").startswith("/")]
    present = {**present, **{key: new[key] for key in relative if key in new}}
    return _effect({**flags, **present}) == _effect({**flags, **new})


def _effect(settings: Mapping[str, str]) -> dict[str, object]:
    effect: dict[str, object] = {"admin.serverPort": "8080", **settings}
    effect[WHITELIST] = set(words_in(settings.get(WHITELIST, "")))
    for key in ("dataDir", "dataLogDir"):
        effect[key] = settings.get(key, "").rstrip("/")
    for key in ("admin.serverAddress", "clientPortAddress"):
        if settings.get(key) in WILDCARDS:
            del effect[key]
    if settings.get(ADMIN_ENABLED) == "false":
        effect["admin.serverPort"] = effect["admin.serverAddress"] = None
    return effect


def may_be_adopted(host: InventoryHost) -> bool:
    """`zkprov adopt` needs this variable, and no other command does."""
    return bool(host.foreign_config_manager)
