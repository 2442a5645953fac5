#!/usr/bin/env python3
"""An inventory of the hosts that Terraform has made, with their SSH host keys: `zkprov sync -i terraform-inventory.py`.

Put this file, executable, into Terraform's folder, and the variables into `group_vars/zookeeper.yml` beside it. Set no
`zkprov_id`. Terraform makes a key for each host (`tls_private_key`), gives it to the host (`ssh_keys` of cloud-init),
and has this output:

    output "zookeeper" {
      value = { for i, host in aws_instance.zookeeper : host.id => {
        address  = host.private_ip
        host_key = tls_private_key.zookeeper[i].public_key_openssh
      } }
    }

This program writes those keys into a file, so a new host is known before the first login. Never take its key from
`ssh-keyscan`, which believes whoever answers. Name the file in the environment, so that a saved plan fits any checkout:

    export ANSIBLE_SSH_COMMON_ARGS="-o UserKnownHostsFile=$PWD/known_hosts.terraform"
    zkprov sync -i terraform-inventory.py --dead 2='replaced by Terraform'    # after the loss of server 2
"""

import json
import subprocess
import tempfile
from pathlib import Path

folder = Path(__file__).resolve().parent

# if Terraform fails, this program must fail too, and not list fewer hosts
output = subprocess.check_output(["terraform", "output", "-json", "zookeeper"], cwd=folder)
hosts = json.loads(output)

# the file is replaced as a whole, because a cloud reuses addresses, and a running zkprov may read it
with tempfile.NamedTemporaryFile("w", dir=folder, delete=False) as new:
    new.writelines(f"{host['address']} {host['host_key'].strip()}\n" for host in hosts.values())
Path(new.name).replace(folder / "known_hosts.terraform")

addresses = {name: {"ansible_host": host["address"]} for name, host in hosts.items()}
print(json.dumps({"zookeeper": {"hosts": list(hosts)}, "_meta": {"hostvars": addresses}}))
