"""The kinds of objects that zkprov reads, and the permissions that its requests need."""

from __future__ import annotations

from enum import Enum
from typing import Any, NamedTuple

Object = dict[str, Any]
"""An object as the API server sends it."""


class Resource(Enum):
    """A value is the API group and the plural, as a Role names them."""

    STATEFULSET = ("apps", "statefulsets")
    REVISION = ("apps", "controllerrevisions")
    POD = ("", "pods")
    CONFIG_MAP = ("", "configmaps")
    SECRET = ("", "secrets")
    SERVICE = ("", "services")
    CLAIM = ("", "persistentvolumeclaims")
    BUDGET = ("policy", "poddisruptionbudgets")

    def __init__(self, group: str, plural: str) -> None:
        self.group = group
        self.plural = plural

    def path_in(self, namespace: str) -> str:
        root = f"/apis/{self.group}/v1" if self.group else "/api/v1"
        return f"{root}/namespaces/{namespace}/{self.plural}"


class Permission(NamedTuple):
    """What a Role must allow for a request. As text: `create pods/eviction`."""

    verb: str
    resource: Resource
    subresource: str = ""

    def __str__(self) -> str:
        text = f"{self.verb} {self.resource.plural}"
        return f"{text}/{self.subresource}" if self.subresource else text
