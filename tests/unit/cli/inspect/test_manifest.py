"""`zkprov check --manifest`, from the command line down to an API server on the loopback address."""

from __future__ import annotations

import io
import json
import sys
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.support.fake_kubernetes import Document, FakeKubernetes, cluster, forget_clusters  # noqa: F401
from tests.support.fake_statefulset import FakeStatefulSet, statefulset
from tests.support.peers import Stubs, stubs  # noqa: F401
from zkprov.cli import run_command_line
from zkprov.cli.common.surroundings import Surroundings
from zkprov.kubernetes.manifest.report import ManifestDocument
from zkprov.model.suggestion import suggestion_lines
from zkprov.stored.advice import read_with_advice

pytestmark = pytest.mark.programs

SELECTION = ("--statefulset", "ns/zk", "--timeout", "120s")


class Result(NamedTuple):
    code: int
    out: str
    err: str

    @property
    def text(self) -> str:
        """Without line breaks, so that it does not depend on the width."""
        return " ".join(f"{self.out} {self.err}".split())


class Check:
    def __init__(self, capture: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> None:
        self._capture = capture
        self._monkeypatch = monkeypatch

    def __call__(self, documents: list[Document], *options: str, selection: tuple[str, ...] = SELECTION) -> Result:
        piped = "\n".join(map(json.dumps, documents)).encode()
        self._monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(piped)))
        forget_clusters()
        code = run_command_line(["check", *selection, "--manifest", "-", *options], Surroundings())
        return Result(code, *self._capture.readouterr())


@pytest.fixture
def check(capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> Check:
    return Check(capsys, monkeypatch)


@pytest.fixture
def zk(cluster: FakeKubernetes, stubs: Stubs, tmp_path: Path) -> FakeStatefulSet:  # noqa: F811
    return FakeStatefulSet(cluster, stubs, tmp_path)


def manifest(replicas: int) -> Document:
    spec = statefulset(replicas)["spec"]
    return {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "zk"}, "spec": spec}


def test_refuses_3_to_7_in_json_and_junit(zk: FakeStatefulSet, check: Check, tmp_path: Path) -> None:
    result = check([manifest(7)], "-o", "json", "--junit", str(tmp_path / "junit.xml"))
    assert result.code == 3, result
    document = read_with_advice(result.out, ManifestDocument)
    assert [finding.rule for finding in document.findings] == ["R1", "R2"]
    assert [step.replicas for step in document.sequence] == [4, 5, 6, 7]
    assert any(line.startswith("zkprov restart --statefulset ns/zk") for line in suggestion_lines(document.next))
    assert "could create a second ensemble" in (tmp_path / "junit.xml").read_text()
    assert document.basis == ("comparison", "definition")
    assert [posted["kind"] for posted in zk.cluster.posted] == ["SelfSubjectAccessReview"]


def test_accepts_3_to_4_unless_the_new_pod_has_an_old_claim(zk: FakeStatefulSet, check: Check) -> None:
    zk.cluster.add("persistentvolumeclaims", {"metadata": {"name": "data-zk-3"}})
    result = check([manifest(4)])
    assert result.code == 4, result
    assert "kubectl -n ns delete persistentvolumeclaim data-zk-3" in result.text

    zk.cluster.forbidden.add("persistentvolumeclaims")
    result = check([manifest(4)])
    assert result.code == 0, result
    assert "no permission to get persistentvolumeclaims" in result.text


def test_reads_the_revision_of_pods_below_a_partition(zk: FakeStatefulSet, check: Check) -> None:
    zk.document["status"]["currentRevision"] = "zk-old"
    template = {"$patch": "replace", **statefulset(1)["spec"]["template"]}
    zk.cluster.add("controllerrevisions", {"metadata": {"name": "zk-old"}, "data": {"spec": {"template": template}}})
    partitioned = manifest(3)
    partitioned["spec"]["updateStrategy"] = {"rollingUpdate": {"partition": 2}}
    result = check([partitioned])
    assert result.code == 3, result
    assert "zk-0 (new pod, standalone)" in result.text


def test_no_output_has_a_secret_of_the_manifest(zk: FakeStatefulSet, check: Check) -> None:
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "zk"}, "stringData": {"A": "server.1=c4nary"}}
    wanted = manifest(3)
    variable = {"name": "ZOO_SERVERS", "valueFrom": {"secretKeyRef": {"name": "zk", "key": "A"}}}
    wanted["spec"]["template"]["spec"]["containers"][1]["env"].append(variable)
    result = check([secret, wanted], "-vv")
    assert result.code == 4, result
    assert "a value from a Secret" in result.text
    assert "c4nary" not in result.text


@pytest.mark.parametrize(
    ("selection", "options", "words"),
    [
        (SELECTION, (), "standard input: the manifest has no Kubernetes object"),
        (("--connect", "127.0.0.1:1"), (), "--manifest needs --statefulset"),
        (SELECTION, ("--trees",), "--manifest checks one StatefulSet"),
    ],
)
def test_wrong_usage_asks_no_cluster(
    zk: FakeStatefulSet, check: Check, selection: tuple[str, ...], options: tuple[str, ...], words: str
) -> None:
    result = check([], *options, selection=selection)
    assert result.code == 2, result
    assert words in result.text
    assert not zk.cluster.asked


@pytest.mark.parametrize("resource", ["statefulsets", "pods", "pods/portforward", "pods/exec"])
def test_a_missing_permission_is_named(zk: FakeStatefulSet, check: Check, resource: str) -> None:
    zk.cluster.forbidden.add(resource)
    result = check([manifest(4)])
    assert result.code != 0, result
    assert resource in result.text
