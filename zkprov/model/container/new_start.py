"""What ZooKeeper starts with in a new container."""

from __future__ import annotations

import msgspec

from zkprov.model.cluster.members import Members
from zkprov.model.container.spec import ContainerSpec
from zkprov.model.host.disk_facts import ConfigOnDisk, Recreation


class NewStart(msgspec.Struct, frozen=True):
    """The files that a new container has when ZooKeeper starts in it. Paths are those in the container.

    `members`: without servers for a standalone one; None if unknown, and `why_unknown` says why
    `members_source`: the variable or the file that has the members
    `my_id`: the id of a server whose data folder is empty; None if unknown
    `rewrites_my_id`: whether that id replaces the one in the data folder
    `settings`: those of zoo.cfg, with only their harmless values
    `keeps_config`: whether the container finds the files that ZooKeeper wrote at the last `reconfig`
    `rewrites_config`: whether the image writes zoo.cfg at every start, so that no mount can keep a `reconfig`
    `is_keeper`: whether it runs ClickHouse Keeper, and not ZooKeeper
    """

    members: Members | None = None
    members_source: str = ""
    why_unknown: str = ""
    my_id: int | None = None
    rewrites_my_id: bool = False
    zoo_cfg: str = ""
    data_dir: str = ""
    data_log_dir: str = ""
    settings: dict[str, str] = {}
    keeps_config: bool = False
    keeps_data: bool = True
    rewrites_config: bool = False
    is_keeper: bool = False

    def as_recreation(self, source: str, present_id: int | None) -> Recreation:
        """The fact for a survey. `source`: what defines the container. `present_id`: the id in the data folder."""
        config = None
        if self.members is not None:
            config = ConfigOnDisk(self.members, f"{source}: {self.members_source}")
        keeps_id = present_id is not None and self.keeps_data and not self.rewrites_my_id
        return Recreation(
            source=source,
            config=config,
            why_unknown=self.why_unknown,
            my_id=present_id if keeps_id else self.my_id,
            settings=self.settings,
            keeps_config=self.keeps_config,
            keeps_data=self.keeps_data,
        )


def new_start(spec: ContainerSpec) -> NewStart:
    """What ZooKeeper starts with in a container that is made from `spec`."""
    return NewStart(why_unknown=f"zkprov does not know how {spec.image} writes zoo.cfg")
