"""After an adoption, the operator's own way to configure and start the server works as before. Only the release is zkprov's."""

import json

import pytest

from tests.hosts.host_state import HostState
from tests.hosts.layouts import DEBIAN, LINKED, LOG, MAIN, ROLE, Layout, started_by, write
from tests.hosts.operator import QUICK
from tests.hosts.years import ADOPT, Years
from tests.real.driver import mode, wait_for

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]
ALONE = ("--override", "R4", "--reason", "an ensemble of one")
UPGRADE = ("upgrade", "--to", "3.9.7", "--soak", "0s", *QUICK, *ALONE)
DROP_IN = "/etc/systemd/system/zookeeper.service.d/zkprov-release.conf"
JAVA_UPDATE = """
    old=$(dirname "$(dirname "$(readlink -f /usr/bin/java)")") new=/usr/lib/jvm/updated
    mkdir -p $new/bin
    for name in lib conf release; do ln -s $old/$name $new/$name; done
    mv $old/bin/java $new/bin/java
    ln -sfn $new/bin/java /etc/alternatives/java
"""
"""As on RHEL, where the folder of Java has the version in its name."""


def restart_by_hand(old):
    old.machines[0].shell(f"systemctl stop {old.layout.unit}; rm -f {LOG}; systemctl start {old.layout.unit}")
    old.wait_until_all_serve()


def test_root_gets_nothing_from_the_servers_user(make_machines, tmp_path):
    old = Years(make_machines, tmp_path, ROLE, 1)
    (machine,) = old.machines
    machine.shell(f"""
        cp /usr/lib/*/libz.so.1 /var/lib/zookeeper/libmine.so
        echo export LD_PRELOAD=/var/lib/zookeeper/libmine.so >>{ROLE.config_dir}/java.env
        mkdir /etc/systemd/system/zookeeper.service.d
    """)
    as_root = "[Service]\nExecStartPre=+/bin/sh -c 'cat /proc/self/maps >>/root/loaded'\n"
    write(machine, "/etc/systemd/system/zookeeper.service.d/pre.conf", as_root)
    machine.shell("systemctl daemon-reload")
    restart_by_hand(old)

    old.change(*UPGRADE).expect(0)
    assert "libmine" not in machine.shell("cat /root/loaded")
    assert "libmine" in machine.shell("cat /proc/$(pgrep java)/maps")
    assert not machine.shell("find /run/zkprov-start /var/lib/zkprov-start ! -user root -o ! -type l -perm /022")


def test_the_commands_before_a_start_excuse_only_what_they_correct(make_machines, tmp_path):
    old = Years(make_machines, tmp_path, ROLE, 1)
    (machine,) = old.machines
    own = "/etc/systemd/system/zookeeper.service.d/own.conf"
    flags = "-Xlog:gc:/srv/zk/gc/gc.log -Djava.security.auth.login.config=/srv/zk/jaas.conf"
    lines = ["ProtectHome=yes", "EnvironmentFile=/srv/env", "ExecStartPre=+/bin/chown -R zookeeper /srv/zk"]
    machine.shell(f"mkdir -p -m 755 /srv/zk /srv/zk/gc $(dirname {own})")
    write(machine, own, "\n".join(["[Service]", *lines, ""]))
    write(machine, "/srv/env", f"JDK_JAVA_OPTIONS={flags}\n")
    write(machine, "/srv/zk/jaas.conf", "Server { org.apache.zookeeper.server.auth.DigestLoginModule required; };")
    machine.shell(f"chmod 640 {own} /srv/zk/jaas.conf; systemctl daemon-reload")
    restart_by_hand(old)
    old.zkprov(*UPGRADE, timeout_s=400).expect(0)

    def plan():
        return old.zkprov("plan", "restart", *ALONE, timeout_s=400)

    def trials_in_sandbox():
        return machine.shell("journalctl --sync; journalctl _PID=1 | grep -c 'Started.*trial of a start'")

    before = trials_in_sandbox()
    assert "would start again" not in " ".join(plan().expect(0).out.split())
    assert int(trials_in_sandbox()) == int(before) + 1

    machine.shell("chown root:root /srv/zk/jaas.conf")
    plan().expect(0, "its trial fails, unless ExecStartPre corrects that")
    write(machine, "/srv/env", f"JDK_JAVA_OPTIONS={flags} -XX:+Removed\n")
    plan().expect(4, "Unrecognized VM option 'Removed'")
    write(machine, "/srv/env", f"JDK_JAVA_OPTIONS={flags}\n")
    old.zkprov("restart", *QUICK, *ALONE, timeout_s=400).expect(0)

    machine.shell("rm -r /srv/zk/gc")
    plan().expect(4, "/srv/zk/gc does not exist")
    machine.shell(f"sed -i '1a ExecStartPre=+/bin/mkdir -p /srv/zk/gc' {own}; systemctl daemon-reload")
    old.zkprov("restart", *QUICK, *ALONE, timeout_s=400).expect(0, "unless ExecStartPre corrects that")


