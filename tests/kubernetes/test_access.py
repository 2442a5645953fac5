"""What zkprov needs in order to look, and what it says without it. Nothing that it cannot see counts as healthy."""

from __future__ import annotations

import socket
import sys
from collections.abc import Callable
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path

import pytest
import yaml

from tests.kubernetes.cluster import PYTHON_FOLDERS
from tests.kubernetes.manifests import NEW, Chart, Document
from tests.kubernetes.namespace import Namespace
from tests.kubernetes.user import EXAMPLES, QUICK, User, create_account, documented_role, role_without
from tests.pace import patient
from tests.real.driver import Done, at_pace

pytestmark = pytest.mark.timeout(600)
UserWith = Callable[[Document], User]


def assert_not_healthy(done: Done, *words: str) -> None:
    assert done.code != 0, done
    done.expect(done.code, *words)


def test_the_documented_role_can_look_and_cannot_roll(namespace: Namespace, user_with: UserWith) -> None:
    namespace.install(Chart())
    user = user_with(documented_role("look"))

    user("status").expect(0, "zk-0", "zk-1", "zk-2")
    user("check").expect(0)
    user("prove").expect(0)
    user("ok-to-stop", "zk-0").expect(0)
    user("ok-to-stop", "zk-0", "zk-1").expect(3)
    user.check(Chart(max_clients=100)).expect(0)

    namespace.apply_chart(Chart(max_clients=100))
    before = namespace.uids()
    assert_not_healthy(user.restart(), "pods/eviction")
    assert namespace.uids() == before


def test_a_missing_permission_is_named(namespace: Namespace, user_with: UserWith) -> None:
    namespace.install(Chart())
    for resource in ("statefulsets", "pods", "pods/portforward", "pods/exec"):
        user = user_with(role_without(documented_role("look"), resource))
        assert_not_healthy(user("check"), resource)
        assert_not_healthy(user.check(Chart(4)), resource)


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


def test_a_statefulset_that_does_not_exist(namespace: Namespace, admin: User) -> None:
    admin("check").expect(2, namespace.name)


def test_a_pending_pod(namespace: Namespace, admin: User) -> None:
    namespace.install(Chart())
    placement = "spec: {template: {spec: {nodeSelector: {disk: none-has-this}}}}"
    namespace.kubectl("patch", "statefulset", "zk", "--patch", placement)
    namespace.wait_until_observed()
    namespace.kubectl("delete", "pod", "zk-0")
    namespace.wait_for(lambda: namespace.pods().get("zk-0", {}).get("status", {}).get("conditions"), "the scheduler")
    namespace.wait_for(namespace.leaders, "a leader")
    before = namespace.uids()

    assert_not_healthy(admin("check"), "zk-0", "pending")
    admin("ok-to-stop", "zk-1").expect(3)
    assert_not_healthy(admin.restart("--step-timeout", "10"), "zk-0")
    assert {name: namespace.uids()[name] for name in ("zk-1", "zk-2")}.items() <= before.items()


def test_a_broken_port_forward(namespace: Namespace, admin: User) -> None:
    namespace.install(Chart())
    with namespace.cluster.kubelet_cut_off():
        assert_not_healthy(admin("check"), "pods/portforward failed", "connection refused")
        assert_not_healthy(admin("ok-to-stop", "zk-0"))
        assert_not_healthy(admin.check(Chart(4)))
    admin("check").expect(0)


def test_an_image_without_a_shell(namespace: Namespace, admin: User) -> None:
    namespace.install(Chart(kind="no-shell"))
    assert_not_healthy(admin("check"), "no shell")
    assert_not_healthy(admin("prove"), "no shell")


def test_a_job_rolls_with_its_service_account(namespace: Namespace) -> None:
    namespace.install(Chart())
    namespace.apply_chart(Chart(max_clients=100))
    before = namespace.uids()
    account = create_account(namespace, documented_role("roll"))

    namespace.apply(job(account, "restart", *QUICK, "--timeout", "15", "--statefulset", namespace.statefulset))

    def ending() -> str:
        return namespace.kubectl("get", "job", "zkprov", "-o", "jsonpath={.status.conditions[*].type}")

    ended = namespace.wait_for(ending, "the end of the Job", timeout_s=500)
    assert "Fail" not in ended, namespace.kubectl("logs", "job/zkprov")
    assert not set(namespace.uids().values()) & set(before.values())


def test_the_documented_deployment_serves_metrics(namespace: Namespace) -> None:
    namespace.install(Chart())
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


def test_three_connections_from_one_address_are_enough(namespace: Namespace, admin: User) -> None:
    """The pod's own probe connects from the loopback address too."""
    documents = Chart(max_clients=3).documents(namespace.name)
    (server,) = documents[-1]["spec"]["template"]["spec"]["containers"]
    ruok = "exec 3<>/dev/tcp/127.0.0.1/2181; printf ruok >&3; grep -q imok <&3"
    server["readinessProbe"] = {"exec": {"command": ["bash", "-c", ruok]}, "periodSeconds": 2, "timeoutSeconds": 10}
    namespace.apply(*documents)
    namespace.wait_until_serving(3)
    before = namespace.uids()

    admin("check").expect(0, "SAFE")
    admin.restart().expect(0, " 0 lost, 0 duplicated")
    assert not set(namespace.uids().values()) & set(before.values())
