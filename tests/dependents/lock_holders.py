"""Two instances of an application with Curator. One holds a lock and writes, and the other waits for that lock."""

from __future__ import annotations

import re
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

from tests.dependents.system import MEMBERS, System, connect_string
from tests.real.maven_jars import SMALL_JVM, classpath_of, compile_java
from tests.support.pace import patient
from zkprov.lab.provision import java
from zkprov.model.inventory.hosts import InventoryHost

RECIPES = "org.apache.curator:curator-recipes:5.9.0"
LOSSES = ("session expired", "lost the lock")


class LockHolders(System):
    """zkprov has no preset for it, and so knows only its sessions."""

    preset = "curator"

    def prepare(self, ports: Iterator[int]) -> None:
        jars = classpath_of("curator-recipes-5.9.0", [RECIPES])
        compile_java(Path(__file__).with_name("LockHolder.java"), jars, self.folder)
        (self.folder / "logback.xml").write_text('<configuration><root level="OFF"/></configuration>')
        self._java = [java(), *SMALL_JVM, "-cp", f"{self.folder}:{jars}"]
        self._starts = dict.fromkeys(MEMBERS, 0)

    def name_of(self, member: int) -> str:
        return f"application{member}"

    def launch(self, member: int, servers: Sequence[InventoryHost]) -> None:
        self._starts[member] += 1
        self.spawn(member, [*self._java, "LockHolder", connect_string(servers), str(self.session_s * 1000)])

    def is_up(self, member: int) -> bool:
        return self._events(member).count("started") == self._starts[member]

    def works(self) -> bool:
        """Whether the holder of the lock writes."""
        before = self.count("wrote")
        deadline = time.monotonic() + patient(2)
        while self.count("wrote") == before and time.monotonic() < deadline:
            time.sleep(0.1)
        return self.count("wrote") > before

    def count(self, event: str) -> int:
        return sum(self._events(member).count(event) for member in MEMBERS)

    def losses(self) -> list[str]:
        """Each session and lock that an instance has ever lost. A stop in order loses none."""
        return [f"{self.name_of(m)}: {event}" for m in MEMBERS for event in self._events(m) if event in LOSSES]

    def _events(self, member: int) -> list[str]:
        return re.findall(r"^event: (.+)$", self.log(member).read_text(), re.MULTILINE)
