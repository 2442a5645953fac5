"""What a unit would start, read from its files and scripts."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from zkprov.remote.software import unit_files
from zkprov.remote.software.unit_command import JavaStart, classpath_of_unit, command_of_line, start_of_unit
from zkprov.remote.software.unit_files import unit_settings

MAIN = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
SERVER_SCRIPT = f"""\
#!/usr/bin/env bash
here="$(dirname "${{BASH_SOURCE-$0}}")"
here="$(cd "$here"; pwd)"
. "$here"/settings.sh
if [[ -z $NO_JMX ]]; then main=(-Djmx {MAIN}); else main=({MAIN}); fi
cat <<END
it's starting (
END
case $1 in
  start) nohup "$JAVA" "${{main[@]}}" "$conf/zoo.cfg" >/dev/null 2>&1 </dev/null & ;;
  start-foreground) exec "$JAVA" -cp "$CLASSPATH" "${{main[@]}}" "$conf/zoo.cfg" ;;
  *) echo "usage: $0" >&2 ;;
esac
"""
SETTINGS_SCRIPT = """\
if [ $# -gt 1 ] && [ "--config" = "$1" ]; then shift; conf=$1; shift; fi
conf=${conf:-$here/../conf}
[ -f "$conf/java.env" ] && . "$conf/java.env"
if [ "x$JAVA_HOME" != "x" ]; then JAVA=$JAVA_HOME/bin/java; else JAVA=java; fi
CLASSPATH="$conf:$CLASSPATH"
for jar in "$here"/../lib/*.jar; do CLASSPATH="$jar:$CLASSPATH"; done
case "`uname`" in CYGWIN*) CLASSPATH=`cygpath -wp "$CLASSPATH"` ;; esac
export CLASSPATH
"""


class Host:
    """Files below one folder, for which `ROOT` stands in all texts."""

    def __init__(self, root: Path) -> None:
        self.root = root

    def write(self, path: str, text: str = "") -> None:
        file = self.root / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text.replace("ROOT", str(self.root)))
        file.chmod(0o755)

    def start(self, *lines: str) -> JavaStart:
        self.write("lib/zk.service", "\n".join(["[Service]", "Environment=PATH=ROOT/path", *lines]))
        return start_of_unit("zk", unit_settings("zk"))

    def short(self, *paths: str) -> list[str]:
        return [path.replace(str(self.root), "ROOT") for path in paths]


@pytest.fixture
def host(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Host:
    monkeypatch.setattr(unit_files, "UNIT_FOLDERS", [str(tmp_path / "etc"), str(tmp_path / "lib")])
    made = Host(tmp_path)
    made.write("path/java")
    made.write("zk/lib/zookeeper-3.8.6.jar")
    made.write("zk/bin/zkServer.sh", SERVER_SCRIPT)
    made.write("zk/bin/settings.sh", SETTINGS_SCRIPT)
    return made


def test_drop_ins_apply_in_the_order_of_their_names(host: Host) -> None:
    unit = "[Unit]\nUser=no\n[Service]\nUser = zk\nExecStart=/a \\\n# note\n  b\nEnvironment=A=1\n"
    host.write("lib/zk.service", unit)
    host.write("lib/zk.service.d/20.conf", "[Service]\nEnvironment=hidden=1\n")
    host.write("etc/zk.service.d/20.conf", '[Service]\r\nEnvironment="C=3 4"\r\nExecStart=\r\nExecStart=/c\r\n')
    host.write("lib/zk.service.d/10.conf", "[Service]\rEnvironment=B=2")
    host.write("lib/zk.service.d/30.conf.bak", "[Service]\nUser=old")
    assert unit_settings("zk") == {"User": ["zk"], "ExecStart": ["/c"], "Environment": ["A=1", "B=2", '"C=3 4"']}
    assert unit_settings("zk.service", without=["20.conf"])["ExecStart"] == ["/a    b"]


def test_an_instance_uses_its_template(host: Host) -> None:
    host.write("lib/zk@.service", f"[Service]\nExecStart=/usr/bin/java -cp /opt/%i/lib/* {MAIN} zoo.cfg")
    assert classpath_of_unit("zk@blue") == ["/opt/blue/lib/*"]
    assert classpath_of_unit("other") == []


@pytest.mark.parametrize(
    "lines",
    [
        f"ExecStart=ROOT/path/java -Xmx1g -cp ROOT/zk/lib/*:ROOT/zk/conf {MAIN} zoo.cfg",
        f'WorkingDirectory=ROOT/zk\nExecStart=-java -classpath "lib/*:conf" {MAIN} zoo.cfg',
        f'Environment="OPTS=-cp ROOT/zk/lib/*:ROOT/zk/conf"\nExecStart=/usr/bin/env java $OPTS {MAIN} zoo.cfg',
        f"EnvironmentFile=-ROOT/none\nEnvironmentFile=ROOT/env\nExecStart=java -cp ${{JARS}} {MAIN} zoo.cfg",
        f"EnvironmentFile=ROOT/env\nExecStart=/bin/sh -c 'exec java -cp \"$$JARS\" {MAIN} zoo.cfg >/log 2>&1'",
        "ExecStart=ROOT/zk/bin/zkServer.sh start-foreground",
        "ExecStart=/bin/bash ROOT/zk/bin/zkServer.sh start",
        "ExecStart=/sbin/start-stop-daemon --start -c zookeeper -a ROOT/zk/bin/zkServer.sh -- start",
        "ExecStart=ROOT/init start",
    ],
)
def test_finds_java_and_the_jars(host: Host, lines: str) -> None:
    host.write("env", '# the jars\nJARS="ROOT/zk/lib/*:ROOT/zk/conf"\n')
    init = (
        'go() {\n running || return 1\n cd ROOT/zk && nice -n 5 bin/zkServer.sh "$1"\n}\n[ "$1" = start ] && go start'
    )
    host.write("init", "#!/bin/sh\n" + init)
    start = host.start(lines)
    assert host.short(start.java_path, *start.classpath) == ["ROOT/path/java", "ROOT/zk/lib/*", "ROOT/zk/conf"]
    assert start.complete


def test_java_home_in_a_sourced_file_chooses_java(host: Host) -> None:
    host.write("other/java.env", "export JAVA_HOME='ROOT/jdk' # pinned\n")
    start = host.start("ExecStart=ROOT/zk/bin/zkServer.sh --config ROOT/other start")
    assert host.short(start.java_path, *start.classpath) == ["ROOT/jdk/bin/java", "ROOT/zk/lib/*", "ROOT/other"]


@pytest.mark.parametrize("line", ["JAVA_HOME=$(find-jdk)", "if is-new; then JAVA_HOME=/a; fi", '. "$(find-settings)"'])
def test_java_is_unknown_if_a_program_chooses_it(host: Host, line: str) -> None:
    host.write("zk/conf/java.env", line)
    start = host.start("ExecStart=ROOT/zk/bin/zkServer.sh start")
    assert (start.java, host.short(*start.classpath)) == ("", ["ROOT/zk/lib/*", "ROOT/zk/conf"])


def test_java_is_unknown_behind_a_login(host: Host) -> None:
    start = host.start("ExecStart=/bin/su - zookeeper -s /bin/sh -c 'ROOT/zk/bin/zkServer.sh start'")
    assert (start.java, host.short(*start.classpath)) == ("", ["ROOT/zk/lib/*", "ROOT/zk/conf"])


def test_java_that_is_not_in_the_path_has_no_path(host: Host) -> None:
    (host.root / "path/java").unlink()
    start = host.start("ExecStart=ROOT/zk/bin/zkServer.sh start")
    assert (start.java, start.java_path) == ("java", "")


def test_links_stay_in_the_entries(host: Host) -> None:
    (host.root / "link").symlink_to("zk")
    start = host.start("ExecStart=ROOT/link/bin/zkServer.sh start")
    assert host.short(*start.classpath) == ["ROOT/link/lib/*", "ROOT/link/conf"]


def test_jars_that_a_script_may_filter_count(host: Host) -> None:
    host.write("kafka/libs/zookeeper-3.8.4.jar")
    host.write("kafka/bin/start", f'#!/bin/bash\nexec $(dirname $0)/run -name zk {MAIN} "$@"\n')
    loop = 'for f in "$(dirname $0)"/../libs/*; do if wanted "$f"; then CP="$CP":"$f"; fi; done\n'
    host.write("kafka/bin/run", f'#!/bin/bash\n{loop}shift 2\nexec java -cp ${{CP#:}} "$@"\n')
    assert host.short(*host.start("ExecStart=ROOT/kafka/bin/start z.properties").classpath) == ["ROOT/kafka/libs/*"]


@pytest.mark.parametrize("text", ["if true; then", "echo 'open", ". ROOT/odd", "f() { f; f; }; f", "fi ) ;;"])
def test_a_script_that_cannot_be_followed_is_unknown(host: Host, text: str) -> None:
    host.write("odd", f"#!/bin/sh\n{text}\njava -cp /a.jar {MAIN} zoo.cfg")
    start = host.start("ExecStart=ROOT/odd")
    assert (start.java, start.classpath) == ("", [])


def test_nothing_of_a_script_is_run(host: Host) -> None:
    host.write("zk/conf/java.env", "touch ROOT/ran; X=$(touch ROOT/ran)")
    assert host.start("ExecStart=ROOT/zk/bin/zkServer.sh start").java == "java"
    assert not (host.root / "ran").exists()


@pytest.mark.parametrize(
    "text",
    [
        "for h in ROOT/path /none; do JAVA=$h/java; [ -x $JAVA ] && break; done",
        "for h in ROOT/path /none; do [ -x $h/java ] || continue; JAVA=$h/java; done",
        'eval "$(tool)"; JAVA=$JAVA_HOME/bin/java',
        "export $(cat variables | xargs); JAVA=$JAVA_HOME/bin/java",
        "source <(tool); JAVA=$JAVA_HOME/bin/java",
        "JAVA=ROOT/pa*/java",
    ],
)
def test_a_java_that_is_searched_for_is_unknown(host: Host, text: str) -> None:
    host.write("search", f"#!/bin/bash\n{text}\n$JAVA -cp /a.jar {MAIN} zoo.cfg")
    assert host.start("ExecStart=ROOT/search").java == ""


