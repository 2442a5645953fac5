"""What ZooKeeper starts with in a new container of each kind of image."""

from __future__ import annotations

import pytest

from zkprov.containers.new_start import NewStart, new_start
from zkprov.model.container.spec import ContainerSpec, Mount

THREE = "server.1=a:2888:3888;2181 server.2=b:2888:3888;2181 server.3=c:2888:3888;2181"
VOLUMES = (Mount("/data", "/srv/data"), Mount("/datalog", "/srv/log"))
CONF = Mount("/conf", "/srv/conf")
DYNAMIC = "/conf/zoo.cfg.dynamic.200000004"
RECONFIGURED = {
    "/conf/zoo.cfg": f"dataDir=/data\ndynamicConfigFile={DYNAMIC}\n",
    DYNAMIC: "\n".join([*THREE.split(), "server.4=d:2888:3888;2181"]),
}
START = "exec /docker-entrypoint.sh zkServer.sh start-foreground"


def official(script: str = "", environment=None, **fields) -> NewStart:
    fields.setdefault("mounts", VOLUMES)
    return new_start(
        ContainerSpec(
            "zookeeper:3.9.5",
            entry_point=("bash", "-c", script) if script else (),
            environment={"ZOO_SERVERS": THREE} | (environment or {}),
            hostname="zk-1",
            domain="zk.prod.svc.cluster.local",
            **fields,
        )
    )


def hosts(start: NewStart) -> dict[int, str]:
    assert start.members is not None, start.why_unknown
    return {server.id: server.addresses[0].host for server in start.members.servers}


def test_official_image_takes_its_members_from_the_variable() -> None:
    start = official(
        environment={"ZOO_MY_ID": "2", "ZOO_CFG_EXTRA": "reconfigEnabled=true ssl.keyStore.password=s3cret"}
    )
    assert hosts(start) == {1: "a", 2: "b", 3: "c"}
    assert (start.my_id, start.members_source, start.keeps_data) == (2, "ZOO_SERVERS", True)
    assert (start.keeps_config, start.rewrites_config, start.rewrites_my_id) == (False, False, False)
    assert start.settings["reconfigEnabled"] == "true"
    assert "s3cret" not in repr(start)


def test_kept_configuration_wins_over_the_variable() -> None:
    start = official(mounts=(*VOLUMES, CONF), files=RECONFIGURED)
    assert set(hosts(start)) == {1, 2, 3, 4}
    assert start.members.version == 0x200000004
    assert start.keeps_config


def test_names_the_mounted_files_that_it_needs() -> None:
    start = official(mounts=(*VOLUMES, CONF), files={"/conf/zoo.cfg": RECONFIGURED["/conf/zoo.cfg"]})
    assert start.members is None
    assert DYNAMIC in start.unread_files


@pytest.mark.parametrize("mount", [Mount("/conf/zoo.cfg", "/srv/zoo.cfg"), Mount("/conf", "/srv/c", is_read_only=True)])
def test_reconfig_needs_a_writable_folder(mount) -> None:
    start = official(mounts=(*VOLUMES, mount), files={"/conf/zoo.cfg": "dataDir=/data\n" + THREE.replace(" ", "\n")})
    assert len(hosts(start)) == 3
    assert not start.keeps_config


def test_transaction_logs_outside_a_volume_are_lost() -> None:
    assert not official(mounts=VOLUMES[:1]).keeps_data
    assert official(mounts=VOLUMES[:1], environment={"ZOO_DATA_LOG_DIR": "/data"}).keeps_data


def test_official_image_without_members_runs_standalone() -> None:
    assert hosts(official(environment={"ZOO_SERVERS": "", "ZOO_MY_ID": "3"})) == {}


def test_bitnami_numbers_by_position_unless_ids_are_given() -> None:
    def start(servers: str) -> NewStart:
        return new_start(ContainerSpec("bitnami/zookeeper", environment={"ZOO_SERVERS": servers, "ZOO_SERVER_ID": "2"}))

    assert hosts(start("a:2888:3888,c:2888:3888")) == {1: "a", 2: "c"}
    assert hosts(start("a:2888:3888::1 c:2888:3888::3")) == {1: "a", 3: "c"}
    assert hosts(start("a:2888:3888")) == {}


