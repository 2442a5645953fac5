"""Evaluates the conditions of GitHub and GitLab, as far as the examples use them."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

_TOKEN = re.compile(r"""'[^']*'|"[^"]*"|&&|\|\||[=!]=|!|[$\w][\w.-]*""")
_OPERATORS = {"&&": "and", "||": "or", "!": "not", "==": "==", "!=": "!="}


def evaluate(expression: str, names: Mapping[str, Any]) -> Any:
    """`names`: values and functions, by their whole names such as `github.ref`. An unknown name raises `KeyError`."""

    def in_python(token: re.Match[str]) -> str:
        if token[0].startswith(("'", '"')):
            return token[0]
        return f" {_OPERATORS[token[0]]} " if token[0] in _OPERATORS else f"names[{token[0]!r}]"

    return eval(f"({_TOKEN.sub(in_python, expression)})", {"names": names})
