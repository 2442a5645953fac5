"""Both searches for two leaders against the brute force, on examples that are the same in each run."""

from __future__ import annotations

from random import Random

import pytest

from tests.support import brute_force as oracle
from tests.unit.proof.test_prove import both_lists, check_witness, members, outage, proof_servers, prove_uncached
from zkprov.proof import exhaustive, search
from zkprov.proof.partition import Budget, GaveUp, OutOfBudget, share_out
from zkprov.proof.possible_configs import How, ObservedConfig, Option, ServerUnderProof, all_configs, options_of
from zkprov.proof.prove import ProofResult, Verdict, prove
from zkprov.proof.voters import ElectionChoice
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
    rng = Random(seed)
    steps = 0
    for _ in range(EXAMPLES):
        servers = random_servers(rng, 7)
        proof = prove_uncached(proof_servers(servers))
        case = ProofCase(proof_servers(servers))
        assert proof.safe == (exhaustive.two_sets(case.actors(True), case.lists, Budget(10**6)) is None)
        if proof.witness:
            check_witness(proof.witness, servers)
        steps += proof.steps
    assert steps <= most_steps


@pytest.mark.parametrize("few", [0, exhaustive.FEW])
def test_a_division_that_was_given_up_never_counts_as_impossible(few: int, monkeypatch) -> None:
    def needs_many_steps(first, second, shares, budget, patience):
        if patience < 10**6:
            raise GaveUp
        return share_out(first, second, shares, budget, patience)

    rng = Random(10)
    examples = [proof_servers(random_servers(rng, 6)) for _ in range(EXAMPLES)]
    verdicts = [prove(servers).verdict for servers in examples]
    monkeypatch.setattr(search, "share_out", needs_many_steps)
    monkeypatch.setattr(exhaustive, "FEW", few)
    assert [prove_uncached(servers).verdict for servers in examples] == verdicts


@pytest.mark.parametrize("seen", [True, False])
def test_a_counterexample_has_only_the_servers_that_it_needs(seen: bool) -> None:
    """Each of them uses another version, so none is added for the reader. The highest ids are left out first."""
    lists = [ObservedConfig(members({1, 2, 3, 4, 5}, version=i), f"zk{i}/zoo.cfg") for i in range(1, 6)]
    servers = [ServerUnderProof(f"zk{i}", i, (own,)) for i, own in enumerate(lists, 1)]
    alone = (ObservedConfig(members({6}), "zk6/zoo.cfg"),)
    case = ProofCase([*servers, ServerUnderProof("zk6", 6, alone, seen=seen)])
    witness = case.witness((0b11111, 0b100000), not seen, Budget(100))
    assert [sorted(side.ids) for side in witness.sides] == [[1, 2, 3], [6]]


def test_a_counterexample_needs_only_some_of_the_unread_servers() -> None:
    five = ObservedConfig(members({1, 2, 3, 4, 5}), "zk1/zoo.cfg")
    unread = [ServerUnderProof(f"zk{i}", i, seen=False) for i in (2, 3, 4, 5)]
    alone = ServerUnderProof("zk6", 6, (ObservedConfig(members({6}), "zk6/zoo.cfg"),))
    witness = ProofCase([ServerUnderProof("zk1", 1, (five,)), *unread, alone]).witness((31, 32), True, Budget(100))
    assert witness.assumed == ("zk2", "zk3")


@pytest.mark.parametrize(
    ("how", "source", "text"),
    [
        (How.OWN, "zk1/zoo.cfg", "zk1/zoo.cfg"),
        (How.OWN, "memory", "zk1: memory"),
        (How.ADOPTED, "zk2/zoo.cfg", "zk1 can adopt zk2/zoo.cfg"),
        (How.ASSUMED, "zk2/zoo.cfg", "zk1 (not read) may have zk2/zoo.cfg"),
    ],
)
def test_a_source_names_its_server_once(how: How, source: str, text: str) -> None:
    assert Standing("zk1", 1, "{1}", "0", source, how).source_text() == text


def test_a_next_may_be_pending_lost_or_committed_and_keeps_its_source() -> None:
    old = members({1}, version=1)
    new = members({1, 2}, version=2)
    pending = ObservedConfig.of(old, "dynamic", new)
    expected = [pending, ObservedConfig(old, "dynamic"), ObservedConfig(new, "dynamic.next")]
    assert all_configs([ServerUnderProof("zk1", 1, (pending,))]) == expected


def test_a_proof_counts_its_servers_configurations_and_steps() -> None:
    proof = prove([*both_lists(frozenset({1, 2}), frozenset({1, 2, 3})), ServerUnderProof("zk4", 4, gone=True)])
    assert proof == ProofResult(Verdict.SAFE, None, "", (), servers=3, lists=2, steps=proof.steps, smallest=True)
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


