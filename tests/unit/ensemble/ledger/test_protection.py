"""The ledger is closed to clients without rights, and no such client can forge the record of that."""

from __future__ import annotations

from typing import Any

import pytest
from kazoo.security import ACL, CREATOR_ALL_ACL, OPEN_ACL_UNSAFE, READ_ACL_UNSAFE, Id

from tests.support.guarded_tree import SUPER, Client, Ensemble
from tests.unit.ensemble.ledger.test_store import document
from zkprov.ensemble.ledger.store import LOCK, RUN, Ledger
from zkprov.model.errors import NotAllowed
from zkprov.model.security.acls import ALL, READ, WRITE, Identity, Right, SuperLogin, has_former_password

ROOT_USER = Identity("digest", "super:H1")
OPS = Identity("digest", "ops:H2")
KAFKA = Identity("sasl", "kafka")
MALLORY = Identity("digest", "mallory:H3")


def ledger(client: Client) -> Ledger:
    return Ledger(client, has_identity=bool(client.known_as))  # type: ignore[arg-type]


def ours(client: Client) -> frozenset[Identity]:
    return frozenset(client.known_as) - {SUPER}


@pytest.fixture
def ensemble() -> Ensemble:
    return Ensemble()


@pytest.fixture
def operator(ensemble: Ensemble) -> Client:
    return ensemble.client(SUPER, ROOT_USER)


def begin(client: Client) -> Ledger:
    """As a run does: the path of the lock, the ACLs, the run."""
    made = ledger(client)
    made._create_lock()
    made.restrict_acls(ours(client))
    made.read_run()
    made.claim(document())
    return made


def opened(ensemble: Ensemble, stranger: Client) -> None:
    """The ledger as older releases left it, with a run that a client without credentials wrote."""
    for path in ("/zkprov", LOCK, "/zkprov/members", "/zkprov/members/1", "/zkprov/retired"):
        stranger.create_async(path, b"", OPEN_ACL_UNSAFE).get()
    ledger(stranger).claim(document())


@pytest.mark.parametrize("who", [(SUPER, ROOT_USER), (KAFKA,)], ids=["super user", "sasl"])
def test_whatever_creates_the_ledger_first_closes_it(ensemble: Ensemble, who: tuple[Identity, ...]) -> None:
    for first in (
        lambda x: x._create_lock(),
        lambda x: x.now_ms(),
        lambda x: x.pause("so"),
        lambda x: x.claim(document()),
    ):
        fresh = Ensemble()
        first(ledger(fresh.client(*who)))
        assert "/zkprov" in fresh.nodes and not fresh.writable(fresh.client())


def test_an_open_ledger_is_closed_and_its_old_run_is_not_trusted(ensemble: Ensemble, operator: Client) -> None:
    stranger = ensemble.client()
    opened(ensemble, stranger)
    mine = ledger(operator)
    assert not mine.is_run_trusted(ours(operator))
    assert set(mine.restrict_acls(ours(operator))) >= {"/zkprov", LOCK, RUN, "/zkprov/members", "/zkprov/members/1"}
    assert not ensemble.writable(stranger)
    assert not mine.is_run_trusted(ours(operator)), "it was written while any client could"
    assert mine.restrict_acls(ours(operator)) == ()
    mine.read_run()
    mine.claim(document())
    assert mine.is_run_trusted(ours(operator))


def test_the_masked_password_loses_the_ledger_once_it_is_replaced(ensemble: Ensemble, operator: Client) -> None:
    masked = Identity("digest", "super:9B00Wg5jnKmoHrs/VbR9+HUlFqs=")
    former = ensemble.client(SUPER, masked)
    assert begin(former).is_run_trusted(ours(former)), "a run with that password can still be resumed"
    former.create_async("/zkprov/brokers", b"", ledger(former).acl).get()

    mine = ledger(operator)
    assert not mine.is_run_trusted(ours(operator))
    mine.restrict_acls(ours(operator))
    assert not ensemble.writable(ensemble.client(masked))


def test_the_first_command_of_an_ensemble_may_close_a_ledger_that_does_not_exist(
    ensemble: Ensemble, operator: Client
) -> None:
    """`zkprov pause`, for example."""
    mine = ledger(operator)
    assert mine.restrict_acls(ours(operator)) == ()
    mine.pause("maintenance")
    assert not ensemble.writable(ensemble.client())


def test_without_credentials_nothing_is_protected(ensemble: Ensemble) -> None:
    nobody = ensemble.client()
    assert begin(nobody).restrict_acls(frozenset()) == ()
    assert not ledger(nobody).is_run_trusted(frozenset())


def test_a_client_that_hides_that_it_was_there_is_not_trusted(ensemble: Ensemble, operator: Client) -> None:
    """It sets the very ACLs that zkprov sets, and writes the record of it as well."""
    stranger = ensemble.client(MALLORY)
    opened(ensemble, stranger)
    right = [*READ_ACL_UNSAFE, ACL(ALL, Id(*_pair(ROOT_USER)))]
    stranger.create_async("/zkprov/closed", b"", OPEN_ACL_UNSAFE).get()
    stranger.create_async("/zkprov/closed/since", b"", right).get()
    stranger.set_async(RUN, ensemble.nodes[RUN].data).get()
    for path in [p for p in ensemble.nodes if p.startswith("/zkprov") and p != "/zkprov/closed/since"]:
        stranger.set_acls_async(path, right).get()
    assert not ensemble.writable(ensemble.client())
    assert not ledger(operator).is_run_trusted(ours(operator))
    begin(operator)
    assert ledger(operator).is_run_trusted(ours(operator))


