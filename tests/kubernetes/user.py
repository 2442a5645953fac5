"""A user who runs the real command on a StatefulSet, with a kubeconfig and a journal of their own."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path
from typing import Any

import yaml

from tests.kubernetes.manifests import Chart, Document
from tests.kubernetes.namespace import Namespace
from tests.real.driver import COMMAND, Done, Running, at_pace

EXAMPLES = Path(__file__).resolve().parents[2] / "examples" / "kubernetes"
QUICK = ("--yes", "--samples", "1", "--sample-interval", "0.2", "--step-timeout", "120", "--soak", "0s")
_SURVEY = ("--timeout", "15")


class User:
    """`user("status")` runs `zkprov status --statefulset NAMESPACE/zk`."""

    def __init__(self, namespace: Namespace, folder: Path, kubeconfig: Path) -> None:
        self.namespace = namespace
        self.folder = folder
        self.kubeconfig = kubeconfig
        self._started = 0
        folder.mkdir(parents=True, exist_ok=True)

    def __call__(self, *arguments: str, text: str = "", timeout_s: float = 120) -> Done:
        running = self.start(*arguments, text=text)
        try:
            return running.wait(timeout_s)
        finally:
            running.process.kill()  # if the test is interrupted

    def start(self, *arguments: str, text: str = "") -> Running:
        """`text`: the command's input."""
        self._started += 1
        files = self.folder / str(self._started)
        files.with_suffix(".in").write_text(text)
        command = (*COMMAND, "--details", *at_pace((*arguments, *_SURVEY)), "--statefulset", self.namespace.statefulset)
        with (
            files.with_suffix(".in").open("rb") as given,
            files.with_suffix(".out").open("wb") as out,
            files.with_suffix(".err").open("wb") as err,
        ):
            process = subprocess.Popen(command, stdin=given, stdout=out, stderr=err, env=self._environment())
        return Running(arguments, process, self.folder, self._started)

    def check(self, chart: Chart, *options: str) -> Done:
        """`helm template … | zkprov check --manifest -`."""
        return self("check", "--manifest", "-", *options, text=chart.render(self.namespace.name))

    def restart(self, *options: str) -> Done:
        return self("restart", *QUICK, *options, timeout_s=600)

    def resume(self) -> Done:
        """The lock of a killed run lasts until its session expires."""
        return self("resume", "--yes", "--lock-timeout", "5m", timeout_s=600)

    def _environment(self) -> dict[str, str]:
        return {
            **os.environ,
            "KUBECONFIG": str(self.kubeconfig),
            "XDG_STATE_HOME": str(self.folder / "state"),
            "ZKPROV_TRACEBACK": "1",
            "NO_PROXY": "*",
            "no_proxy": "*",
        }


def documented_role(name: str) -> Document:
    """The Role of `examples/kubernetes/NAME.yml`, which the manual shows."""
    return yaml.safe_load((EXAMPLES / f"{name}.yml").read_text())


def role_without(role: Document, resource: str) -> Document:
    rules = [{**rule, "resources": [name for name in rule["resources"] if name != resource]} for rule in role["rules"]]
    assert rules != role["rules"], f"the Role has no right on {resource}"
    name = f"without-{resource.replace('/', '-')}"
    return {**role, "metadata": {"name": name}, "rules": [rule for rule in rules if rule["resources"]]}


def create_account(namespace: Namespace, role: Document) -> str:
    """Creates a service account that has only this Role, and returns its name once the Role is in force."""
    name = role["metadata"]["name"]
    binding: dict[str, Any] = {
        "apiVersion": "rbac.authorization.k8s.io/v1",
        "kind": "RoleBinding",
        "metadata": {"name": name},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": name},
        "subjects": [{"kind": "ServiceAccount", "name": name, "namespace": namespace.name}],
    }
    namespace.apply({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": name}}, role, binding)
    rights = ("auth", "can-i", "--list", f"--as=system:serviceaccount:{namespace.name}:{name}")
    granted = role["rules"][-1]["resources"][0]
    namespace.wait_for(lambda: granted in namespace.kubectl(*rights), f"the rights of {name}")
    return name


def assert_not_healthy(done: Done, *words: str) -> None:
    assert done.code != 0, done
    done.expect(done.code, *words)
