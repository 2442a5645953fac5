"""Short calls that go one after the other in one thread, and one of them that hangs."""

from __future__ import annotations

import asyncio
import threading

import pytest

from zkprov.connect.threads import CallQueue


def test_calls_run_in_order_in_one_thread() -> None:
    order = list[int]()
    threads = set[int]()

    def call(number: int) -> int:
        order.append(number)
        threads.add(threading.get_ident())
        return number * 2

    async def all_of_them() -> list[int]:
        turn = CallQueue()
        return await asyncio.gather(*(turn.read(lambda n=n: call(n)) for n in range(5)))  # type: ignore[misc]

    assert asyncio.run(all_of_them()) == [0, 2, 4, 6, 8]
    assert order == [0, 1, 2, 3, 4] and len(threads) == 1 and threading.get_ident() not in threads


def test_an_exception_reaches_only_the_caller_of_its_call() -> None:
    def broken() -> None:
        raise PermissionError("no")

    async def both() -> list[object]:
        turn = CallQueue()
        return await asyncio.gather(turn.read(broken), turn.read(lambda: 7), return_exceptions=True)

    failed, right = asyncio.run(both())
    assert isinstance(failed, PermissionError) and right == 7


def test_a_call_that_hangs_delays_the_others_by_one_turn_at_most() -> None:
    free = threading.Event()

    async def look() -> int:
        turn = CallQueue()
        hangs = asyncio.create_task(turn.read(free.wait))
        try:
            return await asyncio.wait_for(turn.read(lambda: 1), 10)
        finally:
            assert not hangs.done()
            free.set()
            await hangs

    assert asyncio.run(look()) == 1


def test_a_call_that_is_queued_later_runs_too() -> None:
    async def two() -> tuple[int, int]:
        turn = CallQueue()
        return await turn.read(lambda: 1), await turn.read(lambda: 2)

    assert asyncio.run(two()) == (1, 2)


def test_a_cancelled_call_does_no_harm() -> None:
    free = threading.Event()

    async def given_up() -> int:
        turn = CallQueue()
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(turn.read(free.wait), 0.01)
        free.set()
        return await turn.read(lambda: 3)

    assert asyncio.run(given_up()) == 3
