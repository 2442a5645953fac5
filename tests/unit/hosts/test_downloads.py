"""A download is tried again after a passing fault, and its error names the true cause."""

from __future__ import annotations

import hashlib
import shutil
import socket
import subprocess
import urllib.request
from pathlib import Path
from types import ModuleType, SimpleNamespace

import pytest

from tests.support.http_answers import Answer, answering
from tests.unit.hosts.test_release_module import install, module, parameters, tarball
from zkprov.lab import download
from zkprov.remote.software import download as on_host

pytestmark = pytest.mark.programs

__all__ = ["module"]

WHOLE = Answer(b"jars")
PASSING = {
    "the connection was lost": Answer(b"ja", missing=2, resets=True),
    "ended after 2 of 4 bytes": Answer(b"ja", missing=2),
    "HTTP 503": Answer(status=503, retry_after="Sat, 02 Jan 2027 18:00:00 GMT"),
    "HTTP 429": Answer(status=429),
}


@pytest.fixture(autouse=True)
def pauses(module: ModuleType, monkeypatch: pytest.MonkeyPatch) -> list[float]:
    pauses: list[float] = []
    for downloader in (module, download, on_host):
        monkeypatch.setattr(downloader, "time", SimpleNamespace(sleep=pauses.append), raising=False)
    return pauses


def fetch(module: ModuleType, folder: Path, *answers: Answer) -> bytes:
    with answering(*answers) as port:
        return Path(
            module.fetched(module.Source(f"http://127.0.0.1:{port}/a", "3.8.6", False), str(folder), "a")
        ).read_bytes()


@pytest.mark.parametrize("cause", PASSING)
def test_a_passing_fault_is_survived_or_named(module: ModuleType, tmp_path: Path, cause: str) -> None:
    assert fetch(module, tmp_path, PASSING[cause], PASSING[cause], WHOLE) == WHOLE.body
    with pytest.raises(module.Problem, match=cause) as refused:
        fetch(module, tmp_path, PASSING[cause])
    assert refused.value.remedy.startswith("try again later")


@pytest.mark.parametrize(
    ("answer", "remedy"),
    [
        (Answer(status=404), "correct zkprov_archive"),
        (Answer(status=403), "check the credentials"),
        (Answer(status=429, retry_after="3600"), "try again later"),
    ],
)
def test_a_lasting_fault_ends_at_once(module: ModuleType, tmp_path: Path, answer: Answer, remedy: str) -> None:
    with pytest.raises(module.Problem, match=f"HTTP {answer.status}") as refused:
        fetch(module, tmp_path, answer, WHOLE)
    assert refused.value.remedy.startswith(remedy)


@pytest.mark.parametrize("status", [403, 404])
@pytest.mark.parametrize("is_listed", [False, True])
def test_the_remedy_names_the_variable_that_gave_the_url(is_listed: bool, status: int) -> None:
    with answering(Answer(status=status)) as port:
        problem = on_host.problem_with_url(on_host.Source(f"http://me:c4nary@127.0.0.1:{port}/a", "3.8.6", is_listed))
    assert problem is not None and "c4nary" not in problem.text + problem.remedy
    assert ("zkprov_releases" in problem.remedy, "zkprov_archive" in problem.remedy) == (is_listed, not is_listed)
    at_apache = "https://archive.apache.org/dist/zookeeper/zookeeper-3.8.6/apache-zookeeper-3.8.6-bin.tar.gz"
    assert (at_apache in problem.remedy) is (status == 404)


@pytest.mark.parametrize("answer", [WHOLE, *PASSING.values()])
def test_a_trial_raises_no_false_alarm(answer: Answer) -> None:
    """This server refuses HEAD. A content that breaks off does not count, because the trial reads none."""
    with answering(answer) as port:
        assert on_host.problem_with_url(on_host.Source(f"http://127.0.0.1:{port}/a", "3.8.6", False)) is None


def test_a_trial_uses_the_proxy_of_the_host(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(urllib.request, "_opener", None)
    monkeypatch.setenv("no_proxy", "none.invalid")
    monkeypatch.setenv("http_proxy", "")
    with socket.socket() as closed, answering(WHOLE) as proxy:
        closed.bind(("127.0.0.1", 0))
        source = on_host.Source(f"http://127.0.0.1:{closed.getsockname()[1]}/a", "3.8.6", False)
        problem = on_host.problem_with_url(source)
        assert problem is not None and "https_proxy" in problem.remedy

        urllib.request.install_opener(None)
        monkeypatch.setenv("http_proxy", f"http://127.0.0.1:{proxy}")
        assert on_host.problem_with_url(source) is None


def test_the_server_gets_its_pause(module: ModuleType, tmp_path: Path, pauses: list[float]) -> None:
    fetch(module, tmp_path, Answer(status=503, retry_after="7"), WHOLE)
    assert pauses == [7]


def test_a_full_disk_is_no_fault_of_the_network(module: ModuleType, tmp_path: Path) -> None:
    module.create_file = lambda _: Path("/dev/full").open("wb", buffering=0)  # noqa: SIM115
    with pytest.raises(OSError, match="No space left"):
        fetch(module, tmp_path, WHOLE)


@pytest.mark.parametrize("cause", PASSING)
def test_the_lab_survives_a_passing_fault(tmp_path: Path, cause: str) -> None:
    checksum = Answer(hashlib.sha1(WHOLE.body, usedforsecurity=False).hexdigest().encode())
    with answering(checksum, PASSING[cause], checksum, WHOLE) as port:
        artifact = SimpleNamespace(
            context=SimpleNamespace(remote_repos={"test": f"http://127.0.0.1:{port}"}, timeout=None),
            component=SimpleNamespace(path_prefix=Path("org")),
            filename="a.jar",
            cached_path=tmp_path / "a.jar",
        )
        assert download.CheckedResolver(lambda *_: None).download(artifact).read_bytes() == WHOLE.body


SIGN = """
export GNUPGHOME=$(mktemp -d)
trap 'gpgconf --kill gpg-agent; rm -rf "$GNUPGHOME"' EXIT
for name in other signer; do
    gpg --batch --passphrase '' --quick-generate-key $name ed25519
    { gpg --list-keys $name; gpg --armor --comment 'a key' --export $name; } | tee $name >>KEYS
done
sed 's/$/\\r/' KEYS >windows
gpg --export >binary
gpg --local-user signer --armor --detach-sign a.tgz
"""


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("gpg"), reason="needs gpg")
def test_a_keyring_may_be_a_text_file(module: ModuleType, tmp_path: Path) -> None:
    archive = tarball(tmp_path / "a.tgz")
    subprocess.run(["sh", "-ec", SIGN], cwd=tmp_path, check=True)

    def install_with(keyring: str) -> bool:
        shutil.rmtree(tmp_path / "opt", ignore_errors=True)
        sent = {"archive": str(archive), "signature": f"{archive}.asc", "keyring": str(tmp_path / keyring)}
        return install(module, parameters(tmp_path, archive, keyring=keyring, sent=sent))["changed"]

    assert all(map(install_with, ("binary", "KEYS", "windows")))
    with pytest.raises(module.Problem, match=r"signed by [0-9A-F]+, which is not in zkprov_archive_keyring"):
        install_with("other")
    tarball(archive, ("added", "x"))
    with pytest.raises(module.Problem, match="signature of the archive is not valid"):
        install_with("KEYS")
