"""zkprov uses the cluster and the credentials that kubectl would use."""

from __future__ import annotations

import json
import logging
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import yaml

from tests.support.fake_kubernetes import TOKEN, kubeconfig
from zkprov.kubernetes.connect import credential_plugin
from zkprov.kubernetes.connect.errors import ApiError
from zkprov.kubernetes.connect.login import log_in
from zkprov.model.errors import BadInput

pytestmark = pytest.mark.programs

PLUGIN_API = "client.authentication.k8s.io/v1"


class Kubeconfigs:
    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self._folder = folder
        self._monkeypatch = monkeypatch

    def use(self, *documents: object) -> None:
        files = [self._folder / f"config-{number}" for number in range(len(documents))]
        for file, document in zip(files, documents, strict=True):
            file.write_text(document if isinstance(document, str) else yaml.safe_dump(document))
        self._monkeypatch.setenv("KUBECONFIG", ":".join(map(str, files)))


@pytest.fixture
def kubeconfigs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Kubeconfigs:
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("KUBECONFIG", raising=False)
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    return Kubeconfigs(tmp_path, monkeypatch)


def with_plugin(script: str) -> object:
    plugin = {"apiVersion": PLUGIN_API, "command": "sh", "args": ["-c", script]}
    return kubeconfig("https://one.invalid", user={"exec": plugin})


def test_the_first_file_names_the_current_context(kubeconfigs: Kubeconfigs) -> None:
    kubeconfigs.use("", kubeconfig("https://one.invalid", "one"), kubeconfig("https://two.invalid", "two"))
    assert log_in().server == "one.invalid"
    assert log_in("two").server == "two.invalid"
    assert log_in().headers() == {"authorization": f"Bearer {TOKEN}"}


def test_an_unknown_context_names_the_others(kubeconfigs: Kubeconfigs) -> None:
    kubeconfigs.use(kubeconfig("https://one.invalid", "one"))
    with pytest.raises(BadInput, match=r"no context on$") as raised:
        log_in("on")
    assert raised.value.remedy == "add --context with one of: one"


@pytest.mark.parametrize(
    "document",
    [
        f"users: [{TOKEN}",
        f"- {TOKEN}",
        {**kubeconfig("https://one.invalid"), "users": [{"name": "fake", "token": TOKEN}]},
        {**kubeconfig("https://one.invalid"), "users": [{"token": TOKEN}]},
        kubeconfig("https://one.invalid", user={"as": "viewer", "as-groups": TOKEN}),
        kubeconfig("https://one.invalid", user={"as": f"viewer\n{TOKEN}"}),
    ],
)
def test_a_broken_kubeconfig_is_not_quoted(kubeconfigs: Kubeconfigs, document: object) -> None:
    kubeconfigs.use(document)
    with pytest.raises(BadInput) as raised:
        log_in()
    assert TOKEN not in str(raised.value)


def test_uses_the_token_of_a_credential_plugin(kubeconfigs: Kubeconfigs) -> None:
    answer = {"apiVersion": PLUGIN_API, "kind": "ExecCredential", "status": {"token": "fresh"}}
    kubeconfigs.use(with_plugin(f"echo '{json.dumps(answer)}'"))
    assert log_in().headers() == {"authorization": "Bearer fresh"}


def test_a_failed_credential_plugin_is_an_error(kubeconfigs: Kubeconfigs) -> None:
    handlers = list(logging.getLogger().handlers)
    kubeconfigs.use(with_plugin("echo the session has expired >&2; exit 1"))
    with pytest.raises(ApiError, match=r"gives no credentials: .*returned 1"):
        log_in()
    assert logging.getLogger().handlers == handlers


def answer_with(**status: str) -> str:
    """A line of a script that prints this status. The shell expands its values."""
    answer = json.dumps({"apiVersion": PLUGIN_API, "kind": "ExecCredential", "status": status})
    return f"cat <<END\n{answer}\nEND"


def test_a_credential_plugin_that_hangs_is_stopped(kubeconfigs: Kubeconfigs, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(credential_plugin, "UNATTENDED_S", 0.1)
    kubeconfigs.use(with_plugin("exec sleep 600"))
    with pytest.raises(ApiError, match="its plugin sh did not end within"):
        log_in()


def test_a_login_in_a_terminal_may_take_longer(kubeconfigs: Kubeconfigs, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(credential_plugin, "UNATTENDED_S", 0.01)
    monkeypatch.setattr(credential_plugin, "_is_terminal", lambda _: True)
    script = """sleep 0.1; case $KUBERNETES_EXEC_INFO in *'"interactive": true'*) asked=yes;; esac; """
    kubeconfigs.use(with_plugin(script + answer_with(token="$asked")))
    assert log_in().headers() == {"authorization": "Bearer yes"}


def test_waiting_threads_share_a_failed_renewal(
    kubeconfigs: Kubeconfigs, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    expired = answer_with(token="old", expirationTimestamp="2020-01-01T00:00:00Z")
    kubeconfigs.use(with_plugin(f"[ -e hangs ] && echo >>hangs && exec sleep 600; {expired}"))
    login = log_in()
    (tmp_path / "hangs").touch()
    monkeypatch.setattr(credential_plugin, "UNATTENDED_S", 1.0)
    with ThreadPoolExecutor() as threads:
        renewals = [threads.submit(login.headers) for _ in range(3)]
    assert all(isinstance(renewal.exception(), ApiError) for renewal in renewals)
    assert (tmp_path / "hangs").read_text() == "\n"


def test_a_credential_plugin_gets_no_password(kubeconfigs: Kubeconfigs, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ZKPROV_SUPER_PASSWORD", "secret")
    kubeconfigs.use(with_plugin(answer_with(token="${ZKPROV_SUPER_PASSWORD:-unset}")))
    assert log_in().headers() == {"authorization": "Bearer unset"}


def test_a_wrong_answer_of_a_credential_plugin_is_not_quoted(kubeconfigs: Kubeconfigs) -> None:
    kubeconfigs.use(with_plugin(f"echo {TOKEN}"))
    with pytest.raises(ApiError, match="did not print an ExecCredential") as raised:
        log_in()
    assert TOKEN not in str(raised.value)


def test_uses_the_service_account_in_a_pod(
    kubeconfigs: Kubeconfigs, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with pytest.raises(BadInput, match="no kubeconfig"):
        log_in()

    for name in ("TOKEN", "CERT"):
        monkeypatch.setattr(f"kubernetes.config.incluster_config.SERVICE_{name}_FILENAME", str(tmp_path / name))
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "api.invalid")
    monkeypatch.setenv("KUBERNETES_SERVICE_PORT", "443")
    with pytest.raises(BadInput, match="no usable service account"):
        log_in()

    (tmp_path / "TOKEN").write_text("of-the-pod\n")
    (tmp_path / "CERT").write_text("certificate")
    assert log_in().server == "api.invalid:443"
    assert log_in().headers() == {"authorization": "bearer of-the-pod"}

    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "typo"))
    with pytest.raises(BadInput, match="typo does not exist"):
        log_in()


def test_says_how_to_install_the_client(kubeconfigs: Kubeconfigs, monkeypatch: pytest.MonkeyPatch) -> None:
    kubeconfigs.use(kubeconfig("https://one.invalid"))
    monkeypatch.setitem(sys.modules, "kubernetes.client", None)
    with pytest.raises(BadInput, match="not installed") as raised:
        log_in()
    assert raised.value.remedy == "in your clone of zkprov's repository, run: pipx install --force '.[kubernetes]'"
