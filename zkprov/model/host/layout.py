"""How the server of a host is started, and whether zkprov can switch its release."""

from __future__ import annotations

import msgspec


class Layout(msgspec.Struct, frozen=True):
    """How a server is started.

    `is_read`: if not, `problem` says why, and no other field is known
    `switches`: whether its unit starts the release in `current`
    `moved`: whether zkprov has changed anything about its start, such as by a drop-in
    `has_drop_in`: whether the unit has that drop-in
    `whole`: whether that change is complete; a killed run may have left a part of it
    `former`: the release that the unit starts without the drop-in; empty if unknown
    `returns_to`: `former`, if a change to that release removes the drop-in; otherwise empty
    `releases`: the releases that are installed in the folder of `current`
    `folder`: where zoo.cfg must move, because the server cannot write next to it or its folder does not last; otherwise empty
    `java`: major version of the Java that runs the server; 0 if unknown
    `ports`: at which the running server listens
    `problem`: why zkprov cannot change how it is started, and what to do; empty if it can
    `shared`: what else the unit runs, as a sentence; empty if it runs only the server
    `outdated`: whether zkprov would write another drop-in now, or `current` is not the release that runs
    `frozen`: whether the drop-in has a copy of Java's command line
    `edited`: whether such a drop-in was changed manually
    `changed_by`: the run that has written the drop-in; empty if unknown
    `hidden`: the folders and jars in whose place the unit sees `current`
    `copies_command`: whether the drop-in needs a copy of ExecStart, to name the moved zoo.cfg
    """

    is_read: bool = True
    switches: bool = True
    moved: bool = False
    has_drop_in: bool = False
    whole: bool = False
    former: str = ""
    returns_to: str = ""
    releases: tuple[str, ...] = ()
    folder: str = ""
    java: int = 0
    ports: tuple[int, ...] = ()
    problem: str = ""
    shared: str = ""
    outdated: bool = False
    frozen: bool = False
    edited: bool = False
    changed_by: str = ""
    hidden: tuple[str, ...] = ()
    copies_command: bool = False

    @property
    def suits(self) -> bool:
        """Whether nothing has to change before zkprov can switch releases and change members."""
        return self.switches and not self.folder and not self.outdated and not self.problem

    @property
    def needs_adoption(self) -> bool:
        """Whether zoo.cfg must move, or zkprov's change of the start needs a repair. Also if that is unknown."""
        is_changed = self.moved or self.has_drop_in or not self.is_read
        return bool(self.folder) or (is_changed and not self.suits)

    @property
    def awaits_takeover(self) -> bool:
        """Whether the unit starts the operator's jars, and needs only the drop-in to start another release."""
        return not (self.switches or self.has_drop_in or self.folder or self.problem or self.shared)
