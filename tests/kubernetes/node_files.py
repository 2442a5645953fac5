"""The configuration files of the node."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from pathlib import Path

from tests.images.layer import Image

SCRIPTS = Path(__file__).with_name("node")
NODE_ADDRESS = "192.168.244.1"
"""In the network of the pods. This machine has no route to it, as a laptop has none into a cluster."""
SERVICE_ADDRESS = "192.168.245.1"
"""Of the Service `kubernetes`."""
CERTIFICATE = "/etc/kubernetes/certificates/apiserver.crt"
KUBELET_PORT = 10250


def node_files(outer_address: str, token: str, pause: Image, images: Sequence[Image]) -> dict[str, str]:
    """Path in the node → text. `outer_address`: where this machine reaches the API server. `token`: the administrator's."""
    addresses = {"NODE_ADDRESS": NODE_ADDRESS, "SERVICE_ADDRESS": SERVICE_ADDRESS, "OUTER_ADDRESS": outer_address}
    cluster = {"server": f"https://{outer_address}", "certificate-authority": CERTIFICATE}
    return {
        "/etc/hosts": f"127.0.0.1 localhost\n{NODE_ADDRESS} node1\n",
        "/etc/resolv.conf": "# no name server\n",
        "/etc/machine-id": f"{'1' * 32}\n",
        "/etc/cni/net.d/10-pods.conflist": json.dumps(_pod_network()),
        "/etc/kubernetes/services.sh": (SCRIPTS / "services.sh").read_text(),
        "/etc/kubernetes/addresses": "".join(f"{name}={address}\n" for name, address in addresses.items()),
        "/etc/kubernetes/images": "".join(f"{image.archive}\n" for image in (pause, *images)),
        "/etc/kubernetes/tokens.csv": f"{token},admin,1,system:masters\n",
        "/etc/kubernetes/kubeconfig": kubeconfig(cluster, token),
        "/etc/kubernetes/containerd.toml": _containerd(pause),
        "/etc/kubernetes/kubelet.yml": json.dumps(_kubelet()),
        "/etc/kubernetes/Corefile": _COREFILE,
    }


def kubeconfig(cluster: Mapping[str, str], token: str) -> str:
    """A kubeconfig with the one context `test`."""
    document = {
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": "test",
        "clusters": [{"name": "test", "cluster": cluster}],
        "users": [{"name": "test", "user": {"token": token}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
    }
    return json.dumps(document, indent=2)


def _pod_network() -> dict[str, object]:
    addresses = {"type": "host-local", "subnet": f"{NODE_ADDRESS.rpartition('.')[0]}.0/24"}
    bridge = {"type": "bridge", "bridge": "pods", "isDefaultGateway": True, "ipam": addresses}
    return {"cniVersion": "0.4.0", "name": "pods", "plugins": [bridge]}


def _containerd(pause: Image) -> str:
    return f"""version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{pause.name}"
restrict_oom_score_adj = true
disable_apparmor = true
disable_hugetlb_controller = true
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "/usr/lib/cni"
"""


def _kubelet() -> dict[str, object]:
    return {
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        # The kubelet listens only in the network of the pods. Users reach it through the API server, which checks their rights.
        "address": NODE_ADDRESS,
        "port": KUBELET_PORT,
        "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
        "authorization": {"mode": "AlwaysAllow"},
        "cgroupDriver": "cgroupfs",
        "clusterDNS": [NODE_ADDRESS],
        "clusterDomain": "cluster.local",
        "containerRuntimeEndpoint": "unix:///run/containerd/containerd.sock",
        "protectKernelDefaults": True,
        "makeIPTablesUtilChains": False,
        "oomScoreAdj": 0,
        "failSwapOn": False,
        # A deleted image could not be pulled again.
        "imageGCHighThresholdPercent": 100,
        "evictionHard": {"memory.available": "1Mi"},
    }


_COREFILE = f"""cluster.local:53 {{
  bind {NODE_ADDRESS}
  kubernetes cluster.local {{
    kubeconfig /etc/kubernetes/kubeconfig test
    ttl 2
  }}
}}
"""