def test_bitnami_may_take_any_variable_from_a_file() -> None:
    def start(**variables: str) -> NewStart:
        environment = {"ZOO_SERVERS": "a:2888:3888,c:2888:3888", "ZOO_SERVER_ID": "2", **variables}
        return new_start(ContainerSpec("bitnami/zookeeper", environment=environment))

    assert start(ZOO_CLIENT_PASSWORD_FILE="/run/value").my_id == 2
    assert start(ZOO_SERVER_ID_FILE="/run/value").my_id is None
    assert start(ZOO_SERVERS_FILE="/run/value").members is None
    assert start(ZOO_DATA_LOG_DIR_FILE="/run/value").members is None


def test_confluent_has_no_variable_for_the_four_letter_words() -> None:
    environment = {"ZOOKEEPER_SERVERS": "a:2888:3888;c:2888:3888", "ZOOKEEPER_4LW_COMMANDS_WHITELIST": "*"}
    start = new_start(ContainerSpec("confluentinc/cp-zookeeper", environment=environment))
    assert hosts(start) == {1: "a", 2: "c"}
    assert "4lw.commands.whitelist" not in start.settings


def test_knows_all_settings_only_of_the_official_image_and_of_a_mounted_file() -> None:
    zoo_cfg = "/opt/bitnami/zookeeper/conf/zoo.cfg"
    mounted = ContainerSpec("bitnami/zookeeper", mounts=(Mount(zoo_cfg, "/srv/cfg"),), files={zoo_cfg: "dataDir=/d\n"})
    assert new_start(ContainerSpec("bitnami/zookeeper")).as_recreation("compose.yml", 1).has_more_settings
    assert not new_start(mounted).has_more_settings
    assert not official().has_more_settings


def test_confluent_writes_all_files_at_every_start() -> None:
    environment = {"ZOOKEEPER_SERVERS": "a:2888:3888;c:2888:3888", "ZOOKEEPER_SERVER_ID": "2"}
    mounts = (Mount("/etc/kafka", "/srv/etc"), Mount("/var/lib/zookeeper", "/srv/data"))
    start = new_start(ContainerSpec("mirror.example/zk:7.6.0", environment=environment, mounts=mounts))
    assert hosts(start) == {1: "a", 2: "c"}
    assert (start.rewrites_config, start.rewrites_my_id, start.keeps_config) == (True, True, False)
    assert start.as_recreation("compose.yml", present_id=3).my_id == 2


def test_script_makes_the_members_from_a_count() -> None:
    script = f"""
        export ZOO_MY_ID=$((${{HOSTNAME##*-}} + 1)) ZOO_SERVERS=
        for i in $(seq $COUNT); do ZOO_SERVERS+=" server.$i=zk-$((i - 1)).$(hostname -d):2888:3888"; done
        until nslookup "$(hostname -f)" >/dev/null; do sleep 1; done
        {START}
    """
    start = official(script, {"COUNT": "5"})
    assert hosts(start)[5] == "zk-4.zk.prod.svc.cluster.local"
    assert start.my_id == 2


def test_mounted_script_writes_the_files_of_an_unknown_image() -> None:
    script = """#!/bin/sh
        cp /template/zoo.cfg /opt/zk/conf/zoo.cfg
        echo "server.2=$(hostname):2888:3888" >>/opt/zk/conf/zoo.cfg
        echo 2 >/var/zk/myid
        exec /opt/zk/bin/zkServer.sh --config /opt/zk/conf start-foreground
    """
    files = {"/template/run": script, "/template/zoo.cfg": "dataDir=/var/zk\nserver.1=a:2888:3888\n"}
    mounts = (Mount("/template", is_read_only=True), Mount("/var/zk"))
    start = new_start(ContainerSpec("own/zk", ("/template/run",), hostname="b", mounts=mounts, files=files))
    assert hosts(start) == {1: "a", 2: "b"}
    assert (start.my_id, start.rewrites_my_id, start.rewrites_config) == (2, True, True)


