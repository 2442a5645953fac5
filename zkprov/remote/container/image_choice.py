"""The image of the next start: that of the operator's definition, or the former one after a failed upgrade.

The file `images` in the control folder has `releases` (image id → release), `former` (the image that ran before the last change) and
`rollback` (the run that starts the former image). So a rollback ends with its run, and the definition counts again.
"""

import json
import os

from ..files.records import record_in, write
from ..problem import Command, Problem
from ..process.fence import holder
from .images import content_of, id_of, pull_if_missing
from .runtime import inspect_container

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..requests.parts import Container


class ImageChoice(object):
    """`source`: what defines the container, for messages. All methods raise `Problem`."""

    def __init__(self, control: str, container: "Container", source: str) -> None:
        self._control = control
        self._container = container
        self._runtime = container["runtime"]
        self._source = source
        self._path = os.path.join(control, "images")
        record = record_in(self._path)
        self._releases: "dict[str, str]" = record.get("releases", {})
        self._former: "dict[str, str]" = record.get("former", {})
        self._rollback: "str" = record.get("rollback", "")

    def release_in(self, image: str) -> str:
        """Empty if the host does not have the image."""
        image_id = id_of(self._runtime, image)
        if image_id and image_id not in self._releases:
            _folder, self._releases[image_id] = content_of(self._runtime, image_id).server_jar(image)
        return self._releases.get(image_id, "")

    def prepare(self, image: str, release: str) -> None:
        """Fetches `image`, checks its release, and records the image of the present container for a rollback.

        `release`: the one that it must have; empty for that of the present container.
        """
        image_id = pull_if_missing(self._runtime, image)
        present = inspect_container(self._container)
        is_other_image = present is not None and present["Image"] != image_id
        if present is not None and is_other_image:
            self._former = {"id": present["Image"], "name": present["Config"]["Image"]}
        if release:
            self._check_release(image, release)
        elif is_other_image:
            self._check_same_release(image)
        else:
            return
        if self._former:
            self.release_in(self._former["id"])
        self._save()

    def _check_release(self, image: str, wanted: str) -> None:
        found = self.release_in(image)
        if found != wanted:
            has = f"has ZooKeeper {found}, not {wanted}" if found else "is missing"
            raise Problem("unhealthy", f"{image} {has}", f"name an image of {wanted} in {self._source}")

    def _check_same_release(self, image: str) -> None:
        before = self.release_in(self._former["id"])
        after = self.release_in(image)
        if before and before != after:
            text = f"{image} in {self._source} has ZooKeeper {after}, but the server has {before}"
            raise Problem("unhealthy", text, commands=[Command("upgrade", to=after)])

    def available(self, image: str) -> "list[str]":
        """The releases that `switch` can choose. `image`: that of the definition."""
        images = [image, self._former["id"]] if self._former else [image]
        return sorted({self.release_in(name) for name in images} - {""})

    def current(self, image: str) -> str:
        """The release of the next start; empty if unknown."""
        return self.release_in(self.rollback_image() or image)

    def switch(self, image: str, release: str) -> bool:
        """Makes the next start of this run use `release`. Returns whether that needs the former image."""
        is_former = bool(self._former) and self.release_in(self._former["id"]) == release
        needs_former = is_former and self.release_in(image) != release
        if not needs_former:
            self._check_release(image, release)
        self._rollback = holder(self._control)[0] if needs_former else ""
        self._save()
        return needs_former

    def rollback_image(self) -> str:
        """The image that the run with the fence starts in place of that of the definition; empty if there is none."""
        if not self._rollback or self._rollback != holder(self._control)[0]:
            return ""
        # the tag may name the new image by now
        has_its_name = id_of(self._runtime, self._former["name"]) == self._former["id"]
        return self._former["name" if has_its_name else "id"]

    def _save(self) -> None:
        record = {"releases": self._releases, "former": self._former, "rollback": self._rollback}
        write(self._path, json.dumps(record).encode())
