"""Suggestions as the operator reads and pastes them."""

import shlex

from zkprov.model.suggestion import Suggestion
from zkprov.stored.advice import read_command


def suggested(command, purpose=""):
    """The suggestion with this text."""
    return Suggestion(read_command(command), purpose)


def pasted_words(suggestion):
    """What a shell passes to zkprov; empty for a manual step or another program."""
    if suggestion.verb is None:
        return []
    words = shlex.split(suggestion.text)
    return words[words.index("zkprov") + 1 :]


def pairs_of(suggestions):
    """The command and the purpose of each one."""
    return [(suggestion.text, suggestion.purpose) for suggestion in suggestions]
