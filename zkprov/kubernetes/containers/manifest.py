"""The objects of a manifest that concern one StatefulSet."""

from __future__ import annotations

import difflib
import re
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

import msgspec

from zkprov.kubernetes.model.budget import DisruptionBudget
from zkprov.kubernetes.model.documents import Document, MalformedObject, ObjectPart, convert
from zkprov.kubernetes.model.objects import ObjectKind, Reference, data_of
from zkprov.kubernetes.model.statefulset import read_statefulset
from zkprov.model.errors import BadInput
from zkprov.model.inventory.statefulset_source import StatefulSetName
from zkprov.model.limits import REPLICAS
from zkprov.model.text.shell import shell_command

STATEFULSET = "StatefulSet"
SERVICE = "Service"
BUDGET = "PodDisruptionBudget"
MOST_NAMES_SHOWN = 5

_GROUPS = {STATEFULSET: "apps", SERVICE: "", BUDGET: "policy", ObjectKind.CONFIG_MAP: "", ObjectKind.SECRET: ""}
"""The kinds that zkprov reads, and their API groups. Other groups may have kinds with the same names."""
_NAME = re.compile(r"[a-z0-9]([-.a-z0-9]*[a-z0-9])?|")
"""The name of an object. It is empty if Kubernetes is to generate one."""
_MISSPELT = 0.85
"""From this similarity on, a kind is taken for a misspelling. No kind of Kubernetes is so similar to another."""
_HOOKS = {"helm.sh/hook", "argocd.argoproj.io/hook"}
_CORRECT_IT = "correct the manifest; Kubernetes would reject it too"


class PlacedDocument(NamedTuple):
    """`place`: the file and the line at which the document begins."""

    place: str
    value: object


class Manifest(msgspec.Struct, frozen=True):
    """What a manifest has in the namespace of the StatefulSet. Its objects may have secrets.

    `source`: the name of its file
    `statefulset`: None if the manifest has no StatefulSet
    `other_statefulsets`: by name
    `selectors`: the name of each Service → the labels of its pods
    `network_policies`: their names, also of those of a network plugin
    `hooks`: kind and name of the objects that Helm or Argo CD apply only at an event
    """

    source: str
    statefulset: Document | None
    other_statefulsets: dict[str, Document]
    objects: dict[Reference, Document]
    selectors: dict[str, dict[str, str]]
    network_policies: tuple[str, ...]
    hooks: tuple[str, ...]
    budgets: tuple[DisruptionBudget, ...]

    def __repr__(self) -> str:
        return f"Manifest(source={self.source!r})"


class _Name(ObjectPart, frozen=True):
    name: str = ""
    namespace: str = ""
    annotations: dict[str, object] = msgspec.field(default_factory=dict)


class _Head(ObjectPart, frozen=True):
    kind: str
    api_version: str
    metadata: _Name

    @property
    def group(self) -> str:
        return self.api_version.rpartition("/")[0]


class _ServiceSpec(ObjectPart, frozen=True):
    selector: dict[str, str] = msgspec.field(default_factory=dict)


class _Service(ObjectPart, frozen=True):
    spec: _ServiceSpec = _ServiceSpec()


class _Object(NamedTuple):
    place: str
    head: _Head
    document: Document


def manifest_of(documents: Iterable[PlacedDocument], target: StatefulSetName, source: str) -> Manifest:
    """Raises `BadInput` if an object is malformed, or if the manifest has only other StatefulSets than `target`."""
    everything = [each for document in documents for each in _objects_in(document.place, document.value)]
    if not everything:
        raise BadInput(
            "the manifest has no Kubernetes object",
            place=source,
            remedy="if a command such as helm template writes it, look at the errors of that command",
        )
    for each in everything:
        _refuse_misspelt_type(each)
    known = [each for each in everything if _GROUPS.get(each.head.kind) == each.head.group]
    here = _by_name(each for each in known if each.head.metadata.namespace in ("", target.namespace))

    statefulsets: dict[str, Document] = {}
    objects = {}
    selectors = {}
    budgets = []
    for (kind, name), (place, _, document) in here.items():
        _refuse_invalid_name(kind, name, place)
        try:
            if kind == SERVICE:
                selectors[name] = convert(document, _Service).spec.selector
            elif kind == BUDGET:
                budgets.append(convert(document, DisruptionBudget))
            elif kind != STATEFULSET:
                reference = Reference(ObjectKind(kind), name)
                data_of(reference, document)
                objects[reference] = document
            else:
                replicas = read_statefulset(document).replicas
                if name == target.name:
                    REPLICAS.check(replicas, place)
                statefulsets[name] = {**document, "metadata": {**document["metadata"], "namespace": target.namespace}}
        except MalformedObject as error:
            raise BadInput(f"{kind} {name}: {error}", place=place, remedy=_CORRECT_IT) from None

    statefulset = statefulsets.pop(target.name, None)
    if statefulset is None and (others := [each.head.metadata for each in everything if each.head.kind == STATEFULSET]):
        raise _only_others(others, target, source)
    heads = [each.head for each in everything if each.head.metadata.namespace in ("", target.namespace)]
    policies = tuple(head.metadata.name for head in heads if head.kind.endswith("NetworkPolicy"))
    hooks = tuple(
        f"{head.kind} {head.metadata.name}".strip() for head in heads if _HOOKS & head.metadata.annotations.keys()
    )
    return Manifest(source, statefulset, statefulsets, objects, selectors, policies, hooks, tuple(budgets))