def test_unknown_password_does_not_hide_the_members() -> None:
    environment = {"ZOO_SERVERS": "a:2888:3888 b:2888:3888"}
    unknown = frozenset({"ZOO_CFG_ssl_keyStore_password", "ZOO_SERVER_PASSWORDS"})
    spec = ContainerSpec("bitnami/zookeeper", environment=environment, unknown_variables=unknown)
    assert hosts(new_start(spec)) == {1: "a", 2: "b"}


@pytest.mark.parametrize(
    ("start", "why"),
    [
        (official(unknown_variables=frozenset({"ZOO_SERVERS"})), "the variable ZOO_SERVERS"),
        (official(unknown_variables=frozenset({"ZOO_CFG_EXTRA"})), "the variable ZOO_CFG_EXTRA"),
        (official(has_unknown_names=True), "a source that was not read"),
        (official(mounts=(Mount("/conf"),), unknown_files=frozenset({"/conf"})), "the file /conf/zoo.cfg"),
        (official(f"export ZOO_SERVERS=$(dig +short zk); {START}"), "the output of dig"),
        (official(f"nc -z zk 2181 || export ZOO_SERVERS=server.1=a:1:2; {START}"), "a condition"),
        (official(f"/opt/prepare.sh; {START}"), "it runs prepare.sh"),
        (official("zkServer.sh start-foreground"), "nothing that zkprov knows writes /conf/zoo.cfg"),
        (official("exit 1"), "ends before it starts ZooKeeper"),
        (official(environment={"ZOO_SERVERS": "a:2888:3888,b:2888:3888"}), "does not have the form"),
        (official(environment={"ZOO_SERVERS": "server.1=a"}), "does not start with its configuration"),
        (new_start(ContainerSpec("own/zookeeper:0.2.15")), "neither ZOO_SERVERS nor"),
        (new_start(ContainerSpec("own/zk:1")), "how the image own/zk:1 writes"),
        (new_start(ContainerSpec("clickhouse/clickhouse-keeper:24")), "ClickHouse Keeper"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_says_why_the_members_are_unknown(start, why) -> None:
    assert start.members is None
    assert why in start.why_unknown


@pytest.mark.parametrize("line", ["server.1=s3cret", r"ssl.keyStore.password=\us3cret"])
def test_does_not_quote_an_invalid_line(line) -> None:
    start = official(mounts=(CONF,), files={"/conf/zoo.cfg": f"dataDir=/data\n{line}\n"})
    assert start.why_unknown.endswith("see /conf/zoo.cfg:2") and "s3cret" not in start.why_unknown


@pytest.mark.parametrize(
    ("lines", "cause"),
    [
        ("group.1=1:2", "server 3 is in no group"),
        ("group.1=1:2:3 group.2=3", "server 3 is in two groups"),
        ("group.1=1:2:3:4", "group.1 contains server 4, which is no participant"),
        ("group.1=s3cret", "group.1 is not a list of ids such as 1:2:3"),
        ("group.s3cret=1", "a key begins with group, but is not group.N"),
        ("groups3cret=1", "a key begins with group, but is not group.N"),
        ("weight.1=s3cret", "weight.1 is not a number"),
        ("server.s3cret=d:1:2", "a server line: not an id"),
        ("server.4=s3cret", "server.4: not host:quorumPort:electionPort[:role]"),
        ("server.4=d:s3cret:2", "server.4: a port is not a number"),
        ("server.4=d:1:99999", "server.4: invalid host name or port"),
        ("server.4=d:1:1", "server.4: quorum port and election port must differ"),
        ("server.4=d:1:2:s3cret", "server.4: unknown role"),
        ("server.4=[s3cret", "server.4: a `[` without `]`"),
        ("server.4=[s3cret]", "server.4: no port after `]`"),
        ("server.4=d:1:2;s3cret:1:2", "server.4: the client part is not [address:]port"),
        ("server.4=d:1:2;1;2;s3cret", "server.4: more than two `;`"),
        ("server.03=d:1:2", "server.03 and server.3 have the same id"),
        ("version=s3cret", "the config version is not in hex"),
        ("dynamicConfigFile=/s3cret", "it has both server lines and a dynamicConfigFile"),
    ],
)
def test_gives_the_cause_for_a_generated_file_without_its_text(lines, cause) -> None:
    quoted = " ".join(f"'{line}'" for line in ["dataDir=/data", *THREE.split(), *lines.split()])
    start = official(f'for line in {quoted}; do echo "$line" >>/conf/zoo.cfg; done; {START}')
    assert start.why_unknown == f"ZooKeeper does not start with its configuration: {cause}"


@pytest.mark.parametrize(
    "wait",
    [
        "while true; do nslookup zk && break; echo waiting; sleep 1; done",
        "n=0; until nslookup zk; do n=$((n + 1)); [ $n -gt 30 ] && exit 1; done",
        "set -e; rm -rf /data/lost+found; exec 2>&1",
    ],
)
def test_usual_preparations_do_not_hide_the_members(wait) -> None:
    assert len(hosts(official(f"{wait}; {START}"))) == 3


@pytest.mark.parametrize(
    "script",
    [
        "n=0; until nc -z zk 2181; do n=$((n + 1)); [ $n = 3 ] && ZOO_SERVERS=server.1=a:1:2; done",
        "[ -f /data/myid ] && ZOO_SERVERS=server.1=a:1:2",
    ],
)
def test_members_that_change_later_are_unknown(script) -> None:
    assert official(f"{script}; {START}").members is None


@pytest.mark.parametrize("script", ["$KEY", ". /keys/env", "echo >/keys/$KEY", ". /opt/$KEY", "$BINARY", ". /keys/raw"])
def test_reason_has_no_secret(script) -> None:
    start = official(
        script,
        {"KEY": "s3cret", "BINARY": "\0s3cret"},
        mounts=(Mount("/keys", is_read_only=True),),
        files={"/keys/env": "PASSWORD=my s3cret", "/keys/raw": "\0s3cret"},
    )
    assert start.why_unknown
    assert "s3cret" not in start.why_unknown


def test_name_of_the_image_wins_over_variables_of_other_images() -> None:
    foreign = {"ALLOW_ANONYMOUS_LOGIN": "yes", "ZOOKEEPER_SERVER_ID": "3"}
    assert official(environment=foreign).zoo_cfg == "/conf/zoo.cfg"
    assert new_start(ContainerSpec("confluentinc/cp-zookeeper", environment=foreign)).my_id == 3
    assert new_start(ContainerSpec("mirror.example/zk", environment=foreign)).members is None
    assert new_start(ContainerSpec("wurstmeister/zookeeper", environment={"ZOO_SERVERS": THREE})).members is None


def test_replaced_template_of_the_image_is_not_ignored() -> None:
    mounts = (Mount("/etc/confluent/docker/zookeeper.properties.template"),)
    assert "replaces files" in new_start(ContainerSpec("confluentinc/cp-zookeeper", mounts=mounts)).why_unknown


@pytest.mark.parametrize(
    "script",
    [
        "echo ${" + "9" * 5000 + "}",
        "echo $((" + "999999999*" * 600 + "1))",
        "echo " + "$(" * 2000 + ")" * 2000,
        "echo " + "{," * 20_000,
        "export ZOO_MY_ID=" + "9" * 5000,
        "export ZOO_SERVERS=server.1=\udc80:1:2 ZOO_CFG_EXTRA=a=\udc80",
        "export ZOO_SERVERS=server." + "9" * 5000 + "=a:1:2",
    ],
    ids=lambda script: ascii(script[:24]),
)
def test_extreme_script_gives_a_result(script) -> None:
    start = official(f"{script}; {START}")
    assert start.members is not None or start.why_unknown
