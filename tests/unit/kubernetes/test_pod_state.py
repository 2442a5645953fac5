"""Why the container of a pod does not run."""

import pytest

from zkprov.kubernetes.model.pod_state import pod_state


def test_a_failed_pull_keeps_its_reason() -> None:
    image = "registry.example/team/zookeeper:3.9.77"
    message = f'failed to pull and unpack image "{image}": ' * 4 + "not found"
    container = {"name": "zk", "state": {"waiting": {"reason": "ErrImagePull", "message": message}}}
    why = pod_state({"status": {"containerStatuses": [container]}}, "zk").why
    assert "ErrImagePull" in why and why.endswith("not found") and len(why) < len(message)


@pytest.mark.parametrize(
    ("probed", "end", "is_blamed"),
    [
        ("zk", {"exitCode": 143}, True),
        ("zk", {"exitCode": 137, "reason": "Error", "finishedAt": None}, True),
        ("zk", {"exitCode": 137, "reason": "OOMKilled"}, False),
        ("zk", {"exitCode": 1}, False),
        ("sidecar", {"exitCode": 143}, False),
    ],
)
def test_a_probe_is_named_only_if_it_may_have_ended_the_container(probed: str, end: object, is_blamed: bool) -> None:
    spec = {"containers": [{"name": probed, "livenessProbe": {"tcpSocket": {"port": 2181}}}]}
    container = {"name": "zk", "restartCount": 2, "state": {"waiting": {}}, "lastState": {"terminated": end}}
    state = pod_state({"spec": spec, "status": {"containerStatuses": [container]}}, "zk")
    assert state.blames_probe == ("liveness probe" in state.why) == is_blamed
