"""Manifests as people and their tools write them."""

from __future__ import annotations

import io
import json
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml

from tests.kubernetes.manifests import Chart
from tests.support.statefulsets import NAMESPACE, TARGET
from zkprov.kubernetes.manifest.reader import parse_manifest, read_manifest
from zkprov.kubernetes.model.objects import ObjectKind, Reference, data_of
from zkprov.kubernetes.model.statefulset import read_statefulset
from zkprov.model.errors import BadInput
from zkprov.model.limits import MANIFEST, TooLarge

DOCUMENTS = Chart(5, kind="no-shell").documents(NAMESPACE)
TEXT = yaml.safe_dump_all(DOCUMENTS)
IN_DEFAULT = TEXT.replace("\n  name: zk\n", "\n  name: zk\n  namespace: default\n")
LOGIN = "apiVersion: v1\nkind: Secret\nmetadata: {name: login}\n"

FORMS = {
    "comments and empty documents": f"# zk\n---\n---\n# Source: a.yaml\n{TEXT}---\n".encode(),
    "chart from a registry": f"Pulled: example/zk:1\nDigest: sha256:1f\n---\n{TEXT}".encode(),
    "byte order mark": TEXT.encode("utf-8-sig"),
    "Windows": TEXT.replace("\n", "\r\n").encode(),
    "List": yaml.safe_dump({"apiVersion": "v1", "kind": "List", "items": DOCUMENTS}).encode(),
    "JSON List with tabs": json.dumps({"kind": "List", "items": DOCUMENTS, "note": "\U0001f600"}, indent="\t").encode(),
    "JSON array": json.dumps(DOCUMENTS).encode(),
    "JSON stream": "\n".join(map(json.dumps, DOCUMENTS)).encode(),
    "JSON documents": "\n---\n".join(map(json.dumps, DOCUMENTS)).encode(),
    "the same twice": f"{TEXT}---\n{TEXT}".encode(),
    "other namespace too": f"{TEXT}---\n{IN_DEFAULT}".encode(),
}


@pytest.mark.parametrize("form", FORMS)
def test_reads_each_form(form: str, tmp_path: Path) -> None:
    file = tmp_path / "zk.yaml"
    file.write_bytes(FORMS[form])
    manifest = read_manifest(str(file), TARGET)
    assert manifest.statefulset is not None
    statefulset = read_statefulset(manifest.statefulset)
    assert (statefulset.replicas, statefulset.namespace) == (5, NAMESPACE)
    assert list(manifest.objects) == [Reference(ObjectKind.CONFIG_MAP, "zk")]
    assert manifest.selectors == {"zk": {"app": "zk"}}


def test_reads_standard_input(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(TEXT.encode())))
    assert read_manifest("-", TARGET).source == "standard input"
    with pytest.raises(BadInput, match="standard input: the manifest has no Kubernetes object") as caught:
        read_manifest("-", TARGET)
    assert "helm template" in caught.value.remedy


def test_reads_values_as_kubernetes_does() -> None:
    text = LOGIN + "stringData:\n  <<: &common {day: 2026-13-45}\n  time: 12:30\n  sign: =\n  2181: port\n"
    ((reference, document),) = parse_manifest(text, TARGET, "zk.yaml").objects.items()
    assert data_of(reference, document) == {"day": "2026-13-45", "time": "12:30", "sign": "=", "2181": "port"}


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("", "has no Kubernetes object"),
        ("Error: INSTALLATION FAILED\n", "has no Kubernetes object"),
        ("replicaCount: 7\n", "has no Kubernetes object"),
        ("some words", "zk.yaml:1: not a Kubernetes object"),
        ("kind: StatefulSet\n", "missing required field `apiVersion`"),
        ("a: 1\nb:\n  {{- include . }}\n", "zk.yaml:3: this is a template"),
        ("a:\n\tb: 1\n", "line 2 has a tab"),
        ("a:\u00a01\nb: 2\n", "line 1 has a no-break space"),
        (TEXT.replace("---", "\ufeff---"), "has a byte order mark"),
        (f"```yaml\n{TEXT}```\n", "zk.yaml:1: not YAML: found character that cannot start any token"),
        (LOGIN.replace("login", "Login"), "Secret 'Login': a name has only lower-case"),
        ("a: \x00", "control character"),
        (TEXT.replace("  replicas: 5", "\u00a0\u00a0replicas: 5"), "no-break space"),
        (
            TEXT.replace("replicas: 5", "replicas: '5'"),
            "StatefulSet zk: Expected `int | null`, got `str` - at `spec.replicas`",
        ),
        (TEXT.replace("replicas: 5", "replicas: 5000"), "the limit is 255 pods"),
        (TEXT.replace("\n  name: zk\n", "\n  name: other\n"), "has no StatefulSet kafka/zk; it has other"),
        (IN_DEFAULT, "needs --namespace kafka"),
        (f"{TEXT}---\n{TEXT.replace('replicas: 5', 'replicas: 7')}", "StatefulSet zk is defined twice"),
    ],
    ids=lambda value: value[-30:],
)
def test_says_what_is_wrong(text: str, words: str) -> None:
    with pytest.raises(BadInput) as caught:
        parse_manifest(text, TARGET, "zk.yaml")
    assert words in f"{caught.value} {caught.value.remedy}"


