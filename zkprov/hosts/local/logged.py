"""Puts the changes on a local host into the debug log. On other hosts, each playbook and program has its line."""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Any, TypeVar, cast

from zkprov.debug_log import Exchange

_Method = TypeVar("_Method", bound=Callable[..., Any])


def logged(change: str) -> Callable[[_Method], _Method]:
    """Logs each call of a host's method as `change`, with its outcome. The arguments may be secret, and are left out."""

    def decorate(method: _Method) -> _Method:
        @functools.wraps(method)
        def call(host: Any, *arguments: Any, **named: Any) -> Any:
            with Exchange(host.name, change):
                return method(host, *arguments, **named)

        return cast("_Method", call)

    return decorate
