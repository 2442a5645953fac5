"""Lists and switches the releases of a host without Ansible."""

from typing import TYPE_CHECKING, Any, Dict

from ..files.records import own_zoo_cfg
from ..files.zoo_cfg import zoo_cfg_in_use
from ..process.fence import check_fence
from ..process.programs import answer_of
from ..process.service import expect_server
from ..software.operator_unit import keeps_operator_unit
from ..software.releases import (
    check_java_version,
    check_starts_current,
    check_switchable,
    current,
    is_installed,
    releases,
    switch,
)
from ..software.requirements import problem_with, read_requirements

if TYPE_CHECKING:
    from ..requests.acts import ReleaseRequest
    from ..requests.parts import Requirements


def check_installable(arguments: "Requirements") -> None:
    """Raises `Problem` if the playbook `install` would refuse the host."""
    foreign = not arguments["replaces_unit"] and keeps_operator_unit(arguments)
    problem = problem_with(arguments, dict(read_requirements(arguments), foreign_unit=foreign))
    if problem:
        raise problem


def run_act(arguments: "ReleaseRequest") -> Any:
    install_dir = arguments["install_dir"]
    expect_server(arguments["user"], arguments["data_folders"])
    if arguments["act"] == "installable":
        return check_installable(arguments)
    zoo_cfg = own_zoo_cfg(arguments["control"], zoo_cfg_in_use(arguments))

    if arguments["act"] in ("has_release", "switch"):
        check_fence(arguments["control"], arguments["run"], arguments["attempt"])
    if arguments["act"] == "switch":
        return switch(install_dir, arguments["release"], zoo_cfg, arguments["unit"])

    # the releases in a folder from which the server does not start say nothing about the server
    if arguments["act"] == "current":
        check_starts_current(install_dir, arguments["unit"])
        return current(install_dir, arguments["unit"])
    if not arguments.get("any_unit"):
        check_switchable(install_dir, arguments["unit"])
    if arguments["act"] == "has_release":
        check_java_version(zoo_cfg, arguments["release"], arguments["least_java"])
        return is_installed(install_dir, arguments["release"])
    return releases(install_dir)


def answer(arguments: "ReleaseRequest") -> Dict[str, Any]:
    return answer_of(lambda: run_act(arguments))