def with_object(api_version: str, kind: str) -> str:
    return f"{TEXT}---\napiVersion: {api_version}\nkind: {kind}\nmetadata:\n  name: further\n"


@pytest.mark.parametrize(
    ("api_version", "kind", "remedy"),
    [
        ("v1", "configmap", "write kind: ConfigMap and apiVersion: v1"),
        ("v1", "ConfigMaps", "write kind: ConfigMap and apiVersion: v1"),
        ("core/v1", "ConfigMap", "write kind: ConfigMap and apiVersion: v1"),
        ("apps/v1", "Secret", "write kind: Secret and apiVersion: v1"),
        ("v1", "Servce", "write kind: Service and apiVersion: v1"),
        ("apps/v1", "Statefulset", "write kind: StatefulSet and apiVersion: apps/v1"),
        ("apps/v1", "StatefullSet", "write kind: StatefulSet and apiVersion: apps/v1"),
        ("v1", "StatefulSet", "write kind: StatefulSet and apiVersion: apps/v1"),
    ],
)
def test_refuses_an_object_with_a_misspelt_type(api_version: str, kind: str, remedy: str) -> None:
    with pytest.raises(BadInput) as caught:
        parse_manifest(with_object(api_version, kind), TARGET, "zk.yaml")
    assert f"has no kind '{kind}' with the apiVersion '{api_version}'" in str(caught.value)
    assert caught.value.remedy == remedy


@pytest.mark.parametrize(
    ("api_version", "kind"),
    [
        ("v1", "ServiceAccount"),
        ("apps/v1", "ReplicaSet"),
        ("policy.kruise.io/v1alpha1", "PodUnavailableBudget"),
        ("serving.knative.dev/v1", "Service"),
        ("apps.kruise.io/v1beta1", "StatefulSet"),
    ],
)
def test_ignores_other_kinds_with_similar_names(api_version: str, kind: str) -> None:
    assert parse_manifest(with_object(api_version, kind), TARGET, "zk.yaml") == parse_manifest(TEXT, TARGET, "zk.yaml")


@pytest.mark.parametrize(
    "value",
    ["*c4nary", "!c4nary x", "!!int c4nary", "!!bool c4nary", '"c4nary\\q"', "c4nary: x", "c4nary!", "[c4nary]"],
)
def test_an_error_quotes_no_secret(value: str) -> None:
    with pytest.raises(BadInput) as caught:
        parse_manifest(f"{LOGIN}data:\n  password: {value}\n", TARGET, "zk.yaml")
    assert "c4nary" not in f"{caught.value} {caught.value.remedy}"


def test_limits(tmp_path: Path) -> None:
    aliases = "a0: &a0 [x, x]\n" + "".join(f"a{n + 1}: &a{n + 1} [*a{n}, *a{n}]\n" for n in range(40))
    for text in (aliases, "a: &a [*a]", "[" * 200 + "]" * 200, "[" * 100_000, "a: " + "[" * 200):
        with pytest.raises(TooLarge) as caught:
            parse_manifest(text, TARGET, "zk.yaml")
        assert "inventory" not in str(caught.value)

    with (tmp_path / "large").open("wb") as file:
        file.truncate(MANIFEST.most + 1)
    with pytest.raises(TooLarge, match="too large for a manifest"):
        read_manifest(file.name, TARGET)
    with pytest.raises(BadInput, match="it is a folder"):
        read_manifest(str(tmp_path), TARGET)


def test_a_key_that_only_looks_right_is_refused() -> None:
    with pytest.raises(BadInput, match=r"a key is not printable; line .* has a zero width space"):
        parse_manifest(TEXT.replace("replicas:", "replicas\u200b:"), TARGET, "zk.yaml")


def test_a_terminal_is_not_read(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "stdin", SimpleNamespace(isatty=lambda: True))
    with pytest.raises(BadInput, match="nothing is piped"):
        read_manifest("-", TARGET)
