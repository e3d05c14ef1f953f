"""The order in which the waiting calls of an asyncio client get a connection."""

import asyncio

import pytest

from sierradb._places import Places


@pytest.mark.parametrize(("others", "order"), [(0, [1, 2, 3, 4, 5]), (20, [5, 4, 1, 3, 2])])
def test_newest_first_while_most_callers_give_up(others, order):
    async def main():
        places = Places(1)
        arrived = asyncio.Queue()
        served = []

        async def call(number):
            arrived.put_nowait(number)
            async with places:
                served.append(number)

        async with places:
            calls = [asyncio.create_task(call(number)) for number in range(6 + others)]
            for _ in calls:
                await arrived.get()
            for other in calls[6:]:
                other.cancel()
        calls[0].cancel()  # it has just been given the place, and has to pass that on
        await asyncio.wait(calls)
        assert not places.locked()
        return served

    assert asyncio.run(main()) == order
