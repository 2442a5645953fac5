"""How often the sessions in doubt are disconnected."""

import pytest

from zkprov.checks.dependents.try_budget import TryBudget
from zkprov.model.survey.client_look import Connected

STAYS = "new"


def closings(leaving: int, *clients: str) -> list[int]:
    """Tries until the budget forbids it. A client is its host, and the servers that it visits; it remains on the last one."""
    budget = TryBudget(leaving, staying=3)
    hosts = [client.split()[0] for client in clients]
    ways = [client.split()[1:] for client in clients]
    counts = [0] * len(clients)

    def in_doubt() -> dict[int, Connected]:
        return {number: Connected(way[0], hosts[number], 10) for number, way in enumerate(ways) if way[0] != STAYS}

    while server := budget.next_server(before := in_doubt()):
        for number, way in enumerate(ways):
            if way[0] == server:
                counts[number] += 1
                ways[number] = way[1:] or way
        budget.note_try(server, before, in_doubt(), connected=set(range(len(clients))))
    return counts


@pytest.mark.parametrize(
    ("leaving", "clients", "expected"),
    [
        pytest.param(1, ["a 1 new"], [1], id="a list"),
        pytest.param(1, ["a 1 1 new"], [2], id="a list that was shuffled"),
        pytest.param(1, ["a 1"], [2], id="no other server"),
        pytest.param(1, ["a 1", "a 1 new"], [2, 1], id="beside a list on its host"),
        pytest.param(1, ["a 1", "b 1 1 new"], [2, 2], id="beside the balancer of others"),
        pytest.param(1, ["a 1 1 1 1 new", "a 1 1 new"], [4, 2], id="behind a random balancer"),
        pytest.param(1, ["a 1", "a 1 1 new"], [7, 2], id="one keeps coming back there"),
        pytest.param(1, ["a 1"] * 5 + ["a 1 1 new"], [3] * 5 + [2], id="many keep coming back there"),
        pytest.param(3, ["a 1 2 3 new", "b 3 2 1 new"], [3, 3], id="lists with all leavers first"),
        pytest.param(3, ["a 1 2 3 1 2 3"], [4], id="only leavers"),
        pytest.param(3, ["a 1", "b 2 1 new"], [4, 1], id="a spent session spares its server"),
    ],
)
def test_disconnects(leaving, clients, expected):
    assert closings(leaving, *clients) == expected


def test_a_new_session_of_the_same_client_gets_no_new_budget():
    budget = TryBudget(leaving=1, staying=3)
    first, second, third = ({session: Connected("1", "a", 10)} for session in range(3))
    budget.note_try("1", first, second, second.keys())
    budget.note_try("1", second, third, third.keys())
    assert budget.next_server(third) is None