def test_without_assumptions_only_the_servers_that_were_read_have_a_choice() -> None:
    read = ServerUnderProof("zk1", 1, (ObservedConfig(members({1, 2}), "zk1/zoo.cfg"),))
    case = ProofCase([read, ServerUnderProof("zk2", 2, seen=False)])
    assert [len(voter.choices) for voter in case.actors(assume=True)] == [1, 1]
    assert [len(voter.choices) for voter in case.actors(assume=False)] == [1, 0]


def test_in_a_counterexample_each_follower_knows_its_leader() -> None:
    """zk1 does not accept zk2 as a voter, so zk2 cannot lead it. There is no budget to make the sides smaller."""
    voters = {1: {1}, 2: {1, 2}, 3: {3}}
    servers = [ServerUnderProof(f"zk{i}", i, (ObservedConfig(members(ids), "zoo.cfg"),)) for i, ids in voters.items()]
    assert ProofCase(servers).witness((0b011, 0b100), False, Budget(0)).first.leader == 1


def uses(server_id: int, voters: set[int], following: set[int] | None = None, **more) -> ServerUnderProof:
    """A server with one configuration. `following`: the voters of its `.next`."""
    config = ObservedConfig.of(members(voters, version=1), "dynamic", following and members(following, version=2))
    return ServerUnderProof(f"zk{server_id}", server_id, (config,), **more)


def test_a_server_that_may_start_with_anything_makes_a_safe_state_unknown() -> None:
    two = [uses(1, {1, 2, 3}), uses(2, {1, 2, 3})]
    proof = prove([*two, uses(3, {1, 2, 3}, why_unknown="a script writes its zoo.cfg")])
    assert (proof.verdict, proof.reason) == (Verdict.UNKNOWN, "zk3: a script writes its zoo.cfg")
    assert prove([*two, uses(3, {1, 2, 3}, why_unknown="a script", gone=True)]).safe
    assert prove([*two, uses(3, {3}, why_unknown="a script")]).verdict is Verdict.UNSAFE


@pytest.mark.parametrize(
    ("servers", "has_quorum"),
    [
        ([uses(1, {1})], True),
        ([uses(1, {1, 2, 3}), uses(2, {1, 2, 3})], True),
        ([uses(1, {1, 2, 3, 4}), uses(2, {1, 2, 3, 4})], False),
        ([uses(1, {1, 2, 3}), ServerUnderProof("zk2", 2, seen=False)], False),
        ([uses(number, {1, 2, 3}, {2, 3, 4}) for number in (1, 2, 4)], True),
        ([uses(number, {1, 2, 3}, {2, 3, 4}) for number in (1, 2)], False),
    ],
    ids=["alone", "two of three", "two of four", "unread", "with both of a change", "with only the old one"],
)
def test_servers_have_a_quorum_if_all_of_them_together_can_elect(
    servers: list[ServerUnderProof], has_quorum: bool
) -> None:
    assert ProofCase(servers).has_quorum() is has_quorum


def test_a_server_that_adopts_a_configuration_keeps_its_newer_next_and_the_source_of_that() -> None:
    following = members({1, 2, 3}, version=3)
    own = ObservedConfig.of(members({1}, version=1), "zk1/dynamic", following, "zk1/pending")
    sent = ObservedConfig(members({1, 2}, version=2), "zk2/dynamic")
    servers = [ServerUnderProof("zk1", 1, (own,), reconfig_enabled=True), ServerUnderProof("zk2", 2, (sent,))]
    adopted = ObservedConfig(sent.members, "zk2/dynamic", following, "zk1/pending")
    assert options_of(servers)[0] == (Option(own, How.OWN), Option(adopted, How.ADOPTED))


def test_a_counterexample_leaves_out_assumed_servers_before_any_other() -> None:
    """Each uses another version, so none is added for the reader."""
    lists = {i: (ObservedConfig(members({1, 2, 3}, version=i), f"zk{i}/zoo.cfg"),) for i in (2, 3)}
    three = [ServerUnderProof(f"zk{i}", i, lists.get(i, ()), seen=i in lists) for i in (1, 2, 3)]
    witness = ProofCase([*three, uses(4, {4})]).witness((0b0111, 0b1000), True, Budget(100))
    assert sorted(witness.first.ids) == [2, 3]


def test_testing_each_set_of_servers_ends_with_the_budget() -> None:
    case = ProofCase([uses(number, {1, 2, 3}) for number in (1, 2, 3)])
    with pytest.raises(OutOfBudget):
        exhaustive.two_sets(case.actors(True), case.lists, Budget(6))
    assert exhaustive.two_sets(case.actors(True), case.lists, Budget(7)) is None
