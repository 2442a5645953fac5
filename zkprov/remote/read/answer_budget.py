"""Limits how much of a host's files one answer contains."""


class AnswerBudget:
    """`max_bytes`: the limit for one file. `left`: how many bytes of all files the answer can still take."""

    __slots__ = ("left", "max_bytes")

    def __init__(self, max_bytes: int, left: int) -> None:
        self.max_bytes = max_bytes
        self.left = left

    def take(self, size: int) -> bool:
        """Counts `size` bytes if they fit. Returns whether they do."""
        if size > self.left:
            return False
        self.left -= size
        return True
