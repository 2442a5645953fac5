"""`plan configure` on real servers shows real differences, ignores what servers rewrite themselves, and prints no
secret.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.real.driver import Zkprov, edited_inventory, mode
from zkprov.lab.lab import Lab
from zkprov.lab.outage import kill
from zkprov.reports.plan.configure import DriftDocument
from zkprov.stored.advice import read_with_advice

pytestmark = [pytest.mark.real, pytest.mark.xdist_group("drift")]
CANARY = "c4nary-of-a-key-store"


@pytest.fixture(scope="module")
def grown(software: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Zkprov]:
    """Three founders, which a lab writes, and a fourth made from the templates; every zoo.cfg was rewritten by its server."""
    home = tmp_path_factory.mktemp("drift")
    lab = Lab.create("kafka", 3, home=home, tick_ms=1000)
    try:
        lab.up()
        zkprov = Zkprov(lab, home / "runs")
        zkprov.add("zk4", "--role", "observer").expect(0)
        yield zkprov
    finally:
        lab.down()


def differences(drift: Any) -> dict[str, list[tuple[str, str]]]:
    return {
        h["host"]: [(f["file"], s["key"]) for f in h["files"] for s in f["settings"]]
        for h in drift["hosts"]
        if h["files"]
    }


def zoo_cfg(zkprov: Zkprov, server_id: int) -> Path:
    return Path(zkprov.lab.host(server_id).config_dir) / "zoo.cfg"


def test_a_fresh_ensemble_has_no_drift(grown: Zkprov) -> None:
    done = grown("plan", "configure", "--detailed-exitcode").expect(0, "no drift", "empty hosts, not members: zk5")
    assert "next" not in done.out and "unhealthy" not in done.out
    document = grown("plan", "configure", "--output", "json").expect(0)
    assert read_with_advice(document.out, DriftDocument).drift.ensemble == "kafka"
    assert differences(document.json["drift"]) == {}
    grown("plan", "configure", "--only", "zk1,zk4", "--only", "zk1").expect(0, "zk4")


def test_one_variable_is_one_difference_and_the_leader_comes_last(grown: Zkprov, tmp_path: Path) -> None:
    lab = grown.lab
    settings = dict(lab.host(1).settings) | {"maxClientCnxns": "77"}
    other = grown.with_inventory(
        edited_inventory(lab, tmp_path / "i.yml", "zk2", everywhere={"zkprov_settings": settings}, zkprov_id=200)
    )
    drift = other("plan", "configure", "--output", "json", "--detailed-exitcode").expect(10).json["drift"]
    assert differences(drift) == {f"zk{i}": [("zoo.cfg", "maxClientCnxns")] for i in (1, 2, 3, 4)}
    leader = next(h.name for h in lab.founders if mode(h) == "leader")
    members = [h["host"] for h in drift["hosts"] if h["order"]]
    assert (members[0], members[-1], len(members)) == ("zk4", leader, 4)
    assert [h["order"] for h in drift["hosts"]][:4] == [1, 2, 3, 4]
    assert any("which counts (R10)" in n for h in drift["hosts"] for n in h["notes"])
    # a plan is shown, and is no failure
    shown = other("plan", "configure", "--diff").expect(
        0, "maxClientCnxns 0 → 77", "the leader last", "+maxClientCnxns=77"
    )
    assert not re.search(r"\bserver\.\d", shown.out) and "dynamicConfigFile" not in shown.out


def test_other_jvm_flags_and_another_release_are_drift(grown: Zkprov, tmp_path: Path) -> None:
    """A founder of a lab has no jvm_flags: what its process was started with is compared."""
    flags = [f.replace("-Xmx80m", "-Xmx96m") for f in grown.lab.host(1).jvm_flags]
    path = edited_inventory(grown.lab, tmp_path / "i.yml", "zk1", zkprov_jvm_flags=flags, zkprov_release="3.9.4")
    drift = grown.with_inventory(path)("plan", "configure", "--output", "json").expect(0).json["drift"]
    assert differences(drift) == {"zk1": [("jvm_flags", "-Xmx"), ("release", "running")]}
    path = edited_inventory(grown.lab, tmp_path / "i.yml", "zk1", zkprov_release="3.9.4")
    refused = grown.with_inventory(path)("restart", "--config", "--yes").expect(4, "running 3.9.7 → 3.9.4")
    assert "zkprov downgrade --to 3.9.4" in refused.said and "nothing to do" not in refused.said


def test_manual_edits_are_shown_without_secrets(grown: Zkprov, tmp_path: Path) -> None:
    path = zoo_cfg(grown, 1)
    before = path.read_text()
    digest = next(line for line in before.splitlines() if line.startswith("DigestAuth"))
    changed = before.replace(digest, f"DigestAuthenticationProvider.superDigest=super:{CANARY}")
    changed += f"globalOutstandingLimit=99\nssl.keyStore.password={CANARY}\n# ssl.trustStore.password={CANARY}\n"
    path.write_text(changed)
    try:
        text = grown("plan", "configure", "--diff").expect(
            0, "globalOutstandingLimit=99 set manually", "(hidden, another)"
        )
        document = grown("plan", "configure", "--output", "json").expect(0)
        rendered = grown("render", "zk1", "--diff").expect(0, "(hidden)")
    finally:
        path.write_text(before)
    for done in (text, document, rendered):
        assert CANARY not in done.out + done.err and digest.partition("=")[2] not in done.out + done.err
    left = [p for p in grown.folder.rglob("*") if p.is_file() and CANARY.encode() in p.read_bytes()]
    assert not left
    keys = [key for _, key in differences(document.json["drift"])["zk1"]]
    assert sorted(keys) == [
        "DigestAuthenticationProvider.superDigest",
        "globalOutstandingLimit",
        "ssl.keyStore.password",
    ]
    # what was printed is no plan
    file = tmp_path / "drift.json"
    file.write_text(document.out)
    grown("apply", str(file), "--yes").expect(2, "cannot be applied", "zkprov restart --config")


def test_a_template_that_breaks_a_rule_is_refused(grown: Zkprov, tmp_path: Path) -> None:
    (tmp_path / "zoo.cfg.j2").write_text(
        '{% extends "zkprov/zoo.cfg.j2" %}{% block rules %}standaloneEnabled=true\n{% endblock %}'
    )
    grown("plan", "configure", "--templates", str(tmp_path)).expect(3, "REFUSED R1", "no drift seen")
    grown("plan", "configure", "--only", "zk77").expect(2, "no host 'zk77'")


def test_an_unreadable_file_is_reported(grown: Zkprov) -> None:
    path = Path(grown.lab.host(4).config_dir) / "logback.xml"
    kept = path.rename(path.with_suffix(".kept"))
    path.mkdir()
    try:
        grown("plan", "configure").expect(4, "not read: logback.xml: not a file", "no drift seen")
        grown("render", "zk4", "--diff").expect(4, "logback.xml", "not a file")
    finally:
        path.rmdir()
        kept.rename(path)


def test_drift_is_shown_for_an_unhealthy_ensemble_too(grown: Zkprov) -> None:
    victim = next(h for h in grown.lab.founders if mode(h) == "follower")
    assert victim.id is not None
    kill(grown.lab, victim.id)
    try:
        done = grown("plan", "configure").expect(0, "the ensemble is not healthy: DEGRADED", "does not answer")
        assert json.loads(grown("plan", "configure", "--output", "json").out)["drift"]["condition"] == "degraded"
        assert victim.name in done.out
    finally:
        grown.lab.up()
