"""The difference of two files, in a time that does not grow with the square of their length."""

from __future__ import annotations

from collections.abc import Sequence

from zkprov.model.limits import DIFF_LINES


def line_diff(before: Sequence[str], after: Sequence[str], old: str, new: str, line_end: str = "") -> list[str]:
    """A unified diff; empty for equal lines. `old`, `new`: the names. `line_end`: of the lines that it adds.

    Beyond `DIFF_LINES`, it removes all old lines and adds all new ones.
    """
    if list(before) == list(after):
        return []
    if max(len(before), len(after)) <= DIFF_LINES.most or not (before and after):
        from difflib import unified_diff

        return list(unified_diff(before, after, old, new, lineterm=line_end))
    head = (f"--- {old}", f"+++ {new}", f"@@ -1,{len(before)} +1,{len(after)} @@")
    diff = [line + line_end for line in head]
    diff += [f"-{line}" for line in before]
    diff += [f"+{line}" for line in after]
    return diff
