"""A real Kubernetes of one node, in namespaces and control groups of its own. This machine reaches only its API server."""

from __future__ import annotations

import base64
import ctypes
import os
import secrets
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, Self

import requests

from tests.hosts.base import base
from tests.hosts.place import Place, claimed, is_populated, kill, run, until
from tests.images import build
from tests.images.layer import Image
from tests.kubernetes import control_groups
from tests.kubernetes.node_files import CERTIFICATE, KUBELET_PORT, SCRIPTS, kubeconfig, node_files
from tests.kubernetes.programs import programs
from tests.support.pace import patient

NODE_PACKAGES = ("containerd", "runc", "containernetworking-plugins", "iptables", "catatonit")
PYTHON_FOLDERS = sorted({"/usr", sys.base_prefix, sys.prefix, str(Path(__file__).resolve().parents[2])})
"""With these folders of this machine, a pod can run zkprov. The node has them below /machine, read-only."""
_START_S = 240.0
_REQUEST_S = 60.0
_CLONE_NEWNET = 0x40000000
_JOIN_GROUPS = 'while [ "$1" != -- ]; do echo $$ >"$1/cgroup.procs"; shift; done; shift; exec "$@"'


class ClusterFailed(Exception):
    """The cluster did not start, or kubectl failed. The text has what they printed."""


