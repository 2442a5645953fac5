"""The size of the data, and the times that follow from it."""

from __future__ import annotations

from tests.support.surveys import FakeSurvey, disk_of, healthy
from zkprov.checks.changes.data_size import DataSize, data_size, load_s, send_s, sync_s, write_s
from zkprov.model.host.disk_facts import History


def test_srvr_alone_gives_the_znodes() -> None:
    survey = healthy(3).holding(200_000).telling("srvr").survey
    assert data_size(survey) == DataSize(200_000)


def test_mntr_gives_bytes_and_the_time_of_a_snapshot() -> None:
    mntr = {"zk_approximate_data_size": "4.39E8", "zk_avg_snapshottime": "2500.5"}
    survey = healthy(3).holding(1000, **mntr).survey
    assert data_size(survey) == DataSize(1000, 439_000_000, 2.5)


def test_size_is_unknown_if_no_server_serves() -> None:
    assert data_size(healthy(3).down(1, 2, 3).survey) is None


def test_times_grow_with_znodes_and_with_bytes() -> None:
    small = DataSize(1000, 10**6)
    many = DataSize(10**6, 10**6)
    large = DataSize(1000, 10**9)
    for seconds in (write_s, send_s, load_s, sync_s):
        assert seconds(small) < 0.1 < min(seconds(many), seconds(large))


def test_a_slow_disk_counts_as_measured() -> None:
    assert write_s(DataSize(1000, 10**6, written_in_s=9.0)) == 9.0


def with_snapshot(made: FakeSurvey, size: int) -> FakeSurvey:
    return made.having(1, disk=disk_of(1, made.live, history=History(snapshot_bytes=size)))


def test_a_snapshot_on_disk_gives_the_bytes_without_mntr() -> None:
    assert data_size(with_snapshot(healthy(3).holding(1000), 576_000).survey) == DataSize(1000, 500_000)
    assert data_size(with_snapshot(healthy(3).holding(1000), 500).survey) == DataSize(1000)


def test_a_fast_snapshot_counts_only_if_it_had_the_present_size() -> None:
    made = healthy(3).holding(5000, zk_approximate_data_size="500000000", zk_max_snapshottime="300")
    recent, old = (data_size(with_snapshot(made, size).survey) for size in (490_000_000, 1_000_000))
    assert recent is not None and old is not None
    assert write_s(recent) == 0.6 and write_s(old) > 2


def test_a_slow_observer_does_not_count_for_a_new_leader() -> None:
    made = healthy(3, observers=(4,)).having(4, mntr={"zk_avg_snapshottime": "9000"})
    size = data_size(made.survey)
    assert size is not None and size.written_in_s is None
