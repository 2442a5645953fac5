#!/usr/bin/python
"""Creates the server's user, and its folders with their owners and modes. The content of the folders stays as it is."""

import pwd
import shutil
from typing import TYPE_CHECKING

from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.zkprov.files.file_changes import make_folders, own_folder
from ansible.module_utils.zkprov.problem import Problem
from ansible.module_utils.zkprov.process.programs import run_program
from ansible.module_utils.zkprov_failure import failing_on_problem
from ansible.module_utils.zkprov_owned import differs, mode_for

if TYPE_CHECKING:
    from ansible.module_utils.zkprov.requests.modules import Folders, OwnedFolder


def main() -> None:
    module = AnsibleModule(
        argument_spec={
            "folders": {"type": "list", "elements": "dict", "required": True},
            "user": {"type": "str", "required": True},
            "home": {"type": "str", "required": True},
        },
        supports_check_mode=True,
    )
    params: Folders = module.params
    with failing_on_problem(module):
        diff = set_up_folders(params, module.check_mode)
    module.exit_json(changed=bool(diff["after"]), diff=diff)


def set_up_folders(params: "Folders", check: bool) -> "dict[str, str]":
    """Returns the diff for Ansible."""
    changes = []
    if not is_user(params["user"]):
        changes.append({"path": "user " + params["user"], "before": "not there", "after": "a system user"})
        if not check:
            create_user(params["user"], params["home"])
    for wanted in params["folders"]:
        change = differs(wanted, params["user"])
        if not change:
            continue
        changes.append(change)
        if not check:
            set_up_folder(wanted, params["user"])
    return {side: "".join(f"{change['path']}: {change[side]}\n" for change in changes) for side in ("before", "after")}


def is_user(name: str) -> bool:
    try:
        pwd.getpwnam(name)
    except KeyError:
        return False
    return True


def create_user(name: str, home: str) -> None:
    """Creates a system user that cannot log in, and a group of the same name unless that exists."""
    shell = shutil.which("nologin", path="/usr/sbin:/sbin") or "/usr/sbin/nologin"
    add_group = ["groupadd", "--force", "--system", name]
    add_user = ["useradd", "--system", "--gid", name, "--home-dir", home, "--no-create-home", "--shell", shell, name]
    for command in (add_group, add_user):
        done = run_program(command, 60.0)
        if done.returncode != 0:
            reason = done.stderr.decode(errors="replace").strip()[:200] or done.returncode
            raise Problem("unhealthy", f"{command[0]}: {reason}", "create the user manually, or correct zkprov_user")


def set_up_folder(wanted: "OwnedFolder", user: str) -> None:
    owner = pwd.getpwnam(wanted["owner"]).pw_uid, pwd.getpwnam(user).pw_gid
    make_folders(wanted["path"])
    own_folder(wanted["path"], mode_for(wanted, user), owner)


if __name__ == "__main__":
    main()
