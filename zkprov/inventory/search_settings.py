"""The settings of Ansible that say which files it reads. Asking Ansible for them would take as long as the inventory."""

from __future__ import annotations

import configparser
import contextlib
import os
import re
import stat
from dataclasses import dataclass
from pathlib import Path

from zkprov import limited_read
from zkprov.model.limits import ANSIBLE_CFG

# The default of Ansible's INVENTORY_IGNORE_EXTS. Before ansible-core 2.19, it also has `.ini`.
_IGNORED_ENDS = (".pyc", ".pyo", ".swp", ".bak", "~", ".rpm", ".md", ".txt", ".rst", ".orig", ".cfg", ".retry")


@dataclass(frozen=True)
class SearchSettings:
    """`playbook_folder`: Ansible also reads the group_vars and host_vars in it."""

    ignored_ends: tuple[str, ...]
    ignored_patterns: tuple[str, ...]
    playbook_folder: Path

    def ignores(self, name: str) -> bool:
        """Whether Ansible leaves out a file or folder of this name in an inventory folder."""
        with contextlib.suppress(re.error):  # Ansible reports it
            return name.endswith(self.ignored_ends) or any(re.search(one, name) for one in self.ignored_patterns)
        return False


def settings_files() -> list[Path]:
    """The places of ansible.cfg, in the order in which Ansible tries them."""
    named = Path(os.environ.get("ANSIBLE_CONFIG") or "ansible.cfg").expanduser().absolute()
    named = named / "ansible.cfg" if named.is_dir() else named
    return [named, Path("ansible.cfg").absolute(), Path.home() / ".ansible.cfg", Path("/etc/ansible/ansible.cfg")]


def search_settings() -> SearchSettings:
    """The settings from the environment, otherwise from ansible.cfg."""
    config = configparser.ConfigParser(inline_comment_prefixes=(";",), interpolation=None)
    file = next(filter(_is_used, settings_files()), Path(os.devnull))
    with contextlib.suppress(OSError, configparser.Error):  # Ansible reports it
        config.read_string(limited_read.read_text(file, ANSIBLE_CFG, errors="replace"))

    def listed(variable: str, key: str) -> tuple[str, ...] | None:
        in_defaults = config.get("defaults", f"inventory_{key}", fallback=None)
        text = os.environ.get(variable, config.get("inventory", key, fallback=in_defaults))
        if text is None:
            return None
        return tuple(part.strip().strip("'\"") for part in text.split(",") if part.strip())

    ends = listed("ANSIBLE_INVENTORY_IGNORE", "ignore_extensions")
    patterns = listed("ANSIBLE_INVENTORY_IGNORE_REGEX", "ignore_patterns")
    folder = os.path.expanduser(os.environ.get("ANSIBLE_PLAYBOOK_DIR", ""))  # noqa: PTH111 — Path may raise an error
    if not folder and (configured := config.get("defaults", "playbook_dir", fallback="")):
        folder = str(file.parent / os.path.expanduser(configured))  # noqa: PTH111
    return SearchSettings(
        ignored_ends=_IGNORED_ENDS if ends is None else ends,
        ignored_patterns=patterns or (),
        playbook_folder=Path(folder),
    )


def _is_used(file: Path) -> bool:
    """Ansible does not trust the current folder if every user can write it."""
    if not os.access(file, os.R_OK):
        return False
    is_found_here = file.parent == Path.cwd() and not os.environ.get("ANSIBLE_CONFIG")
    return not (is_found_here and file.parent.stat().st_mode & stat.S_IWOTH)
