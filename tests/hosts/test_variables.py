"""Each variable that describes a server takes effect, or zkprov says that it does not."""

from __future__ import annotations

import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from tests.hosts.layouts import DEBIAN, started_by
from tests.hosts.operator import BRIEF, QUICK, Operator
from tests.hosts.test_adopted_start import ALONE
from tests.hosts.variables import EDITS, FLAG, IN_PROCESS, JAVA, LOGS
from tests.hosts.years import ADOPT, MakeMachines, Years
from tests.real.driver import Done, word

pytestmark = [pytest.mark.real, pytest.mark.timeout(1800)]


def run_with(made: Operator, edit: dict[str, Any], *command: str) -> Done:
    own = made.variables.get("host_vars", {}).get("zk1", {})
    edited = {f"zkprov_{name}": value for name, value in edit.items()}
    return made.of(1, host_vars={"zk1": own | edited})(*command, "--timeout", "20", timeout_s=300)


def check_each_edit_is_noticed(made: Operator) -> None:
    """A sync plans the change, refuses it, or says that it is not in force."""
    made.machines["zk1"].shell(f"""
        cp -a $(dirname $(dirname $(realpath /usr/bin/java))) {JAVA.removesuffix("/bin/java")}
        install -d -o zookeeper {LOGS}
    """)
    plan = ("plan", "sync", "--detailed-exitcode", *ALONE)
    unchanged = run_with(made, {}, *plan).expect(0, "in sync")
    unnoticed = []
    for edit, text in EDITS:
        done = run_with(made, edit, *plan)
        if done.code == 1 or not re.search(text, done.said) or re.search(text, unchanged.said):
            unnoticed.append(f"{edit} should show {text!r}: {done!r}")
    assert not unnoticed, "\n".join(unnoticed)


def test_on_zkprovs_layout_the_process_follows_the_variables(operator: Callable[[int], Operator]) -> None:
    made = operator(1)
    made.of(1)("bootstrap", *QUICK, timeout_s=400).expect(0)
    check_each_edit_is_noticed(made)

    run_with(made, IN_PROCESS, "restart", "--config", *QUICK, *ALONE).expect(0)
    run_with(made, IN_PROCESS, "plan", "configure", "--detailed-exitcode").expect(0, "no drift")
    machine = made.machines["zk1"]
    assert {JAVA, "-Xmx96m", f"-Dzkprov.log.dir={LOGS}"} <= set(started_by(machine).split())
    assert "maxClientCnxns=77" in word(made.host(1), "conf")

    machine.shell("sed -i s/maxClientCnxns=77/maxClientCnxns=78/ /etc/zookeeper/zoo.cfg")
    in_file_only = IN_PROCESS | {"settings": {"maxClientCnxns": 78}}
    run_with(made, in_file_only, "restart", "--config", *QUICK, *ALONE).expect(4, "still has maxClientCnxns=77")


def test_on_an_adopted_layout_the_process_follows_the_variables_or_the_advice(
    make_machines: MakeMachines, tmp_path: Path
) -> None:
    old = Years(make_machines, tmp_path, DEBIAN._replace(has_names=False), 1, known=("3.8.6",))
    made = old.made
    old.zkprov(*ADOPT, *ALONE, timeout_s=600).expect(0)
    run_with(made, {}, "sync", *QUICK, *ALONE).expect(0)
    check_each_edit_is_noticed(made)

    edit = {"heap": "96m", "jvm_flags": f"{BRIEF} {FLAG}"}
    assert "UseSerialGC" not in run_with(made, edit, "restart", "--config", *QUICK, *ALONE).expect(0).said
    run_with(made, edit, "plan", "configure", "--detailed-exitcode").expect(0, "no drift")

    edit["java"] = JAVA
    refused = run_with(made, edit, "restart", "--config", *QUICK, *ALONE)
    refused.expect(4, "zkprov_java is not in force", "/etc/default/zookeeper")
    old.machines[0].shell(f"echo JAVA={JAVA} >>/etc/default/zookeeper")
    run_with(made, edit, "restart", "zk1", *QUICK, *ALONE).expect(0)
    run_with(made, edit, "plan", "configure", "--detailed-exitcode").expect(0, "no drift")
    assert JAVA in started_by(old.machines[0])