def test_the_link_moves_and_a_jar_is_added(make_machines, tmp_path):
    old = Years(make_machines, tmp_path, LINKED, 1)
    (machine,) = old.machines
    inside_link = old.made.of(1, zkprov_install_dir="/opt/zookeeper")
    inside_link(*ADOPT, *ALONE, timeout_s=400).expect(0)
    inside_link(*UPGRADE).expect(3, "is a link to another release", "set zkprov_install_dir: /opt/zookeeper-releases")
    old.made.of(1, zkprov_install_dir="/opt/zookeeper-releases")
    old.change(*UPGRADE).expect(0, "all run 3.9.7")

    machine.shell("""
        cp -a /opt/apache-zookeeper-3.8.6-bin /opt/other
        ln -sfn other /opt/zookeeper
        cp /opt/other/lib/commons-io-*.jar /opt/other/lib/our-login-1.0.jar
    """)
    restart_by_hand(old)
    assert old.running() == ["3.9.7"]
    assert "our-login-1.0.jar" in started_by(machine)
    machine.shell("nsenter -m -t $(pgrep java) test -s /opt/other/lib/our-login-1.0.jar")


def test_adopt_repairs_lost_files_a_replaced_link_and_an_edited_unit(make_machines, tmp_path):
    """The operator's release lies in the folder in which zkprov installs its own."""
    home = "/opt/zookeeper/apache-zookeeper-3.8.6-bin"
    layout = Layout("in the install_dir", "3.8.6", f"{home}/conf", home)
    old = Years(make_machines, tmp_path, layout, 1)
    (machine,) = old.machines
    old.change(*ADOPT, *ALONE).expect(0)

    machine.shell("rm /var/lib/zkprov-start/zookeeper/link-jars.sh")
    old.change("restart", *QUICK, *ALONE).expect(4, "link-jars.sh does not exist", "zkprov adopt")
    old.change(*ADOPT, *ALONE).expect(0, "it is written again")
    machine.shell(f"rm {DROP_IN}; systemctl daemon-reload")
    old.change(*ADOPT, *ALONE).expect(0, "+ drop-in of the unit")
    old.change(*UPGRADE).expect(0, "all run 3.9.7")

    # as a role does that manages zoo.cfg
    machine.shell(f"sed -i '$ a maxClientCnxns=77' {layout.zoo_cfg}")
    old.change(*ADOPT, *ALONE).expect(0, "it moves to /var/lib/zookeeper.config")
    assert "maxClientCnxns=77" in machine.shell("cat /var/lib/zookeeper.config/zoo.cfg")

    machine.shell(f"""
        cp -a {home} /opt/other
        sed -i 's,{home}/bin,/opt/other/bin,; /^User/a Environment=ZOOCFGDIR={home}/conf' \
            /etc/systemd/system/zookeeper.service
        systemctl daemon-reload
    """)
    old.zkprov("restart", *QUICK, *ALONE).expect(4, "3.8.6 instead of 3.9.7", "zkprov adopt")
    old.change(*ADOPT, *ALONE).expect(0, "a drop-in that suits zookeeper.service")
    assert old.running() == ["3.9.7"]
    old.change(*ADOPT, *ALONE).expect(0, "nothing to do")


@pytest.mark.parametrize(
    ("layout", "lost", "reason"),
    [
        (DEBIAN, "/opt/zookeeper/current/lib/metrics-core-*.jar", "com/codahale/metrics"),
        (ROLE, "/opt/zookeeper/current", "does not lead to ZooKeeper's jars"),
    ],
    ids=["a jar", "the link"],
)
def test_the_hidden_jars_do_not_make_up_for_a_damaged_release(make_machines, tmp_path, layout, lost, reason):
    old = Years(make_machines, tmp_path, layout, 1)
    (machine,) = old.machines
    old.change(*ADOPT, *ALONE).expect(0)
    old.change(*UPGRADE).expect(0, "all run 3.9.7")
    pid = machine.shell("pgrep java")

    machine.shell(f"rm {lost}")
    old.zkprov("restart", *QUICK, *ALONE, timeout_s=400).expect(4, "would not start again", reason)
    assert machine.shell("pgrep java") == pid


