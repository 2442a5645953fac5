"""Docker and Compose of one host, in memory. `FakeDocker.run` replaces `run_program`."""

from __future__ import annotations

import json
import subprocess
from pathlib import Path
from typing import Any

from zkprov.remote.container.images import Content

NAME = "zookeeper"


def id_of(release: str) -> str:
    return f"sha256:{release}"


class FakeDocker:
    """`images`, `registry`: name → id, on the host and to be pulled. `defined`: the image in the Compose file."""

    def __init__(self) -> None:
        self.images = {"zk:old": id_of("3.8.6")}
        self.registry = {"zk:new": id_of("3.9.5")}
        self.defined = "zk:old"
        self.container: dict[str, Any] | None = None
        self.changes: list[str] = []
        self._create(self.defined)

    @property
    def state(self) -> tuple[str, bool, str] | None:
        """The image id of the container, whether it runs, and its restart policy."""
        found = self.container
        return found and (found["Image"], found["State"]["Running"], found["HostConfig"]["RestartPolicy"]["Name"])

    def content_of(self, _runtime: str, image: str) -> Content:
        content = Content()
        content.jars = {"/opt/lib": [self.images.get(image, image).removeprefix("sha256:")]}
        return content

    def run(self, words: list[str], _timeout_s: float) -> subprocess.CompletedProcess[bytes]:
        output = self._answer(words[1:])
        if output is None:
            return subprocess.CompletedProcess(words, 1, b"", b"not found")
        return subprocess.CompletedProcess(words, 0, output.encode(), b"")

    def _answer(self, words: list[str]) -> str | None:
        match words:
            case ["container", "inspect", "--", _]:
                return json.dumps([self.container]) if self.container else None
            case ["image", "inspect", "--", name]:
                is_there = name in self.images or name in self.images.values()
                return json.dumps([{"Id": self.images.get(name, name)}]) if is_there else None
            case ["logs", *_]:
                return "its last words"
            case ["ps" | "images", *_] | ["compose", "up", "--help"]:
                return ""
        self.changes.append(" ".join(words))
        return self._change(words)

    def _change(self, words: list[str]) -> str | None:
        match words:
            case ["pull", "--", name] if name in self.registry:
                self.images[name] = self.registry[name]
            case ["stop", *_] if self.container:
                self.container["State"]["Running"] = False
            case ["update", option, _] if self.container:
                self.container["HostConfig"]["RestartPolicy"]["Name"] = option.removeprefix("--restart=")
            case ["compose", *options, "up", "-d", "--no-deps", "--no-build", "--no-recreate", "zookeeper"] if (
                self.container
            ):
                self.container["State"]["Running"] = True
            case ["compose", *options, "up", "-d", "--no-deps", "--no-build", "zookeeper"]:
                self._up([Path(option) for option in options if option.endswith(".json")])
            case _:
                return None
        return ""

    def _up(self, overrides: list[Path]) -> None:
        image = self.defined
        for path in overrides:
            image = json.loads(path.read_text())["services"]["zookeeper"]["image"]
        if self.container and self.container["Image"] == self.images.get(image, image):
            self.container["State"]["Running"] = True
        else:
            self._create(image)

    def _create(self, image: str) -> None:
        self.container = {
            "Id": f"container-{len(self.changes)}",
            "Name": f"/{NAME}",
            "Image": self.images.get(image, image),
            "Config": {"Image": image},
            "State": {"Running": True},
            "HostConfig": {"RestartPolicy": {"Name": "always"}},
        }
