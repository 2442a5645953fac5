"""`check --manifest` against a real API server, kubectl and Helm, and the example that runs it with Helm."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.kubernetes.cluster import ClusterFailed
from tests.kubernetes.manifests import BUDGETS_OF_THREE, Chart, Document, disruption_budget
from tests.kubernetes.namespace import Namespace
from tests.kubernetes.user import EXAMPLES, User, documented_role
from tests.kubernetes.writes import no_write_is_lost
from tests.support import conda
from tests.support.pace import patient

pytestmark = pytest.mark.timeout(600)


def check(user: User, documents: list[Document]) -> Any:
    done = user("check", "--manifest", "-", "--output", "json", text=yaml.safe_dump_all(documents))
    assert done.code in (0, 3, 4), done
    return json.loads(done.out)


def with_spec(namespace: Namespace, **fields: Any) -> list[Document]:
    documents = Chart().documents(namespace.name)
    documents[-1]["spec"].update(fields)
    return documents


def test_predicts_what_kubectl_apply_does(
    namespace: Namespace, admin: User, user_with: Callable[[Document], User]
) -> None:
    reader = user_with(documented_role("look"))
    unchanged = with_spec(namespace, updateStrategy={})
    namespace.apply(*unchanged)
    namespace.wait_until_serving(3)

    def revision() -> str:
        namespace.wait_until_observed()
        return namespace.kubectl("get", "statefulset", "zk", "-o", "jsonpath={.status.updateRevision}")

    def expect(documents: list[Document], verdict: str, words: str) -> None:
        for user, basis in ((admin, "dry-run"), (reader, "comparison")):
            answer = check(user, documents)
            assert (answer["verdict"], answer["basis"][0]) == (verdict, basis), answer
            assert words in json.dumps(answer), answer

    expect(unchanged, "safe", "changes no pod")

    larger = json.loads(json.dumps(unchanged).replace("1Gi", "2Gi"))
    on_delete = Chart().documents(namespace.name)
    for rejected, words in ((larger, "volumeClaimTemplates cannot"), (on_delete, "patch statefulset")):
        expect(rejected, "degraded", words)
        with pytest.raises(ClusterFailed, match="is invalid"):
            namespace.apply(*rejected)

    expect(larger, "degraded", "--cascade=orphan")
    larger[-1]["spec"]["template"]["spec"]["restartPolicy"] = "Never"
    also_invalid = json.dumps(check(admin, larger))
    assert "restartPolicy" in also_invalid and "orphan" not in also_invalid, also_invalid

    # The strategy and the variable stay, although the manifest has neither.
    namespace.kubectl(
        "patch", "statefulset", "zk", "-p", '{"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null}}}'
    )
    namespace.kubectl("set", "env", "statefulset/zk", "ZOO_TICK_TIME=3000")
    before = revision()
    expect(unchanged, "safe", "outdated until restarted")
    namespace.apply(*unchanged)
    assert revision() == before
    assert namespace.kubectl("get", "statefulset", "zk", "-o", "jsonpath={.spec.updateStrategy.type}") == "OnDelete"

    misspelt = check(admin, with_spec(namespace, minReadySecond=5, revisionHistoryLimit=7))
    assert 'unknown field "spec.minReadySecond"' in misspelt["findings"][0]["evidence"][0]
    assert "ZOO_SERVERS" not in json.dumps(misspelt)
    assert check(admin, Chart(7).documents(namespace.name))["verdict"] == "unsafe"
    assert revision() == before, "a dry run changes nothing"
    assert len(namespace.pods()) == 3


def test_kubernetes_evicts_as_the_table_of_budgets_says(namespace: Namespace) -> None:
    """The unit tests hold the check to the same table."""
    namespace.install(Chart())
    budget_path = f"/apis/policy/v1/namespaces/{namespace.name}/poddisruptionbudgets/zk"
    dry_run = ("create", "--raw", f"/api/v1/namespaces/{namespace.name}/pods/zk-0/eviction?dryRun=All", "-f", "-")
    eviction = json.dumps({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "zk-0"}})

    def is_evicted() -> bool:
        try:
            namespace.kubectl(*dry_run, text=eviction)
        except ClusterFailed as error:
            if "disruption budget" not in str(error):
                raise
            return False
        return True

    for fields, allows in BUDGETS_OF_THREE:
        namespace.apply(disruption_budget(**fields))
        namespace.wait_for(lambda: namespace.cluster.get(budget_path)["status"].get("observedGeneration"), "the budget")
        if allows:
            namespace.wait_for(is_evicted, f"an eviction under {fields}")
        else:
            assert not is_evicted(), fields
        namespace.kubectl("delete", "poddisruptionbudget", "zk")


@pytest.mark.parametrize("release", ["3", "4"])
def test_the_helm_example(namespace: Namespace, tmp_path: Path, release: str) -> None:
    """Helm 3 patches, and Helm 4 uses server-side apply."""
    helm = conda.installed("helm", [f"kubernetes-helm={release}"]) / "bin"
    environment = {
        **os.environ,
        "PATH": f"{helm}:{Path(sys.executable).parent}:{os.environ['PATH']}",
        "KUBECONFIG": str(namespace.cluster.kubeconfig),
        "XDG_STATE_HOME": str(tmp_path / "state"),
        "HELM_CACHE_HOME": str(tmp_path / "cache"),
        "NO_PROXY": "*",
        "no_proxy": "*",
    }
    folder = tmp_path / "chart"
    (folder / "templates").mkdir(parents=True)
    (folder / "Chart.yaml").write_text("{apiVersion: v2, name: zk, version: 1.0.0}")

    def run(chart: Chart, code: int, *command: str) -> None:
        (folder / "templates/zk.yaml").write_text(chart.render(namespace.name))
        done = subprocess.run(
            command, env=environment, capture_output=True, text=True, timeout=patient(400), check=False
        )
        assert done.returncode == code, done.stdout + done.stderr

    run(Chart(), 0, "helm", "install", "zk", str(folder), "--namespace", namespace.name)
    namespace.wait_until_serving(3)
    before = namespace.uids()
    upgrade = (str(EXAMPLES / "helm-upgrade.sh"), namespace.statefulset, "zk", str(folder))

    run(Chart(7), 3, *upgrade)
    run(Chart(), 0, *upgrade)
    assert namespace.uids() == before

    with no_write_is_lost(namespace):
        run(Chart(max_clients=100), 0, *upgrade)
    assert not set(namespace.uids().values()) & set(before.values())
