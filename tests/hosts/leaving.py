"""What the tests of `zkprov leave` share."""

from tests.hosts.operator import QUICK

LEAVE = ("leave", *QUICK)
TRACES = r"""
    find /etc /opt /run /var/lib -name '*zkprov*' ! -path '*.backups/*' ! -path '*.retired-*'
    grep -rlsP 'zkprov(?!\.log\.)' /etc/systemd/system /etc/zookeeper/ /var/lib/zookeeper-start /var/lib/zookeeper.config || true
"""


def pids(machines):
    return [machine.shell("pgrep java || true") for machine in machines]
