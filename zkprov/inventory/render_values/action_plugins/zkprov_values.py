"""Passes the values of variables to zkprov by a pipe in a private folder, so that no result,
log or callback contains them.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from ansible import constants
from ansible.parsing.vault import AnsibleVaultError
from ansible.plugins.action import ActionBase

MOST = 100_000
# The only texts about a failure that are passed on. Others may quote the values.
UNDEFINED = re.compile(
    r"'\w[\w. ]{0,100}' is undefined|(object of type )?'[\w .]{1,60}' (object )?has no attribute '\w{1,100}'"
)
LOCKED = re.compile("undecryptable variable|no vault secrets|Decryption failed")


class ActionModule(ActionBase):  # type: ignore[misc]
    """Runs once for all hosts. Each host's variables are rendered as its own templates would see them."""

    BYPASS_HOST_LOOP = True

    def run(self, tmp: str | None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        result: dict[str, Any] = super().run(tmp, task_vars)
        folder = Path(os.environ["ZKPROV_VALUES"])
        asked: dict[str, list[str]] = json.loads((folder / "asked").read_text())
        # `playbook_dir` and relative lookups then mean the same as for the command `ansible`
        self._loader.set_basedir(constants.PLAYBOOK_DIR or str(Path.cwd()))
        hosts = (task_vars or {})["hostvars"]
        answer = {host: {name: _value(hosts, host, name) for name in names} for host, names in asked.items()}
        (folder / "answer").write_text(json.dumps(answer))
        return result


def _value(hosts: Mapping[str, Any], host: str, name: str) -> dict[str, Any]:
    """{`value`}, or {`problem`} with a few words that contain no value, or {`locked`} for a vault without its password."""
    try:
        variables = hosts[host]
        variables._vars["hostvars"] = hosts  # a task for that host would have it too
        value = _plain(variables[name])
    except RecursionError:
        return {"problem": "refers to itself"}
    except Exception as error:  # a template can raise anything
        if _is_of_vault(error):
            return {"locked": True}
        found = UNDEFINED.search(str(error))
        return {"problem": found[0] if found else f"cannot be rendered ({type(error).__name__})"}
    if len(json.dumps(value)) > MOST:
        return {"problem": f"renders to more than {MOST} characters"}
    return {"value": value}


def _is_of_vault(error: BaseException | None) -> bool:
    while error is not None:
        if isinstance(error, AnsibleVaultError) or LOCKED.search(str(error)):
            return True
        error = error.__cause__
    return False


def _plain(value: Any) -> Any:
    """The value as plain JSON, without Ansible's own types of text and numbers."""
    if value is None or isinstance(value, bool):
        return value
    for kind in (int, float):
        if isinstance(value, kind):
            return kind(value)
    if isinstance(value, Mapping):
        return {str(key): _plain(one) for key, one in value.items()}
    if isinstance(value, list | tuple):
        return [_plain(one) for one in value]
    return str(value)
