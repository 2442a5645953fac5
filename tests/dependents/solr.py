"""Two nodes of SolrCloud, from Maven Central, with a collection that both of them replicate."""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from tests.dependents.system import MEMBERS, System, ask_http, connect_string
from tests.real.driver import client
from tests.real.maven_jars import SMALL_JVM, compile_java, listed_classpath
from zkprov.lab.provision import java
from zkprov.model.inventory.hosts import InventoryHost

CHROOT = "/solr"
SOLR_XML = """<solr><solrcloud>
  <str name="host">127.0.0.1</str>
  <int name="hostPort">{port}</int>
  <str name="hostContext">solr</str>
  <int name="zkClientTimeout">{session_ms}</int>
</solrcloud></solr>
"""
CONFIGSET = {
    "solrconfig.xml": """<config>
  <luceneMatchVersion>9.12</luceneMatchVersion>
  <schemaFactory class="ClassicIndexSchemaFactory"/>
  <updateHandler><updateLog/></updateHandler>
  <requestHandler name="/select" class="solr.SearchHandler"/>
</config>
""",
    "schema.xml": """<schema name="events" version="1.7">
  <fieldType name="string" class="solr.StrField"/>
  <fieldType name="long" class="solr.LongPointField"/>
  <field name="id" type="string"/>
  <field name="_version_" type="long"/>
  <uniqueKey>id</uniqueKey>
</schema>
""",
}
CREATE = "admin/collections?action=CREATE&name=events&collection.configName=events&numShards=1&replicationFactor=2"


class Solr(System):
    preset = "solr"

    def prepare(self, ports: Iterator[int]) -> None:
        jars = listed_classpath(Path(__file__).with_name("solr_jars.txt"))
        compile_java(Path(__file__).with_name("SolrNode.java"), jars, self.folder)
        self._java = [java(), *SMALL_JVM, "-Dlog4j2.level=INFO", "-cp", f"{self.folder}:{jars}"]
        self._ports = {member: next(ports) for member in MEMBERS}
        self._numbers = itertools.count(1)

    def name_of(self, member: int) -> str:
        return f"127.0.0.1:{self._ports[member]}"

    def declared(self) -> dict[str, Any]:
        return {"preset": "solr", "chroot": CHROOT}

    def launch(self, member: int, servers: Sequence[InventoryHost]) -> None:
        if not self.processes:
            with client(*servers) as session:
                for name, text in CONFIGSET.items():
                    session.create(f"{CHROOT}/configs/events/{name}", text.encode(), makepath=True)
        home = self.folder / f"node{member}"
        home.mkdir(exist_ok=True)
        port = self._ports[member]
        (home / "solr.xml").write_text(SOLR_XML.format(port=port, session_ms=self.session_s * 1000))
        self.spawn(
            member, [*self._java, f"-DzkHost={connect_string(servers)}{CHROOT}", "SolrNode", str(home), str(port)]
        )

    def is_up(self, member: int) -> bool:
        return self.ask(member, "admin/info/health") is not None

    def works(self) -> bool:
        listed = self.ask(1, "admin/collections?action=LIST")
        if listed is None or not (listed["collections"] or self.ask(1, CREATE)):
            return False
        number = next(self._numbers)
        if self.ask(1, "events/update?commit=true", [{"id": str(number)}]) is None:
            return False
        answers = [self.ask(member, f"events/select?q=id:{number}&distrib=false") for member in MEMBERS]
        return all(answer and answer["response"]["numFound"] == 1 for answer in answers)

    def ask(self, member: int, path: str, body: object = None) -> Any:
        return ask_http(self._ports[member], f"/solr/{path}", body)