def test_a_drop_in_with_a_command_line_works_and_is_corrected(make_machines, tmp_path):
    old = Years(make_machines, tmp_path, ROLE, 1)
    (machine,) = old.machines
    old.adopt_as_2_0(*ALONE)
    freeze_command_line(machine)
    restart_by_hand(old)
    old.change(*UPGRADE).expect(0, "all run 3.9.7")
    with old.edits_of_operator():
        ROLE.add_flag(machine, "-Dadded.later=yes")

    # a correction that fails returns to the drop-in, not to the release before the adoption
    machine.shell(f"echo 'exit 1' >>{ROLE.config_dir}/java.env")
    old.zkprov(*ADOPT, *ALONE, "--step-timeout", "20", timeout_s=400).expect(4, "is back on 3.9.7")
    assert MAIN in machine.shell(f"cat {DROP_IN}")
    assert old.running() == ["3.9.7"]

    with old.edits_of_operator():
        machine.shell(f"sed -i '$ d' {ROLE.config_dir}/java.env; {JAVA_UPDATE}")
    old.zkprov("restart", *QUICK, *ALONE).expect(4, "bin/java does not exist", "zkprov adopt")
    old.change(*ADOPT, *ALONE).expect(0, "has a fixed Java and fixed flags")
    assert "-Dadded.later=yes" in started_by(machine)
    assert old.running() == ["3.9.7"]
    old.change("adopt", "--revert", "--no-backup", *QUICK, *ALONE).expect(0)
    old.is_as_before(static=False, added_flag="-Dadded.later=yes")


def freeze_command_line(machine):
    """Leaves the drop-in and the record as commit aed2618 writes them."""
    java = machine.shell("readlink -f /usr/bin/java").strip()
    classpath = f"/opt/zookeeper/current/lib/*:{ROLE.config_dir}:/opt/zookeeper/current/conf"
    lines = ["[Service]", "Type=simple", "User=zookeeper", "EnvironmentFile=-/var/lib/zkprov/zk1/environment"]
    lines += ["ExecStop=", "ExecStart=", f'ExecStart={java} "-Xmx128m" "-cp" "{classpath}" "{MAIN}" "{ROLE.zoo_cfg}"']
    text = "\n".join(lines) + "\n"
    record = {"release": ROLE.release, "drop_in": text, "environment": {}, "folder": ""}
    write(machine, DROP_IN, text)
    write(machine, "/var/lib/zkprov/zk1/layout", json.dumps(record | {"owner": [0, 0], "rights": [0, 0, 0o644]}))
    machine.shell("rm -r /var/lib/zkprov-start /etc/systemd/system/zkprov-jars-*; systemctl daemon-reload")


def test_a_shared_unit_is_neither_changed_nor_stopped(make_machines, tmp_path):
    """The inventory names the unit, as one from an earlier `discover` does."""
    old = Years(make_machines, tmp_path, ROLE, 1)
    (machine,) = old.machines
    start = f"setpriv --reuid zookeeper --regid zookeeper --init-groups {ROLE.home}/bin/zkServer.sh start"
    write(machine, "/etc/rc.local", f"#!/bin/sh\n{start} &\nsleep 3600 &\n")
    machine.shell("""
        systemctl disable -q --now zookeeper
        chmod +x /etc/rc.local
        systemctl daemon-reload
        systemctl start rc-local
    """)
    wait_for(lambda: mode(old.hosts[0]) == "leader", 90, "the server of rc.local")
    old.made.variables["host_vars"]["zk1"]["zkprov_unit"] = "rc-local"
    zkprov = old.made.of(1)
    before = HostState.of(machine)
    zkprov(*ADOPT, *ALONE).expect(4, "rc-local.service also starts other programs", "a unit of its own")
    assert zkprov("restart", *QUICK, *ALONE).code != 0
    assert HostState.of(machine).units == before.units
    assert not machine.shell("find /etc/systemd -name 'zkprov*'")
