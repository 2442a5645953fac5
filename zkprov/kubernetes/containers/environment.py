"""The variables that the kubelet gives a container, and whether they give a new pod the same heap."""

from __future__ import annotations

import re

from zkprov.kubernetes.model.objects import Objects, use_by_variable, use_by_variables, values_of
from zkprov.kubernetes.model.pod import Container, Pod, Variable, VariablesSource, zookeeper_container

_REFERENCE = re.compile(r"\$\$|\$\(([^)]{0,256})\)")
_NAME = re.compile(r"[-._a-zA-Z][-._a-zA-Z0-9]*")
_SERVICE_VARIABLE = re.compile(r"(?=[A-Z0-9_]+\Z).+_(SERVICE_HOST|PORT(_.+)?)")
"""The kubelet sets such variables for each Service of the namespace."""
_MAP_FIELD = re.compile(r"metadata\.(labels|annotations)\['(.*)'\]")

MAX_VALUE_CHARACTERS = 131072
"""Linux starts no program with a longer variable or argument. References can double a length with each variable."""
_MAY_SET_HEAP = re.compile("HEAP|JVM|JAVA|OPTS|MEM")
"""Such as `ZOO_HEAP_SIZE`, `JVMFLAGS`, `JAVA_TOOL_OPTIONS` and `KAFKA_OPTS`."""


class Environment:
    """The variables of one container. They may have secrets.

    `values`: those that zkprov knows
    `unknown`: those that are set to a value that zkprov does not know
    `has_unknown_names`: whether an `envFrom` could not be read
    """

    def __init__(self, pod: Pod, container: Container, objects: Objects) -> None:
        self.values: dict[str, str] = {}
        self.unknown: set[str] = set()
        self.has_unknown_names = False
        for source in container.env_from:
            self._add_all(source, objects)
        for variable in container.env:
            self._add(variable, pod, objects)

    def expand(self, text: str) -> str | None:
        """`text` with each `$(NAME)` replaced; None if one of the values is unknown."""
        names = [match[1] for match in _REFERENCE.finditer(text) if match[1]]
        if any(self._is_unknown(name) or self._may_be_set(name) for name in names):
            return None
        if sum(len(self.values.get(name, "")) for name in names) > MAX_VALUE_CHARACTERS:
            return None
        return self.expand_argument(text)

    def expand_argument(self, text: str) -> str:
        """`text` with each `$(NAME)` replaced. An unknown value becomes `${NAME}`, as a shell would write it."""

        def replacement(match: re.Match[str]) -> str:
            name = match[1]
            if name is None:
                return "$"
            if self._is_unknown(name):
                return f"${{{name}}}"
            return self.values.get(name, match[0])

        return _REFERENCE.sub(replacement, text)

    def assign(self, name: str, value: str | None) -> None:
        """Sets a variable. None stands for an unknown value."""
        if value is None:
            self.values.pop(name, None)
            self.unknown.add(name)
        else:
            self.values[name] = value
            self.unknown.discard(name)

    def _is_unknown(self, name: str) -> bool:
        is_of_service = name not in self.values and bool(_SERVICE_VARIABLE.fullmatch(name))
        return name in self.unknown or is_of_service

    def _may_be_set(self, name: str) -> bool:
        return self.has_unknown_names and name not in self.values and bool(_NAME.fullmatch(name))

    def _add_all(self, source: VariablesSource, objects: Objects) -> None:
        use = use_by_variables(source)
        values = values_of(use, objects) if use else {}
        if values is None:
            self.has_unknown_names = True
            # A later source replaces the values of an earlier one.
            for name in [name for name in self.values if name.startswith(source.prefix)]:
                self.assign(name, None)
            return
        for name, value in values.items():
            self.assign(source.prefix + name, value)

    def _add(self, variable: Variable, pod: Pod, objects: Objects) -> None:
        source = variable.value_from
        if source is None or variable.value:
            self.assign(variable.name, self.expand(variable.value))
        elif use := use_by_variable(variable.name, source):
            values = values_of(use, objects)
            if values is None:
                self.assign(variable.name, None)
            elif variable.name in values:
                self.assign(variable.name, values[variable.name])
        elif source.field_ref:
            self.assign(variable.name, _field_of(pod, source.field_ref.field_path))
        else:
            self.assign(variable.name, None)


def _field_of(pod: Pod, path: str) -> str | None:
    """The value of a `fieldRef`; None if the pod gets it only when it is created or scheduled."""
    if match := _MAP_FIELD.fullmatch(path):
        entries = pod.metadata.labels if match[1] == "labels" else pod.metadata.annotations
        return entries.get(match[2], "" if pod.metadata.uid else None)
    fields = {
        "metadata.name": pod.metadata.name,
        "metadata.namespace": pod.metadata.namespace,
        "metadata.uid": pod.metadata.uid,
        "spec.nodeName": pod.spec.node_name,
        "spec.serviceAccountName": pod.spec.service_account_name or "default",
        "status.podIP": pod.status.pod_ip,
        "status.hostIP": pod.status.host_ip,
    }
    return fields.get(path) or None


def has_same_heap(one: Pod, other: Pod) -> bool:
    """Whether their commands are equal, and their variables for Java. Raises `NoZooKeeperContainer`."""
    return _sources_of_heap(one) == _sources_of_heap(other)


def _sources_of_heap(pod: Pod) -> tuple[object, ...]:
    container = zookeeper_container(pod.spec)
    variables = [variable for variable in container.env if _MAY_SET_HEAP.search(variable.name)]
    return container.command, container.args, container.env_from, variables
