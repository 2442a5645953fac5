#!/usr/bin/python
"""Writes a systemd unit and lets systemd read it. This is one module, because each task takes time."""

from typing import TYPE_CHECKING

from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.zkprov.files.file_changes import write_file
from ansible.module_utils.zkprov.files.records import text_in
from ansible.module_utils.zkprov.files.safe_files import is_folder, is_there
from ansible.module_utils.zkprov.process.systemd import systemctl
from ansible.module_utils.zkprov.secrets.disclosure_files import masked_lines
from ansible.module_utils.zkprov_failure import failing_on_problem

if TYPE_CHECKING:
    from ansible.module_utils.zkprov.requests.modules import UnitFile

OURS = "Written by zkprov"
NEEDRESTART = "/etc/needrestart/conf.d"


def exempt_from_needrestart(unit: str) -> None:
    """From 24.04 on, Ubuntu would restart the server after each update of a library, without a check of the quorum."""
    path = f"{NEEDRESTART}/{unit}.conf"
    if is_folder(NEEDRESTART) and not is_there(path):
        write_file(path, f"$nrconf{{override_rc}}{{'^{unit}$'}}=0;\n".encode(), 0o644, (0, 0))


def write_unit(name: str, text: str, check: bool) -> "dict[str, str]":
    """Returns the diff for Ansible."""
    path = f"/etc/systemd/system/{name}.service"
    before = text_in(path)
    if not check:
        if before and OURS not in before:
            # the unit of an adopted member that gets a new disk
            write_file(path + ".before-zkprov", f"{before}\n".encode(), 0o600, (0, 0))
        exempt_from_needrestart(f"{name}.service")
        write_file(path, text.encode(), 0o644, (0, 0))
        systemctl("daemon-reload")
    shown_before = masked_lines(f"{before}\n") if before else ""
    return {"before_header": path, "after_header": path, "before": shown_before, "after": masked_lines(text)}


def main() -> None:
    module = AnsibleModule(
        argument_spec={"name": {"type": "str", "required": True}, "text": {"type": "str", "required": True}},
        supports_check_mode=True,
        no_log=True,  # the unit may have a secret, which must not reach the host's syslog
    )
    params: UnitFile = module.params
    with failing_on_problem(module):
        diff = write_unit(params["name"], params["text"], module.check_mode)
    module.exit_json(changed=True, diff=diff)


if __name__ == "__main__":
    main()
