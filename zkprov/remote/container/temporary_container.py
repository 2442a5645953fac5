"""The temporary container in which a backup is loaded. It sees only its scratch folder, and listens only on 127.0.0.1."""

import contextlib
import os

from ..problem import Problem
from .images import content_of, pull_if_missing
from .runtime import inspect_container, output_of
from .server import server_in

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..requests.parts import Container


class TemporaryContainer(object):
    """`image`: that of the definition; it is used only if the server has no container. Raises `Problem`."""

    def __init__(self, container: "Container", image: str) -> None:
        self._runtime = container["runtime"]
        self._name = "zkprov-verify-" + os.urandom(6).hex()
        self._present = inspect_container(container)
        self._image_id = self._present["Image"] if self._present else pull_if_missing(self._runtime, image)
        jars, _release = content_of(self._runtime, self._image_id).server_jar(image)
        self.class_path = jars + "/*"

    def java(self, folder: str, owner: "tuple[int, int] | None") -> "list[str]":
        """The words that run the image's Java. `owner`: uid and gid; None for root."""
        user = "%d:%d" % (owner or (0, 0))
        # `z` lets the container use the folder on a host with SELinux
        options = ["--rm", "--network=host", "--user", user, "--volume", f"{folder}:{folder}:z", "--entrypoint=java"]
        return [self._runtime, "run", "--name", self._name, *options, self._image_id]

    def flags_of_server(self) -> "list[str]":
        """The JVM flags of the host's own server; none if it does not run."""
        server = server_in(self._present)
        return [os.fsdecode(word) for word in server.words[1:]] if server else []

    def remove(self) -> None:
        with contextlib.suppress(Problem):
            output_of([self._runtime, "kill", self._name])
        with contextlib.suppress(Problem):
            output_of([self._runtime, "rm", "--force", "--volumes", self._name])
