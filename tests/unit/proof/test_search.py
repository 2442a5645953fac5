"""Both searches for two leaders against the brute force, on examples that are the same in each run."""

from __future__ import annotations

from random import Random

import pytest

from tests.unit import brute_force as oracle
from tests.unit.proof.test_prove import both_lists, check_witness, members, outage, proof_servers
from zkprov.proof import exhaustive
from zkprov.proof.partition import Budget
from zkprov.proof.possible_configs import How, ObservedConfig, ServerUnderProof
from zkprov.proof.prove import Proof, Verdict, prove
from zkprov.proof.search import ElectionChoice
from zkprov.proof.witness import ProofCase, Side, Standing

EXAMPLES = 30


def random_list(rng: Random, ids: int) -> oracle.List:
    voters = sorted(rng.sample(range(1, ids + 1), rng.randint(2, ids)))
    version = rng.randint(0, 3)
    if rng.random() < 0.8:
        return oracle.List(version, frozenset(voters))
    count = min(len(voters), rng.randint(1, 3))
    groups = tuple(tuple(voters[number::count]) for number in range(count))
    weights = tuple((voter, rng.randint(0, 3)) for voter in voters if rng.random() < 0.4)
    return oracle.List(version, frozenset(voters), groups, weights)


def random_servers(rng: Random, ids: int) -> list[oracle.Physical]:
    """Sometimes two servers have one id."""
    lists = [random_list(rng, ids) for _ in range(rng.randint(2, 5))]
    has_oracles = rng.random() < 0.1

    def rarely() -> bool:
        return rng.random() < 0.1

    def server(server_id: int) -> oracle.Physical:
        own = [one for one in lists if server_id in one.voters or rarely()] or lists
        acts = [oracle.Acts(rng.choice(own), rng.choice([None, *lists])) for _ in range(rng.randint(1, 2))]
        return oracle.Physical(
            server_id,
            tuple(acts),
            empty_without_vote=rarely(),
            takes_over=rarely(),
            seen=has_oracles or not rarely(),
            confirmed=rng.randint(0, 2),
            destroyed=rarely(),
            oracle=has_oracles and rng.random() < 0.5,
        )

    twins = [rng.randint(1, ids)] if rng.random() < 0.3 else []
    return [server(server_id) for server_id in (*twins, *range(1, ids + 1))]


@pytest.mark.parametrize("seed", range(4))
def test_few_servers_agree_with_the_brute_force(seed: int) -> None:
    rng = Random(seed)
    for _ in range(EXAMPLES):
        servers = random_servers(rng, 5)
        proof = prove(proof_servers(servers))
        assert proof.verdict == oracle.verdict(servers)
        assert bool(proof.fetch) == bool(proof.reason) == (proof.verdict is Verdict.UNKNOWN)
        if proof.witness:
            check_witness(proof.witness, servers)
        case = ProofCase(proof_servers(servers))
        assert (exhaustive.two_sets(case.actors(True), case.lists, Budget(10**6)) is None) == proof.safe


@pytest.mark.parametrize(("seed", "most_steps"), list(enumerate([1539, 1271, 1439, 806, 610, 1201])))
def test_the_search_for_many_servers_is_exact_and_takes_few_steps(seed: int, most_steps: int, monkeypatch) -> None:
    """A proof that needs too many steps is unknown, and then stops a change."""
    monkeypatch.setattr(exhaustive, "FEW", 0)
    rng, steps = Random(seed), 0
    for _ in range(EXAMPLES):
        servers = random_servers(rng, 7)
        proof, case = prove(proof_servers(servers)), ProofCase(proof_servers(servers))
        assert proof.safe == (exhaustive.two_sets(case.actors(True), case.lists, Budget(10**6)) is None)
        if proof.witness:
            check_witness(proof.witness, servers)
        steps += proof.steps
    assert steps <= most_steps


def test_a_proof_counts_its_servers_configurations_and_steps() -> None:
    proof = prove([*both_lists(frozenset({1, 2}), frozenset({1, 2, 3})), ServerUnderProof("zk4", 4, gone=True)])
    assert proof == Proof(Verdict.SAFE, None, "", (), servers=3, lists=2, steps=proof.steps, smallest=True)
    assert proof.steps > 0


def test_without_any_configuration_the_proof_names_what_to_read() -> None:
    proof = prove([ServerUnderProof("zk1", 1, seen=False, fetch="zk1/zoo.cfg"), ServerUnderProof("zk2", 2)])
    assert (proof.verdict, proof.fetch, proof.servers) == (Verdict.UNKNOWN, ("zk1/zoo.cfg",), 2)


def test_a_side_names_each_server_with_the_source_of_its_configuration() -> None:
    seen = ObservedConfig.of(members({1}, version=0x1A), "zk1/dynamic", members({1}, {2}, version=0x1B))
    other = ServerUnderProof("zk2", 2, (ObservedConfig(members({2}), "zk2/zoo.cfg"),))
    witness = prove([other, ServerUnderProof("zk1", 1, (seen,))]).witness
    standing = Standing("zk1", 1, "{1}", "1a", "zk1/dynamic", How.OWN, "{1} +2o", "1b", "zk1/dynamic.next")
    assert witness.first == Side(1, "zk1", "{1} and {1} +2o", (standing,))


def test_a_side_names_an_oracle_only_if_it_decides() -> None:
    def sides(voters: set[int], other: set[int]) -> list[str]:
        lists = [ObservedConfig(members(ids), "zoo.cfg") for ids in (voters, other)]
        servers = [ServerUnderProof(f"zk{i}", i, (seen,), oracle=True) for i, seen in enumerate(lists, 1)]
        return [side.under for side in prove(servers).witness.sides]

    assert sides({1, 2}, {2}) == ["{1,2} by its oracle", "{2}"]


def test_a_counterexample_does_without_unread_servers_if_it_can() -> None:
    proof = prove([*outage(), ServerUnderProof("zk8", 7, seen=False)])
    assert (proof.verdict, proof.witness.assumed, proof.fetch) == (Verdict.UNSAFE, (), ())


@pytest.mark.parametrize(
    ("other", "is_beaten"),
    [
        (ElectionChoice(needs=0b01, knows=0b01, leads=0b01), True),
        (ElectionChoice(needs=0b11, knows=0b00, leads=0b00), True),
        (ElectionChoice(needs=0b10, knows=0b01, leads=0b01), False),
        (ElectionChoice(needs=0b01, knows=0b11, leads=0b01), False),
        (ElectionChoice(needs=0b01, knows=0b01, leads=0b11), False),
    ],
)
def test_a_choice_beats_one_that_needs_more_and_allows_less(other: ElectionChoice, is_beaten: bool) -> None:
    assert ElectionChoice(needs=0b01, knows=0b01, leads=0b01).beats(other) is is_beaten
