"""The Compose file of a simulated machine, and the container that was made from it."""

from __future__ import annotations

from dataclasses import dataclass, field

COMPOSE_FILE = "/srv/zookeeper/compose.yml"
BROKEN = "-broken"
"""The server of an image whose tag ends like this does not start."""
VOLUMES = "volumes"
"""Another value of this variable stands for other volumes, which are empty."""


@dataclass(frozen=True)
class ComposeService:
    """The official image with this tag. `variables`: its environment, which does not affect the server."""

    tag: str
    variables: tuple[tuple[str, str], ...] = ()

    @property
    def image(self) -> str:
        return f"zookeeper:{self.tag}"

    @property
    def volumes(self) -> str:
        return dict(self.variables).get(VOLUMES, "")

    @property
    def release(self) -> str:
        return self.tag.partition("-")[0]


@dataclass
class Compose:
    """`defined`: what the file says now. `present`: what the container was made from; None if there is none.

    `pulled`: the tags of the images that the machine has
    `former_tag`, `rollback_run`: as in `remote/container/image_choice.py`
    `recreating_run`: the run whose next start may replace an outdated container
    """

    defined: ComposeService
    present: ComposeService | None = None
    pulled: set[str] = field(default_factory=set)
    former_tag: str = ""
    rollback_run: str = ""
    recreating_run: str = ""

    @property
    def is_outdated(self) -> bool:
        return self.present not in (None, self.defined)

    @property
    def keeps_data(self) -> bool:
        """Whether a new container would have the data of the present one."""
        return self.present is None or self.present.volumes == self.defined.volumes

    @property
    def needs_attention(self) -> bool:
        """Whether the file is a reason for which a change may be refused, or may fail."""
        return self.is_outdated or self.defined.tag.endswith(BROKEN)
