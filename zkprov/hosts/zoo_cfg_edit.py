"""Puts settings into an existing zoo.cfg. Other lines stay as they are."""

from __future__ import annotations

from collections.abc import Mapping

from zkprov.model.cluster.members import Members
from zkprov.model.config.dynamic_config import is_member_key
from zkprov.model.config.zoo_cfg import POINTER, scan_zoo_cfg

CHARSET = "latin-1"
"""Java's encoding of properties. It keeps every byte of the file."""


def dynamic_file_text(config: Members) -> str:
    """The version is not in the file, but in its name."""
    return "".join(f"{line}\n" for line in config.lines)


def _is_static_key(key: str | None) -> bool:
    """Whether a line with this key belongs to the static configuration."""
    if not key:
        return False
    return is_member_key(key) or key == "version"


def with_settings(content: bytes, settings: Mapping[str, str], place: str) -> bytes:
    """The content with each of `settings` in its line, or in a new one at the end. Raises `BadInput` for an invalid file.

    `server.N` lines are only added to a static configuration, because ZooKeeper does not start if a `dynamicConfigFile` is set too.
    For the same reason, a `dynamicConfigFile` in `settings` replaces the static configuration.
    """
    cfg = scan_zoo_cfg(content.decode(CHARSET), place)
    if POINTER in settings:
        kept = (line for line in cfg.lines if not _is_static_key(line.key))
        cfg = scan_zoo_cfg("".join(line.source for line in kept), place)
    text = cfg.text
    for key, value in settings.items():
        if is_member_key(key) and cfg.dynamic_config_file is not None:
            continue
        if cfg.settings.get(key) != value:
            text = cfg.with_setting(key, value).text
            cfg = scan_zoo_cfg(text, place)
    return text.encode(CHARSET)
