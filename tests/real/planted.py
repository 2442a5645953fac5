"""A lab with a marked secret in every source, and the search for them in all that zkprov prints, writes and sends."""

from __future__ import annotations

import base64
import copy
import hashlib
import os
import re
import secrets
import subprocess
import threading
from collections.abc import Iterator, Mapping
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import unquote_to_bytes

import yaml
from ansible.parsing.vault import VaultLib, VaultSecret

from tests.real.driver import COMMAND, Done, Running, at_pace, client, secrets_of, tree
from zkprov.lab.lab import Lab
from zkprov.lab.sasl import CLIENT_FILE, QUORUM_FILE

SOURCES = ("files", "environment", "clear", "inline", "vaulted")
"""Where zkprov's passwords are. Each has an inventory; in the last two, values or the whole file are in a vault."""
SERVER_FILES = re.compile(r"(zoo\.cfg|jvm_flags|jaas\.conf)\b.*")
"""A server needs its secrets in these files. Backups and folders that were moved aside have them too."""
LAB_FILES = re.compile(rf"auth|inventory\.yml|lab\.json|{CLIENT_FILE}|{QUORUM_FILE}|server\.pem|client\.key")
"""The sources in a lab's own folder."""
MEMBERS_LINES = {
    "metricsProvider.pushUrl": "http://bob:{}@proxy.invalid/",
    "metricsProvider.token": "{}",
    "vendor.keyPassphrase": "{}",
    "vendor.password": "{}",
}
"""Lines that the members' zoo.cfg has, and the inventory only names."""


