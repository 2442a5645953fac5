"""Ensembles with the paths, users, units and command lines of Kafka's archive, Confluent's packages and Bitnami.

The start scripts are ours. The first two run the jars of Apache Kafka.
"""

import shutil

from tests.hosts.layouts import LOG, MAIN, Layout, write
from tests.real.kafka_brokers import classpath

KAFKA_SCRIPT = f"""\
#!/bin/sh
exec java -Xmx128M -Xms128M -server -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -Djava.awt.headless=true \\
  -XX:TieredStopAtLevel=1 \\
  '-Xlog:gc*:file=/var/log/kafka/zookeeper-gc.log:time,tags:filecount=10,filesize=100M' \\
  -Dcom.sun.management.jmxremote -Dkafka.logs.dir=/var/log/kafka -Dlog4j.configuration=file:{{config}}/log4j.properties \\
  $KAFKA_OPTS -cp '{{jars}}/*' {MAIN} "$1"
"""
KAFKA_UNIT = """\
[Service]
User=cp-kafka
Group=confluent
ExecStart={home}/bin/zookeeper-server-start {file}
TimeoutStopSec=180

[Install]
WantedBy=multi-user.target
"""
LOG4J = f"""\
log4j.rootLogger=INFO, file
log4j.appender.file=org.apache.log4j.FileAppender
log4j.appender.file.File={LOG}
log4j.appender.file.layout=org.apache.log4j.SimpleLayout
"""
FORKING_UNIT = """\
[Service]
Type=forking
PIDFile=/run/zookeeper.pid
Environment=ZOO_LOG_DIR=/var/log/zookeeper
ExecStart=/sbin/start-stop-daemon --start --background -m -p /run/zookeeper.pid -c zookeeper -a {home}/bin/zkServer.sh
ExecStop=/sbin/start-stop-daemon --stop --retry 10 -p /run/zookeeper.pid

[Install]
WantedBy=multi-user.target
"""


class KafkaLayout(Layout):
    """ZooKeeper shares its folders with a broker."""

    def log_to_file(self, machine):
        machine.shell("install -d -o cp-kafka /var/log/zookeeper")
        write(machine, f"{self.config_dir}/log4j.properties", LOG4J)

    def add_flag(self, machine, flag):
        machine.shell(f"sed -i '/^.Service/a Environment=KAFKA_OPTS={flag}' /lib/systemd/system/{self.unit}.service")
        machine.shell("systemctl daemon-reload")

    def install(self, machine):
        jars = f"{self.home}/bin/../share/java/kafka"
        machine.shell(f"mkdir -p {jars} {self.config_dir} {self.data_dir} /var/log/kafka")
        for jar in classpath().split(":"):
            shutil.copy(jar, machine.root / jars[1:])
        script = f"{self.home}/bin/zookeeper-server-start"
        write(machine, script, KAFKA_SCRIPT.format(config=self.config_dir, jars=jars))
        write(machine, f"/lib/systemd/system/{self.unit}.service", KAFKA_UNIT.format(home=self.home, file=self.zoo_cfg))
        machine.shell(f"""
            groupadd --system confluent
            useradd --system --gid confluent cp-kafka
            echo broker.id=1 >{self.config_dir}/server.properties
            touch {self.config_dir}/log4j.properties {self.zoo_cfg}
            chmod 755 {script}
            chmod -R a+rX {jars}
            chown -R {self.owner}: {self.config_dir}
            chown cp-kafka: {self.data_dir} /var/log/kafka
        """)


class ForkingLayout(Layout):
    """The unit runs as root, and its command starts the server in the background as another user."""

    def install(self, machine):
        super().install(machine)
        write(machine, f"/etc/systemd/system/{self.unit}.service", FORKING_UNIT.format(home=self.home))


OF_KAFKA = {"file": "zookeeper.properties", "settings": "maxClientCnxns=0\nadmin.enableServer=false\n"}
CONFLUENT = KafkaLayout("Confluent", "3.8.4", "/etc/kafka", "/usr", unit="confluent-zookeeper", **OF_KAFKA)
KAFKA = KafkaLayout("Kafka's archive", "3.8.4", "/opt/kafka/config", "/opt/kafka", "cp-kafka", **OF_KAFKA)
BITNAMI = ForkingLayout(
    "Bitnami",
    "3.8.6",
    "/opt/bitnami/zookeeper/conf",
    "/opt/bitnami/zookeeper",
    "zookeeper",
    unit="bitnami.zookeeper",
    data_dir="/bitnami/zookeeper/data",
    settings="reconfigEnabled=false\n4lw.commands.whitelist=srvr, mntr\nadmin.enableServer=false\n",
)
