"""Lists and switches the releases of a host without Ansible. `zkprov.hosts.ansible.host` has the arguments."""

import json
from typing import Any, Dict

from ..files.zoo_cfg import zoo_cfg_in_use
from ..process.host_state import answer_of, check_fence, expect_server, own_zoo_cfg
from ..software.releases import current, goes_by_current, has_release, needs_java, releases, switch


def act_on_releases(a: Dict[str, Any]) -> Any:
    """Does what `a["act"]` names: `releases`, `current`, `has_release` or `switch`."""
    kind = a["act"]
    install_dir = a["install_dir"]
    expect_server(a["user"], a["data_folders"])
    zoo_cfg = own_zoo_cfg(a["control"], zoo_cfg_in_use(a))
    if kind in ("has_release", "switch"):
        check_fence(a["control"], a["run"], a["attempt"])
    if kind == "switch":
        return switch(install_dir, a["release"], zoo_cfg, a["unit"])
    if not a.get("any_unit"):
        # the releases in a folder from which the server does not start say nothing about the server
        goes_by_current(install_dir, a["unit"])
    if kind == "has_release":
        needs_java(zoo_cfg, a["release"], a["least_java"])
        return has_release(install_dir, a["release"])
    return releases(install_dir) if kind == "releases" else current(install_dir)


def answer(a: Dict[str, Any]) -> Dict[str, Any]:
    return answer_of(lambda: act_on_releases(a))


if "ARGUMENTS" in globals():
    print(json.dumps(answer(globals()["ARGUMENTS"])))