def forms_of(secret: str) -> set[bytes]:
    """The secret, and what is always part of its base64, wherever it begins in the encoded text."""
    raw = secret.encode()
    whole_groups = [raw[skip:][: (len(raw) - skip) // 3 * 3] for skip in range(3)]
    return {raw, *(encode(part) for part in whole_groups for encode in (base64.b64encode, base64.urlsafe_b64encode))}


def secrets_in(content: bytes, marked: Mapping[str, str]) -> list[str]:
    """The names of the secrets that `content` has: as they are, URL-encoded, in base64, or wrapped over lines."""
    texts = {content, unquote_to_bytes(content), re.sub(rb"\s+", b"", content)}
    return [name for name, secret in marked.items() if any(form in text for form in forms_of(secret) for text in texts)]


class Webhook(ThreadingHTTPServer):
    """Records the bodies that it gets. It refuses those for a path with `broken`."""

    def __init__(self) -> None:
        self.bodies: list[bytes] = []
        super().__init__(("127.0.0.1", 0), _Receiver)
        threading.Thread(target=self.serve_forever, daemon=True).start()


class _Receiver(BaseHTTPRequestHandler):
    server: Webhook

    def do_POST(self) -> None:
        self.server.bodies.append(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response(404 if "broken" in self.path else 200)
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


class _Vaulted(str):
    """Text that an inventory has as an inline `!vault` value."""

    __slots__ = ()


class _Dumper(yaml.SafeDumper):
    def ignore_aliases(self, data: Any) -> bool:
        return True


_Dumper.add_representer(_Vaulted, lambda dumper, text: dumper.represent_scalar("!vault", str(text), style="|"))


class Planted:
    """Runs commands on a lab that is not started yet.

    `sources` has the files with secrets. All else that a command can write is below `written`, or in the lab.
    """

    def __init__(self, lab: Lab, folder: Path, webhook: Webhook) -> None:
        self.lab = lab
        self.webhook = webhook
        self.sources = folder / "sources"
        self.written = folder / "written"
        self.marked: dict[str, str] = {}
        self.commands: list[tuple[str, ...]] = []
        self._started = 0
        self._absent_from: dict[bytes, set[str]] = {}
        """The checksum of a content → the secrets that it does not have."""
        for made in (self.sources, *(self.written / name for name in ("tmp", "home", "cache/zkprov"))):
            made.mkdir(parents=True)
        downloads = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "zkprov"
        for name in ("maven", "faststart"):
            if (downloads / name).is_dir():
                (self.written / "cache/zkprov" / name).symlink_to(downloads / name)
        self.mark_secrets_of(lab)
        self._vault_file = self.private_file("vault-password", self.mark("vault password"))
        self._vault = VaultLib([("default", VaultSecret(self.marked["vault password"].encode()))])
        self._flags = [
            *lab.host(1).jvm_flags,
            f"-Dzookeeper.pin={self.mark('a flag for ZooKeeper')}",
            f"-Dvendor.key={self.mark('another flag')}",
        ]
        for host in lab.hosts:
            lab.set_jvm_flags(host.id or 0, self._flags)
        for source in SOURCES:
            self.write_inventory(source, source)

    def mark(self, name: str) -> str:
        """The secret with this name."""
        return self.marked.setdefault(name, f"MARK{secrets.token_hex(8)}")

    def mark_secrets_of(self, lab: Lab) -> None:
        password, digest = secrets_of(lab)
        self.marked |= {f"{lab.name}: super user": password, f"{lab.name}: its digest": digest}
        for path in (lab.folder / CLIENT_FILE, lab.folder / QUORUM_FILE):
            if path.exists():
                self.marked[path.name] = path.read_text().strip()
        for path in (lab.folder / "tls/server.pem", lab.folder / "tls/client.key"):
            if path.exists():
                # the first line of a key is much the same in all keys
                self.marked[path.name] = path.read_text().partition("PRIVATE KEY-----")[2].split()[1]

    def plant_in_zoo_cfg(self, lab: Lab) -> None:
        lines = [f"{key}={value.format(self.mark(key))}" for key, value in MEMBERS_LINES.items()]
        lines.append(f"#vendor.former={self.mark('a comment')}")
        for path in lab.folder.glob("zk*/conf/zoo.cfg"):
            path.write_text(path.read_text() + "\n".join(lines) + "\n")

    def private_file(self, name: str, text: str) -> Path:
        path = self.sources / name
        path.write_text(text)
        path.chmod(0o600)
        return path

    def webhook_url(self, path: str = "hook") -> str:
        login = f"bob:{self.mark('password of the webhook')}"
        return f"http://{login}@127.0.0.1:{self.webhook.server_port}/{path}/{self.mark('token of the webhook')}"

    def _passwords(self) -> dict[str, str]:
        return {
            "zkprov_super_password": self.marked[f"{self.lab.name}: super user"],
            "zkprov_sasl_password": self.marked[CLIENT_FILE],
            "zkprov_quorum_sasl_password": self.marked[QUORUM_FILE],
        }

    def write_inventory(
        self, name: str, source: str = "files", *, only_founders: bool = False, host: str = "", **more: Any
    ) -> None:
        """Write the lab's inventory with secrets. `more`: variables of the group, or of `host`; a dictionary is added to."""

        def value(secret: str) -> str:
            return _Vaulted(self._vault.encrypt(secret).decode()) if source == "inline" else secret

        document = yaml.safe_load(self.lab.inventory_path.read_text())
        group = document["all"]["children"][self.lab.name]
        if only_founders:
            group["hosts"] = {host.name: group["hosts"][host.name] for host in self.lab.founders}
        shared = group["vars"]
        if source != "files":
            for variable in ("zkprov_auth_file", "zkprov_sasl_password_file", "zkprov_quorum_sasl_password_file"):
                del shared[variable]
        if source not in ("files", "environment"):
            shared |= {variable: value(password) for variable, password in self._passwords().items()}
        shared["ansible_become_password"] = value(self.mark("sudo password in the inventory"))
        shared["zkprov_sasl_users"] = {"kafka": value(self.mark("a SASL user"))}
        shared["zkprov_settings"]["vendor.license"] = value(self.mark("zkprov_settings"))
        shared["zkprov_jvm_flags"] = self._flags
        shared["zkprov_kept_settings"] = list(MEMBERS_LINES)
        target = group["hosts"][host] if host else shared
        for variable, given in copy.deepcopy(more).items():
            target[variable] = shared.get(variable, {}) | given if isinstance(given, dict) else given
        text = yaml.dump(document, Dumper=_Dumper, sort_keys=False)
        self.private_file(f"{name}.yml", self._vault.encrypt(text).decode() if source == "vaulted" else text)

    def _environment(self, source: str) -> dict[str, str]:
        places = {"HOME": "home", "TMPDIR": "tmp", "XDG_CACHE_HOME": "cache", "XDG_STATE_HOME": "state"}
        places |= {"GITHUB_STEP_SUMMARY": "summary.md", "GITHUB_OUTPUT": "outputs"}
        passwords = self._passwords() if source.startswith("environment") else {}
        return {
            **os.environ,
            **{variable: str(self.written / name) for variable, name in places.items()},
            **{variable.upper(): password for variable, password in passwords.items()},
            "GITHUB_ACTIONS": "true",
            "ANSIBLE_VAULT_PASSWORD_FILE": str(self._vault_file),
            "ZKPROV_BECOME_PASSWORD": self.mark("sudo password"),
            "ZKPROV_NOTIFY": self.webhook_url(),
            "ZKPROV_TRACEBACK": "1",
            "ZKPROV_VERBOSE": "2",
        }

    def start(self, line: str, inventory: str | Path | None = "files") -> Running:
        """Start a command in `written`. `inventory`: a name from `write_inventory`, a path, or None for none."""
        arguments = tuple(line.split())
        self.commands.append(arguments)
        self._started += 1
        path = self.sources / f"{inventory}.yml" if isinstance(inventory, str) else inventory
        command = (*COMMAND, "--details", *(("-i", str(path)) if path else ()), *at_pace(arguments))
        out, err = (self.written / f"{self._started}.{stream}" for stream in ("out", "err"))
        with out.open("wb") as stdout, err.open("wb") as stderr:
            process = subprocess.Popen(
                command,
                stdin=subprocess.DEVNULL,
                stdout=stdout,
                stderr=stderr,
                cwd=self.written,
                env=self._environment(str(inventory)),
            )
        return Running(arguments, process, self.written, self._started)

    def __call__(self, line: str, code: int = 0, inventory: str | Path | None = "files") -> Done:
        """Run a command, which must end with `code`."""
        return self.start(line, inventory).wait(300).expect(code)

    def leaks(self) -> list[str]:
        """Each place that has a secret, with the names of the secrets."""
        # ZooKeeper stores the ledger's ACL, which has the digest, in its data files. It shows that to the super user only.
        without_digests = {name: secret for name, secret in self.marked.items() if not name.endswith("its digest")}
        leaks = []
        for place, content in self._contents():
            if names := self._search(content, without_digests if "/version-2/" in place else self.marked):
                leaks.append(f"{place}: {', '.join(names)}")
        return leaks

    def _search(self, content: bytes, marked: Mapping[str, str]) -> list[str]:
        """Like `secrets_in`. Most files stay as they are from one search to the next, and are not searched again."""
        absent = self._absent_from.setdefault(hashlib.sha256(content).digest(), set())
        wanted = {name: secret for name, secret in marked.items() if secret not in absent}
        names = secrets_in(content, wanted) if wanted else []
        absent.update(secret for name, secret in wanted.items() if name not in names)
        return names

    def _contents(self) -> Iterator[tuple[str, bytes]]:
        """The transaction logs of the lab are among the files, so znodes that were deleted are searched too."""
        for root in (self.written, self.lab.folder):
            for folder, _, names in os.walk(root):
                for path in (Path(folder, name) for name in names):
                    is_source = "labs" in path.parts and LAB_FILES.fullmatch(path.name)
                    if not is_source and not SERVER_FILES.fullmatch(path.name):
                        yield str(path), _content_of(path)
        yield from (("a notification", body) for body in self.webhook.bodies)
        with client(*self.lab.founders, lab=self.lab) as session:
            znodes = tree(session)
        yield from ((f"znode {path}", path.encode() + (data or b"")) for path, (data, _) in znodes.items())


def _content_of(path: Path) -> bytes:
    """Empty for a file that has just been removed. A transaction log is padded with zeros."""
    try:
        return path.read_bytes().rstrip(b"\0") if path.is_file() else b""
    except FileNotFoundError:
        return b""
