"""New files keep what an adoption has written, and nothing else."""

from __future__ import annotations

import pytest

from zkprov.model.inventory.adopted_settings import LISTEN_ON_ALL, WHITELIST, adopted_settings
from zkprov.model.inventory.hosts import STOPPED, InventoryHost

ADOPTED = {WHITELIST: "ruok, srvr, mntr, conf, cons, isro", LISTEN_ON_ALL: "true"}


@pytest.mark.parametrize(
    ("listed", "kept"),
    [
        ({WHITELIST: "ruok,srvr"}, [WHITELIST, LISTEN_ON_ALL]),
        ({WHITELIST: "ruok, stat"}, [LISTEN_ON_ALL]),
        ({WHITELIST: "srvr"}, [LISTEN_ON_ALL]),
        ({LISTEN_ON_ALL: "false"}, []),
    ],
)
def test_a_change_in_the_inventory_still_counts(listed: dict[str, str], kept: list[str]) -> None:
    host = InventoryHost("zk1", "zk1", settings=listed, foreign_config_manager=STOPPED)
    assert adopted_settings(host, {**ADOPTED, "tickTime": "1"}, [LISTEN_ON_ALL]) == {key: ADOPTED[key] for key in kept}


def test_a_host_that_cannot_have_been_adopted_keeps_nothing() -> None:
    assert not adopted_settings(InventoryHost("zk1", "zk1", settings={WHITELIST: "ruok"}), ADOPTED, [LISTEN_ON_ALL])
