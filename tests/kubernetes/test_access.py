"""What zkprov needs in order to look, and what it says without it. Nothing that it cannot see counts as healthy.

The tests share one ensemble.
"""

from __future__ import annotations

import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path

import pytest
import yaml

from tests.kubernetes.cluster import PYTHON_FOLDERS, Cluster
from tests.kubernetes.manifests import NEW, Chart, Document
from tests.kubernetes.namespace import Namespace, new_namespace
from tests.kubernetes.user import (
    EXAMPLES,
    QUICK,
    User,
    assert_not_healthy,
    create_account,
    documented_role,
    role_without,
)
from tests.real.driver import at_pace
from tests.support.pace import patient
from tests.support.shared_setup import SharedSetup

pytestmark = pytest.mark.timeout(600)
UserWith = Callable[[Document], User]


@pytest.fixture(scope="module")
def shared_ensemble(cluster: Cluster) -> Iterator[SharedSetup[Namespace]]:
    @contextmanager
    def installed() -> Iterator[Namespace]:
        with new_namespace(cluster) as namespace:
            namespace.install(Chart())
            yield namespace

    with closing(SharedSetup(installed)) as shared:
        yield shared


@pytest.fixture
def namespace(shared_ensemble: SharedSetup[Namespace], request: pytest.FixtureRequest) -> Iterator[Namespace]:
    """In this file, it has the ensemble of `Chart()`."""
    with shared_ensemble.used_by(request) as namespace:
        yield namespace


@contextmanager
def outdated_pods_stay(namespace: Namespace) -> Iterator[None]:
    """Within `with`, all pods are outdated. None of them may be replaced."""
    namespace.apply_chart(Chart(max_clients=100))
    before = namespace.uids()
    yield
    assert namespace.uids() == before
    namespace.apply_chart(Chart())


def patch(namespace: Namespace, change: str) -> None:
    namespace.kubectl("patch", "statefulset", "zk", "--type=merge", "--patch", change)
    namespace.wait_until_observed()


def test_the_documented_role_can_look_and_cannot_roll(namespace: Namespace, user_with: UserWith) -> None:
    user = user_with(documented_role("look"))

    user("status").expect(0, "zk-0", "zk-1", "zk-2")
    user("check").expect(0)
    user("prove").expect(0)
    user("ok-to-stop", "zk-0").expect(0)
    user("ok-to-stop", "zk-0", "zk-1").expect(3)
    user.check(Chart(max_clients=100)).expect(0)

    with outdated_pods_stay(namespace):
        assert_not_healthy(user.restart(), "pods/eviction")


def test_a_statefulset_that_an_operator_owns_is_not_changed(namespace: Namespace, operator: User) -> None:
    # The garbage collector leaves it alone, because it cannot look up an owner of this kind.
    owner = "{apiVersion: example.org/v1, kind: ZookeeperCluster, name: main, uid: '1', controller: true}"
    with outdated_pods_stay(namespace):
        patch(namespace, f"metadata: {{ownerReferences: [{owner}]}}")
        operator("status").expect(0)
        operator.restart().expect(3, "ZookeeperCluster", "main")
        patch(namespace, "metadata: {ownerReferences: null}")


def test_a_rolling_update_is_left_to_kubernetes(namespace: Namespace, operator: User) -> None:
    with outdated_pods_stay(namespace):
        # The partition holds the update back, so it is still unfinished when zkprov looks.
        patch(namespace, "spec: {updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 3}}}")
        operator.restart().expect(3, "OnDelete")
        patch(namespace, "spec: {updateStrategy: {type: OnDelete, rollingUpdate: null}}")


def test_a_missing_permission_is_named(user_with: UserWith) -> None:
    for resource in ("statefulsets", "pods", "pods/portforward", "pods/exec"):
        user = user_with(role_without(documented_role("look"), resource))
        assert_not_healthy(user("check"), resource)


def test_an_api_server_that_refuses_connections(namespace: Namespace, tmp_path: Path) -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{closed.getsockname()[1]}"
        kubeconfig = namespace.cluster.write_kubeconfig(tmp_path / "kubeconfig", "any", server=f"https://{address}")
        assert_not_healthy(User(namespace, tmp_path, kubeconfig)("check"), "API server", address)


def test_a_token_that_the_cluster_rejects(namespace: Namespace, tmp_path: Path) -> None:
    token = "an-expired-token"
    user = User(namespace, tmp_path, namespace.cluster.write_kubeconfig(tmp_path / "kubeconfig", token))
    done = user("check", "-vv")
    assert_not_healthy(done, "credentials")
    assert token not in done.said


def test_a_broken_port_forward(namespace: Namespace, admin: User) -> None:
    with namespace.cluster.kubelet_cut_off():
        assert_not_healthy(admin("check"), "pods/portforward failed", "connection refused")
        assert_not_healthy(admin("ok-to-stop", "zk-0"))
        assert_not_healthy(admin.check(Chart(4)))
    admin("check").expect(0)


