"""Prints those of the named connection plugins that Ansible finds, as a JSON list. The folders come on stdin."""

import json
import sys

from ansible.plugins.loader import connection_loader, init_plugin_loader

init_plugin_loader()
for folder in json.load(sys.stdin):
    connection_loader.add_directory(folder, with_subdir=True)

print(json.dumps([name for name in sys.argv[1:] if connection_loader.has_plugin(name)]))
