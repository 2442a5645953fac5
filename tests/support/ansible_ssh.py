"""Run by `test_same_machine`: the command line of Ansible's own ssh connection, for each set of variables on stdin."""

from __future__ import annotations

import json
import sys

from ansible.playbook.play_context import PlayContext
from ansible.plugins.loader import connection_loader

commands = []
for variables in json.load(sys.stdin):
    connection = connection_loader.get("ssh", PlayContext(), None)
    connection.set_options(var_options={"inventory_hostname": "zk1", **variables})
    command = connection._build_command(connection.get_option("ssh_executable"), "ssh", connection.get_option("host"))
    commands.append([word.decode() for word in command])
json.dump(commands, sys.stdout)