def _objects_in(place: str, value: object) -> Iterator[_Object]:
    """The objects in a document, which may be empty or a list."""
    if value is None:
        return
    if isinstance(value, Mapping) and str(value.get("kind")).endswith("List") and "items" in value:
        yield from _objects_in(place, value["items"])
    elif isinstance(value, list):
        for item in value:
            yield from _objects_in(place, item)
    elif not isinstance(value, Mapping):
        raise BadInput("not a Kubernetes object", place=place, remedy="check that this is the rendered manifest")
    # For a chart from a registry, Helm writes `Pulled:` and `Digest:` before the first object.
    elif value.keys() & {"apiVersion", "kind", "metadata", "spec", "data"}:
        try:
            head = convert(value, _Head)
        except MalformedObject as error:
            raise BadInput(f"not a Kubernetes object: {error}", place=place, remedy=_CORRECT_IT) from None
        yield _Object(place, head, value)


def _refuse_invalid_name(kind: str, name: str, place: str) -> None:
    if not _NAME.fullmatch(name):
        problem = f"{kind} {name!r:.80}: a name has only lower-case letters, digits, - and ."
        raise BadInput(problem, place=place, remedy=_CORRECT_IT)


def _refuse_misspelt_type(found: _Object) -> None:
    """Raises `BadInput` if an object is meant as a kind that zkprov reads, but has a wrong kind or API group.

    kubectl rejects only that object. It applies the others, so a new pod could start with an old ConfigMap.
    """
    head = found.head
    is_custom = "." in head.group
    if is_custom or _GROUPS.get(head.kind) == head.group:
        return
    kinds = {kind.lower(): kind for kind in _GROUPS}
    similar = difflib.get_close_matches(head.kind.lower(), kinds, n=1, cutoff=_MISSPELT)
    if not similar:
        return
    meant = kinds[similar[0]]
    api_version = f"{_GROUPS[meant]}/v1".lstrip("/")
    problem = f"Kubernetes has no kind {head.kind!r} with the apiVersion {head.api_version!r:.80}"
    raise BadInput(problem, place=found.place, remedy=f"write kind: {meant} and apiVersion: {api_version}")


def _by_name(objects: Iterable[_Object]) -> dict[tuple[str, str], _Object]:
    """Raises `BadInput` for an object with two different definitions. Kubernetes would apply one after the other."""
    by_name: dict[tuple[str, str], _Object] = {}
    for each in objects:
        kind, name = each.head.kind, each.head.metadata.name
        first = by_name.setdefault((kind, name), each)
        if name and first.document != each.document:
            problem = f"{kind} {name} is defined twice, first at {first.place}"
            raise BadInput(problem, place=each.place, remedy="remove one of them")
    return by_name


def _only_others(others: list[_Name], target: StatefulSetName, source: str) -> BadInput:
    names = [f"{other.namespace}/{other.name}".lstrip("/") for other in others[:MOST_NAMES_SHOWN]]
    remedy = "render it with the release name of the running ensemble, or correct --statefulset"
    if any(other.name == target.name and other.namespace not in ("", target.namespace) for other in others):
        option = shell_command("--namespace {}", target.namespace)
        remedy = f"render it for the namespace of the ensemble; helm template needs {option}"
    elif any(other.name == target.name for other in others):
        remedy = "give the StatefulSet the apiVersion apps/v1"
    return BadInput(f"the manifest has no StatefulSet {target}; it has {', '.join(names)}", place=source, remedy=remedy)