def test_an_optional_agent_is_not_needed(host: Host) -> None:
    loop = 'for j in /none/*.jar; do [ -e "$j" ] || continue; AGENT=-javaagent:$j; done'
    host.write("search", f"#!/bin/sh\n{loop}\njava $AGENT -cp /a.jar {MAIN} zoo.cfg")
    assert host.short(*host.start("ExecStart=ROOT/search").needs) == ["ROOT/search"]


@pytest.mark.parametrize(
    ("written", "word"),
    [
        (r'"ZOO_SERVERS=server.1=a;2181\x20server.2=b;2181"', "ZOO_SERVERS=server.1=a;2181 server.2=b;2181"),
        (r"a\x20b\s\101\t\r\\x20\"", 'a b A\t\r\\x20"'),
        (r"\u00e9'\xc3\xa9'\U000000e9", "ééé"),
        (r'"a\$b\x00\;"', r"a\$b\x00\;"),
        (r"\;", ";"),
        ("$FLAGS", "a x20"),
    ],
)
def test_escapes_are_decoded_as_systemd_does(written: str, word: str) -> None:
    assert command_of_line(f"/bin/echo {written}", {"FLAGS": r"a\ \x20"}) == ["/bin/echo", word]


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give a file to another user")
def test_a_script_of_another_user_reads_no_private_file_of_root(host: Host) -> None:
    host.write("private", "TOKEN=c4nary")
    (host.root / "private").chmod(0o600)
    host.write("start", f"#!/bin/sh\n. ROOT/private\nexec ROOT/path/java -Dx=$TOKEN -cp a.jar {MAIN} zoo.cfg")
    assert "-Dx=c4nary" in host.start("ExecStart=ROOT/start").options
    os.chown(host.root / "start", 65534, 65534)
    assert "c4nary" not in "".join(host.start("ExecStart=ROOT/start").options)
