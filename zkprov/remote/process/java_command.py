"""Reads the flags in a command line of Java that names files of flags."""

from typing import List

from ..files.safe_files import open_file
from .java_options import options_in_file

OURS = "Written by zkprov"
"""Marks a unit that zkprov wrote."""


def expanded(word: str) -> List[str]:
    """The word, or the flags in the file that it names, such as `@/etc/zookeeper/jvm_flags`."""
    if not word.startswith("@/"):
        return [word]
    try:
        with open_file(word[1:]) as file:
            return options_in_file(file.read(100000).decode("utf-8", "replace"))
    except (OSError, ValueError):
        return []