def test_a_ledger_that_shuts_zkprov_out_is_taken_back_by_the_super_user(ensemble: Ensemble, operator: Client) -> None:
    stranger = ensemble.client(MALLORY)
    only = [ACL(ALL, Id(*_pair(MALLORY)))]
    stranger.create_async("/zkprov", b"", only).get()
    with pytest.raises(NotAllowed, match=r"unknown who can write /zkprov") as refused:
        begin(ensemble.client(KAFKA))
    assert "super user" in refused.value.remedy
    begin(operator)
    assert not ensemble.writable(stranger) and ledger(operator).is_run_trusted(ours(operator))


def test_identities_that_may_reconfigure_keep_their_rights_to_the_ledger(ensemble: Ensemble, operator: Client) -> None:
    """And one identity, that cannot see the hashes of the others, takes nothing from them."""
    config = ensemble.nodes["/zookeeper/config"]
    config.acl += [ACL(READ | WRITE, Id(*_pair(who))) for who in (OPS, KAFKA)]
    opened(ensemble, ensemble.client())
    assert ledger(ensemble.client(KAFKA)).restrict_acls(frozenset({KAFKA})) == ()
    begin(operator)
    for who in (OPS, KAFKA):
        client = ensemble.client(who)
        assert ensemble.writable(client) >= {"/zkprov", RUN, LOCK}
        begin(client)
    assert ledger(ensemble.client(OPS)).is_run_trusted(frozenset({OPS}))


def test_what_kazoo_creates_by_itself_is_not_open_either(operator: Client) -> None:
    ledger(operator)._create_lock()
    assert (
        operator.default_acl and operator.default_acl != OPEN_ACL_UNSAFE and CREATOR_ALL_ACL[0] in operator.default_acl
    )


def _pair(who: Identity) -> tuple[Any, ...]:
    return who.scheme, who.id


NEW = Identity("digest", "super:H9")
CONFIG = "/zookeeper/config"


def with_login(client: Client, password: Identity, *, has_former: bool = False) -> Ledger:
    return Ledger(client, has_identity=True, login=SuperLogin(password, has_former))  # type: ignore[arg-type]


def used_ledger(ensemble: Ensemble, former: Client) -> None:
    """With a granted operator, an identity that may only read, and znodes that `ENTRIES` does not list."""
    ensemble.nodes[CONFIG].acl += [ACL(READ | WRITE, Id(*_pair(OPS)))]
    acl = [*begin(former).acl, ACL(READ, Id(*_pair(KAFKA)))]
    for path in ("/zkprov/approval-0123456789ab", "/zkprov/canary/a1", "/zkprov/members/1", "/zkprov/unknown"):
        former.create_async(path, b"", acl, makepath=True).get()


@pytest.mark.parametrize("was_super", [True, False], ids=["bootstrap", "adoption"])
@pytest.mark.parametrize("has_former", [True, False])
def test_any_change_with_a_new_password_takes_the_ledger_from_the_former(
    ensemble: Ensemble, was_super: bool, has_former: bool
) -> None:
    used_ledger(ensemble, ensemble.client(*[SUPER] * was_super, ROOT_USER))
    of_ops = ensemble.writable(ensemble.client(OPS))
    mine = with_login(ensemble.client(SUPER, NEW, *[ROOT_USER] * has_former), NEW, has_former=has_former)
    assert "/zkprov" in mine.find_former_passwords(NEW)

    mine.restrict_acls({NEW})
    mine.pause("creates a znode")
    mine.read_run()
    mine.claim(document())

    assert not ensemble.writable(ensemble.client(ROOT_USER)) and not mine.find_former_passwords(NEW)
    assert ensemble.writable(ensemble.client(OPS)) >= of_ops
    assert ACL(READ, Id(*_pair(KAFKA))) in ensemble.nodes["/zkprov/members/1"].acl
    assert mine.is_run_trusted({NEW})


def test_a_former_password_with_a_grant_loses_that_too(ensemble: Ensemble, operator: Client) -> None:
    ensemble.nodes[CONFIG].acl += [ACL(READ | WRITE, Id(*_pair(ROOT_USER)))]
    used_ledger(ensemble, operator)

    with_login(ensemble.client(SUPER, NEW), NEW).replace_former_passwords(NEW, {NEW})

    former = ensemble.client(ROOT_USER)
    assert not ensemble.writable(former) and not former.may(CONFIG, WRITE)
    assert ensemble.client(OPS).may(CONFIG, WRITE)


def test_an_operator_who_still_has_the_former_password_does_not_bring_it_back(ensemble: Ensemble) -> None:
    used_ledger(ensemble, ensemble.client(SUPER, NEW))
    outdated = with_login(ensemble.client(OPS, ROOT_USER), ROOT_USER)

    outdated.restrict_acls({OPS, ROOT_USER})

    assert not outdated.find_former_passwords(ROOT_USER) and not ensemble.writable(ensemble.client(ROOT_USER))


@pytest.mark.parametrize("other", ["super:x", "super:of-another-algorithm", "superb:H", "ops:H222"])
def test_other_digests_are_no_former_password(other: str) -> None:
    assert not has_former_password((Right(Identity("digest", other), ALL),), NEW)
