"""The Python application of a storm: overload_client.py PREFIX SECONDS URLS...

Each line of the input is the number of a call, which reads the events with PREFIX through one of the clients. When the
call ends, at the latest after SECONDS, the program prints the number and the error, if there is one.
"""

import asyncio
import logging
import sys

from sierradb.asyncio import SierraDB


async def call(db: SierraDB, number: int, prefix: str, seconds: float) -> None:
    try:
        async with asyncio.timeout(seconds):
            async for _ in db.pages("0", prefix=prefix, until_end=True):
                pass
    except Exception as error:
        print(number, repr(error), flush=True)
    else:
        print(number, flush=True)


async def main(prefix: str, seconds: float, urls: list[str]) -> None:
    clients = [SierraDB(url, patience=seconds) for url in urls]
    lines = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    async with asyncio.TaskGroup() as calls:
        async for line in lines:
            number = int(line)
            calls.create_task(call(clients[number % len(clients)], number, prefix, seconds))


logging.disable(logging.WARNING)
asyncio.run(main(sys.argv[1], float(sys.argv[2]), sys.argv[3:]))
