"""Recognizes a definition that changes only the number of servers. This needs no knowledge of the program that reads it."""

from __future__ import annotations

import re
from collections.abc import Iterable

from msgspec.structs import replace

from zkprov.kubernetes.containers.pod_template import renamed
from zkprov.kubernetes.containers.same_start import has_same_start, has_same_start_after, starting_containers
from zkprov.kubernetes.model.pod import Container, Pod
from zkprov.kubernetes.model.statefulset import StatefulSet
from zkprov.model.cluster.members import Members

_BEFORE_COUNT = r"(?i:servers|replicas?|nodes|members|(?:server|replica|node|ensemble|cluster)s?.?(?:count|size))[=: ]+"
"""As in `--servers=3`, `ZK_REPLICAS=3` and `clusterSize: 3`."""
_BETWEEN_ITEMS = re.compile(r"""[\s,"'=]+|;(?!\d)""")
"""A semicolon before a number begins the client address of a server line."""
_KEY_OF_LINE = re.compile(r"\bserver\.(\d+)=")


def changed_texts(former: Pod, new: Pod) -> list[tuple[str, str]] | None:
    """Each argument and variable of the start that differs, before and after. None if anything else differs."""
    if has_same_start(former, new):
        return []
    if not has_same_start_after(_without_texts, former, new):
        return None
    return [(old, text) for old, text in zip(_texts(former), _texts(new), strict=True) if old != text]


def names_folder(pod: Pod, folder: str) -> bool:
    """Whether an argument or a variable of the start has exactly this path."""
    return any(folder in _BETWEEN_ITEMS.split(text) for text in _texts(pod))


def size_after(size: int, changes: Iterable[tuple[str, str]], statefulset: StatefulSet) -> int | None:
    """The number of servers after these changes of texts, which had `size` servers. None if they change more."""
    sizes = {_listed(size, old, new, statefulset) or _counted(size, old, new) for old, new in changes}
    if not sizes:
        return size
    return sizes.pop() if len(sizes) == 1 else None


def listed_size(new: Pod, highest: Pod | None, statefulset: StatefulSet) -> int:
    """The number of servers for `new`: `replicas`, or one less if its texts have dropped the pod `highest`, which still exists."""
    replicas = statefulset.replicas
    changes = changed_texts(renamed(highest, new.metadata.name), new) if highest else None
    is_dropped = size_after(replicas, changes or (), statefulset) == replicas - 1
    return replicas - 1 if is_dropped else replicas


def with_size(members: Members, size: int, statefulset: StatefulSet) -> Members | None:
    """The members, if the first `size` pods are the servers. None unless their lines follow the order of the pods."""
    if size < 1 or members.version or members.hierarchical or members.observers:
        return None
    names = [statefulset.pod_name(statefulset.first_ordinal + number) for number in range(size)]
    named = [(number, line) for number, line in enumerate(members.servers) if _ordinals(line.address.host, statefulset)]
    if not named:
        return None
    for number, line in named:
        is_in_order = _ordinals(line.address.host, statefulset) == [statefulset.first_ordinal + number]
        if not is_in_order or line.id != members.servers[0].id + number:
            return None

    _, model = named[-1]
    lines = list(members.servers[:size])
    for name in names[len(lines) :]:
        address = replace(model.address, host=_pod_names(statefulset).sub(name, model.address.host))
        lines.append(replace(model, id=lines[-1].id + 1, addresses=(address,)))
    return Members.of(*lines)


def _listed(size: int, old: str, new: str, statefulset: StatefulSet) -> int | None:
    """For a list of the pods in their order, which gains or loses only its end."""
    first = statefulset.first_ordinal
    new_size = len(_ordinals(new, statefulset))
    for text, count in ((old, size), (new, new_size)):
        if _ordinals(text, statefulset) != list(range(first, first + count)):
            return None

    def common_items(text: str) -> list[str]:
        items = filter(None, _BETWEEN_ITEMS.split(_KEY_OF_LINE.sub(r"\1:", text)))
        return [item for item in items if max(_ordinals(item, statefulset), default=0) < first + min(size, new_size)]

    return new_size if new_size != size and common_items(old) == common_items(new) else None


def _counted(size: int, old: str, new: str) -> int | None:
    """For a text in which only the number of servers differs."""
    for count in set(re.findall(rf"{_BEFORE_COUNT}(\d{{1,3}})\b", new)):
        if new == re.sub(rf"({_BEFORE_COUNT}){size}\b", rf"\g<1>{count}", old):
            return int(count)
    return None


def _pod_names(statefulset: StatefulSet) -> re.Pattern[str]:
    return re.compile(rf"(?<![\w-]){re.escape(statefulset.name)}-(\d{{1,9}})(?![\w-])")


def _ordinals(text: str, statefulset: StatefulSet) -> list[int]:
    """Those of the pods that the text names, in the order in which they first appear."""
    return list(dict.fromkeys(map(int, _pod_names(statefulset).findall(text))))


def _texts(pod: Pod) -> list[str]:
    texts: list[str] = []
    for container in starting_containers(pod.spec):
        texts += (*container.command, *container.args)
        texts += (f"{variable.name}={variable.value}" for variable in container.env)
    return texts


def _without_texts(container: Container) -> Container:
    variables = tuple(replace(variable, value="") for variable in container.env)
    return replace(container, command=("",) * len(container.command), args=("",) * len(container.args), env=variables)
