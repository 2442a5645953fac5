#!/usr/bin/python
"""The server's user, and its folders, each with its owner, the group of that user, and its mode; what lies in them is left alone."""

import pwd
import shutil
from typing import Any

from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.zkprov.files.file_changes import make_folders, own_folder
from ansible.module_utils.zkprov.problem import Problem
from ansible.module_utils.zkprov.process.host_state import disk_problem, run_program
from ansible.module_utils.zkprov_owned import differs


def main() -> None:
    module = AnsibleModule(
        argument_spec={
            "folders": {"type": "list", "elements": "dict", "required": True},
            "user": {"type": "str", "required": True},
            "home": {"type": "str", "required": True},
        },
        supports_check_mode=True,
    )
    changes = []
    try:
        if not is_user(module.params["user"]):
            changes.append({"path": "user " + module.params["user"], "before": "not there", "after": "a system user"})
            if not module.check_mode:
                create_user(module.params["user"], module.params["home"])
        for wish in module.params["folders"]:
            change = differs(wish, module.params["user"])
            if change and not module.check_mode:
                lay(wish, module.params["user"])
            changes += [change] if change else []
    except Problem as problem:
        module.fail_json(**problem.as_failure())
    except OSError as error:
        module.fail_json(**disk_problem(error).as_failure())
    before = "".join(f"{c['path']}: {c['before']}\n" for c in changes)
    after = "".join(f"{c['path']}: {c['after']}\n" for c in changes)
    module.exit_json(changed=bool(changes), diff={"before": before, "after": after})


def is_user(name: str) -> bool:
    try:
        pwd.getpwnam(name)
    except KeyError:
        return False
    return True


def create_user(name: str, home: str) -> None:
    """A system user who cannot log in, with a group of the same name, which may be there already."""
    shell = shutil.which("nologin", path="/usr/sbin:/sbin") or "/usr/sbin/nologin"
    user = ["useradd", "--system", "--gid", name, "--home-dir", home, "--no-create-home", "--shell", shell, name]
    for command in (["groupadd", "--force", "--system", name], user):
        done = run_program(command, 60.0)
        if done.returncode != 0:
            said = done.stderr.decode(errors="replace").strip()[:200] or done.returncode
            raise Problem("unhealthy", f"{command[0]}: {said}", "create the user manually, or correct zkprov_user")


def lay(wish: "dict[str, Any]", user: str) -> None:
    owner = pwd.getpwnam(wish["owner"]).pw_uid, pwd.getpwnam(user).pw_gid
    make_folders(wish["path"])
    own_folder(wish["path"], int(wish["mode"], 8), owner)


if __name__ == "__main__":
    main()