def test_a_job_restarts_a_pod_with_its_service_account(namespace: Namespace) -> None:
    before = namespace.uids()
    account = create_account(namespace, documented_role("roll"))

    namespace.apply(job(account, "restart", "zk-0", *QUICK, "--timeout", "15", "--statefulset", namespace.statefulset))

    def ending() -> str:
        return namespace.kubectl("get", "job", "zkprov", "-o", "jsonpath={.status.conditions[*].type}")

    ended = namespace.wait_for(ending, "the end of the Job", timeout_s=500)
    assert "Fail" not in ended, namespace.kubectl("logs", "job/zkprov")
    assert [name for name, uid in namespace.uids().items() if uid != before[name]] == ["zk-0"]
    namespace.wait_until_serving(3)


def test_the_argo_cd_example(namespace: Namespace, tmp_path: Path) -> None:
    """The test takes the part of Argo CD: it creates the hooks anew, and waits for the Job."""
    create_account(namespace, {**documented_role("look"), "metadata": {"name": "zkprov"}})

    def pre_sync(chart: Chart) -> tuple[str, str]:
        file = tmp_path / "zk.yml"
        file.write_text(chart.render(namespace.name))
        command = [EXAMPLES / "argocd-presync.sh", namespace.statefulset, "zkprov", file]
        *synced, secret, hook = yaml.safe_load_all(subprocess.check_output(command, text=True))
        assert synced == chart.documents(namespace.name)
        _use_this_checkout(hook["spec"]["template"]["spec"])

        namespace.kubectl("delete", "job,secret", "zkprov-check-zk", "--ignore-not-found", "--cascade=foreground")
        namespace.apply(secret, hook)
        conditions = ("get", "job/zkprov-check-zk", "-o", "jsonpath={.status.conditions[*].type}")
        ending = namespace.wait_for(lambda: namespace.kubectl(*conditions), "the end of the Job")
        return ending, namespace.kubectl("logs", "job/zkprov-check-zk")

    ending, log = pre_sync(Chart(7))
    assert "Fail" in ending, log
    assert "could create a second ensemble" in log
    ending, log = pre_sync(Chart(4))
    assert "Fail" not in ending, log


def test_the_documented_deployment_serves_metrics(namespace: Namespace) -> None:
    documents = {one["kind"]: one for one in yaml.safe_load_all((EXAMPLES / "watch.yml").read_text())}
    pod = documents["Deployment"]["spec"]["template"]["spec"]
    pod["containers"][0]["env"].append({"name": "XDG_STATE_HOME", "value": "/state"})  # as in the Containerfile
    pod["containers"][0]["args"] += at_pace(("--timeout", "15"))
    run_this_checkout(pod)

    namespace.apply(documented_role("look"), *documents.values())

    ready = ("get", "endpoints", "zkprov", "--ignore-not-found", "-o", "jsonpath={.subsets[*].addresses[*].ip}")
    address = namespace.wait_for(lambda: namespace.kubectl(*ready), "a ready watch", timeout_s=300)

    def has_verdict(verdict: str) -> bool:
        with namespace.cluster.pod_network(), closing(HTTPConnection(address, 9141, patient(30))) as connection:
            connection.request("GET", "/metrics")
            return f'verdict="{verdict}"}} 1.0' in connection.getresponse().read().decode()

    namespace.wait_for(lambda: has_verdict("safe"), "the verdict safe")
    namespace.kubectl("scale", "statefulset", "zk", "--replicas=1")
    namespace.wait_for(lambda: not has_verdict("safe"), "another verdict")
    assert namespace.kubectl(*ready) == address

    namespace.kubectl("delete", "--wait=false", "deployment/zkprov-watch", "service/zkprov")
    namespace.apply_chart(Chart())
    namespace.wait_until_serving(3)


def job(account: str, *arguments: str) -> Document:
    """A Job that runs this checkout of zkprov. It has no kubeconfig."""
    container = {"name": "zkprov", "args": list(at_pace(arguments)), "resources": {"requests": {"cpu": "500m"}}}
    pod = {"serviceAccountName": account, "restartPolicy": "Never", "containers": [container]}
    run_this_checkout(pod)
    spec = {"backoffLimit": 0, "template": {"spec": pod}}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "zkprov"}, "spec": spec}


def run_this_checkout(pod: Document) -> None:
    """Replaces the image of the pod's container with this checkout of zkprov, and the Python of this machine."""
    container = pod["containers"][0]
    container["image"] = f"localhost/zookeeper:{NEW}"
    container["imagePullPolicy"] = "Never"
    container["command"] = [sys.executable, "-m", "zkprov"]
    for number, folder in enumerate(PYTHON_FOLDERS):
        name = f"folder{number}"
        container.setdefault("volumeMounts", []).append({"name": name, "mountPath": folder, "readOnly": True})
        pod.setdefault("volumes", []).append({"name": name, "hostPath": {"path": f"/machine{folder}"}})


def _use_this_checkout(pod: Document) -> None:
    """Replaces the image of zkprov, which the cluster does not have, with the Python of this machine."""
    other = job("zkprov")["spec"]["template"]["spec"]
    container, model = pod["containers"][0], other["containers"][0]
    container |= {key: model[key] for key in ("image", "imagePullPolicy", "resources")}
    container["env"] = [{"name": "PATH", "value": f"{Path(sys.executable).parent}:/usr/bin:/bin"}]
    container["volumeMounts"] += model["volumeMounts"]
    pod["volumes"] += other["volumes"]
