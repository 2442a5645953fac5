"""A PodDisruptionBudget: which pods it covers, and how many of them must stay Ready during an eviction."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Annotated, Literal

import msgspec

from zkprov.kubernetes.model.documents import Metadata, ObjectPart

Labels = Mapping[str, str]
_Amount = Annotated[int, msgspec.Meta(ge=0)] | Annotated[str, msgspec.Meta(pattern=r"^[0-9]{1,3}%\Z")]


class _Requirement(ObjectPart, frozen=True):
    key: str
    operator: Literal["In", "NotIn", "Exists", "DoesNotExist"]
    values: tuple[str, ...] = ()

    def is_met_by(self, labels: Labels) -> bool:
        match self.operator:
            case "In":
                return labels.get(self.key) in self.values
            case "NotIn":
                return labels.get(self.key) not in self.values
            case "Exists":
                return self.key in labels
            case "DoesNotExist":
                return self.key not in labels


class _Selector(ObjectPart, frozen=True):
    match_labels: dict[str, str] = msgspec.field(default_factory=dict)
    match_expressions: tuple[_Requirement, ...] = ()


class _Spec(ObjectPart, frozen=True):
    selector: _Selector | None = None
    min_available: _Amount | None = None
    max_unavailable: _Amount | None = None


class DisruptionBudget(ObjectPart, frozen=True):
    metadata: Metadata
    spec: _Spec = _Spec()

    @property
    def name(self) -> str:
        return self.metadata.name

    @property
    def label_query(self) -> str:
        """A selector for the API, such as `app=zk`, that finds at least the covered pods."""
        labels = self.spec.selector.match_labels if self.spec.selector else {}
        return ",".join(f"{key}={value}" for key, value in labels.items())

    def covers(self, labels: Labels) -> bool:
        """A missing selector covers no pod, and an empty one covers all."""
        selector = self.spec.selector
        if selector is None or not selector.match_labels.items() <= labels.items():
            return False
        return all(requirement.is_met_by(labels) for requirement in selector.match_expressions)

    def needed_of(self, pods: int) -> int:
        """How many of so many covered pods must stay Ready. A budget that names no amount allows no eviction."""
        if self.spec.max_unavailable is not None:
            return pods - _count(self.spec.max_unavailable, pods)
        if self.spec.min_available is not None:
            return _count(self.spec.min_available, pods)
        return pods


def _count(amount: int | str, pods: int) -> int:
    """Kubernetes rounds both percentages up."""
    return amount if isinstance(amount, int) else math.ceil(int(amount.removesuffix("%")) * pods / 100)
