"""A StatefulSet in place of an inventory's files.

`Inventory.path`, the journal and the JSON documents have it as `statefulset:NAMESPACE/NAME`, or with `@CONTEXT` at the end.
"""

from __future__ import annotations

import json
import re

import msgspec

from zkprov.model.errors import BadInput
from zkprov.model.text.shell import ShellCommand, shell_command

POD = "pod"
"""The `connection` of a host that is a pod."""

_LABEL = r"[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?"
_NAME = rf"(?P<namespace>{_LABEL})/(?P<name>{_LABEL}(?:\.{_LABEL}){{0,3}})"
_PATH = re.compile(rf"statefulset:{_NAME}(?:@(?P<context>.+))?", re.DOTALL)


class StatefulSetName(msgspec.Struct, frozen=True):
    """`context`: that of the kubeconfig; empty for the current one."""

    namespace: str
    name: str
    context: str = ""

    def __str__(self) -> str:
        return f"{self.namespace}/{self.name}"

    @classmethod
    def parse(cls, text: str, context: str = "") -> StatefulSetName:
        """The value of `--statefulset`. Raises `BadInput`."""
        match = re.fullmatch(_NAME, text)
        if match is None:
            raise BadInput(
                f"not NAMESPACE/NAME: {text!r:.100}",
                place="--statefulset",
                remedy="write e.g. kafka/zookeeper; to list them: kubectl get statefulsets -A",
            )
        return cls(match["namespace"], match["name"], context)

    @property
    def path(self) -> str:
        return f"statefulset:{self}@{self.context}" if self.context else f"statefulset:{self}"

    def patch(self, change: object) -> ShellCommand:
        text = json.dumps(change, separators=(",", ":"))
        return self.kubectl(shell_command("patch statefulset {} -p {}", self.name, text))

    def kubectl(self, words: str) -> ShellCommand:
        """A command for its namespace. `words`: what follows the options; its values come from `shell_command`."""
        context = shell_command(" --context {:text}", self.context) if self.context else ""
        return ShellCommand(f"{shell_command('kubectl -n {}', self.namespace)}{context} {words}")

    def pod(self, ordinal: int) -> str:
        return f"{self.name}-{ordinal}"

    def ordinal_of(self, pod: str) -> int | None:
        """The number at the end of a pod's name; None if the StatefulSet gives no pod this name."""
        match = re.fullmatch(rf"{re.escape(self.name)}-(0|[1-9][0-9]{{0,8}})", pod)
        return int(match[1]) if match else None


def statefulset_of(path: str) -> StatefulSetName | None:
    """The StatefulSet in the path of an inventory; None if the inventory comes from files."""
    match = _PATH.fullmatch(path)
    if match is None:
        return None
    return StatefulSetName(match["namespace"], match["name"], match["context"] or "")