class Cluster:
    """A cluster that runs within `with`, and has these `images`. `folder` gets its logs and kubeconfigs.

    `kubeconfig`: that of the administrator. Raises `Missing` where this machine cannot run a cluster.
    """

    def __init__(self, folder: Path, images: Sequence[Image]) -> None:
        self.folder = folder
        self.kubeconfig = folder / "admin.kubeconfig"
        self._images = images
        self._authority = folder / "authority.crt"
        self._token = secrets.token_hex(16)
        self._ending = ExitStack()

    def __enter__(self) -> Self:
        control_groups.own_groups()  # before the downloads, which are useless without them
        root = base(*NODE_PACKAGES)
        self._programs = programs()
        (self.folder / "logs").mkdir(parents=True, exist_ok=True)
        with ExitStack() as ending:
            self._place = ending.enter_context(claimed(["node"]))
            groups = ending.enter_context(control_groups.created(self._place.id))
            self._write_node_files()
            node = self._start_node(root, groups)
            ending.callback(_stop_node, node, self._place)
            self._wait_until_ready(node)
            self._ending = ending.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._ending.close()

    @property
    def server(self) -> str:
        return f"https://{self._place.address(0)}"

    def kubectl(self, *arguments: str, text: str = "", timeout_s: float = _REQUEST_S) -> str:
        """What kubectl prints, as the administrator. `text`: its input. Raises `ClusterFailed`."""
        command = [str(self._programs / "bin/kubectl"), f"--cache-dir={self.folder / 'cache'}", *arguments]
        environment = {**os.environ, "KUBECONFIG": str(self.kubeconfig), "NO_PROXY": "*", "no_proxy": "*"}
        done = subprocess.run(
            command,
            input=text,
            env=environment,
            capture_output=True,
            text=True,
            timeout=patient(timeout_s),
            check=False,
        )
        if done.returncode:
            raise ClusterFailed(f"kubectl {' '.join(arguments)}: {done.stderr.strip()}")
        return done.stdout

    def get(self, path: str) -> Any:
        """A document of the API, such as `/api/v1/nodes`. For polling, this is much cheaper than kubectl."""
        with requests.Session() as session:
            session.trust_env = False
            headers = {"Authorization": f"Bearer {self._token}"}
            reply = session.get(
                self.server + path, headers=headers, verify=str(self._authority), timeout=patient(_REQUEST_S)
            )
        reply.raise_for_status()
        return reply.json()

    def write_kubeconfig(self, path: Path, token: str, *, server: str = "") -> Path:
        authority = base64.b64encode(self._authority.read_bytes()).decode()
        path.touch(mode=0o600)
        path.write_text(kubeconfig({"server": server or self.server, "certificate-authority-data": authority}, token))
        return path

    def make_volume_folder(self, path: str) -> None:
        """Creates a folder below /var/lib of the node, to which the user of any image can write."""
        folder = self._place.disks / "state" / Path(path).relative_to("/var/lib")
        folder.mkdir(parents=True)
        folder.chmod(0o777)

    @contextmanager
    def pod_network(self) -> Iterator[None]:
        """Within `with`, this thread reaches the addresses of pods. Threads that it starts there keep that network."""
        with open("/proc/thread-self/ns/net") as outside, open(f"/run/netns/{self._namespace}") as inside:
            _enter_network(inside.fileno())
            try:
                yield
            finally:
                _enter_network(outside.fileno())

    @contextmanager
    def kubelet_cut_off(self) -> Iterator[None]:
        """Within `with`, the API server cannot reach the kubelet: port-forward and exec fail, and the pods keep running."""
        rule = f"tcp dport {KUBELET_PORT} reject with tcp reset"
        nft = ("ip", "netns", "exec", self._namespace, "nft", "-f", "-")
        run(*nft, text=f"table inet cut {{ chain input {{ type filter hook input priority 0; {rule}; }}; }}")
        try:
            yield
        finally:
            run(*nft, text="delete table inet cut")

    @property
    def _namespace(self) -> str:
        return self._place.namespace("node")

    def _file_of_node(self, path: str) -> Path:
        return self._place.disks / "upper" / path.lstrip("/")

    def _write_node_files(self) -> None:
        for path, text in node_files(self._place.address(0), self._token, build.pause(), self._images).items():
            file = self._file_of_node(path)
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)

    def _start_node(self, root: Path, groups: Sequence[Path]) -> subprocess.Popen[bytes]:
        self._place.group.mkdir()
        shared = sorted({*PYTHON_FOLDERS, str(build.pause().archive.parent)})
        command = ["sh", "-ec", _JOIN_GROUPS, "sh", str(self._place.group), *map(str, groups), "--"]
        # If the test run is killed, the kernel ends `unshare`, and with it every process of the node.
        command += ["setpriv", "--pdeathsig", "KILL", "nsenter", f"--net=/run/netns/{self._namespace}"]
        command += ["unshare", "--mount", "--pid", "--uts", "--ipc", "--cgroup", "--fork", "--kill-child"]
        command += ["bash", str(SCRIPTS / "mounts.sh"), *shared]
        environment = {
            "PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
            "DISK": str(self._place.disks),
            "BASE": str(root),
            "PROGRAMS": str(self._programs),
            "LOGS": str(self.folder / "logs"),
            "HIERARCHIES": " ".join(control_groups.HIERARCHIES),
        }
        with (self.folder / "logs/node.log").open("wb") as log:
            return subprocess.Popen(
                command, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True
            )

    def _wait_until_ready(self, node: subprocess.Popen[bytes]) -> None:
        deadline = time.monotonic() + patient(_START_S)
        while not self._is_ready():
            if node.poll() is not None or time.monotonic() > deadline:
                raise ClusterFailed(f"the cluster did not start\n{self._ends_of_logs()}")
            time.sleep(0.5)
        self.write_kubeconfig(self.kubeconfig, self._token)

    def _is_ready(self) -> bool:
        """Whether the node takes pods. The controllers remove its taint once it is ready."""
        try:
            self._authority.write_bytes(self._file_of_node(CERTIFICATE).read_bytes())
            node = self.get("/api/v1/nodes/node1")
        except OSError:  # the errors of `requests` are among them
            return False
        conditions = {condition["type"]: condition["status"] for condition in node["status"].get("conditions", [])}
        return conditions.get("Ready") == "True" and not node["spec"].get("taints")

    def _ends_of_logs(self) -> str:
        logs = sorted((self.folder / "logs").iterdir())
        return "\n".join(f"--- {log.name}\n{log.read_text(errors='replace')[-1500:]}" for log in logs)


def _stop_node(node: subprocess.Popen[bytes], place: Place) -> None:
    node.kill()
    kill(place.group)
    node.wait()
    until(lambda: not is_populated(place.group), "the processes of the cluster are not gone")


def _enter_network(descriptor: int) -> None:
    if ctypes.CDLL(None, use_errno=True).setns(descriptor, _CLONE_NEWNET):
        raise OSError(ctypes.get_errno(), "cannot enter a network namespace")
