"""The service of clients/cases/connections.json with asyncio. Its client has served in another event loop before."""

import asyncio
import sys
import traceback

from sierradb import Job, New, Unknown, WrongVersion
from sierradb.asyncio import SierraDB

db, stream, finish = SierraDB(sys.argv[1]), sys.argv[2], asyncio.Event()


async def follow() -> None:
    async for e in db.follow(stream=stream):
        print("event", e.name)


async def handle(job: Job) -> None:
    print("begun", job.name)
    if job.name == "Slow":
        await finish.wait()
    await db.once(job).commit([New(f"done-{stream}", job.name)])
    print("done", job.name)


async def work() -> None:
    await db.work(stream, handle)
    print("stopped")


async def transfer(command: str, size: str) -> None:
    """Uses a client that gives a node one second."""
    hasty = SierraDB(sys.argv[1], patience=1)
    try:
        if command == "upload":
            await hasty.append(f"up-{stream}", "Large", "x" * int(size))
            print("uploaded")
        else:
            print("downloaded", len([e async for e in hasty.read(f"down-{stream}")]))
    except Exception:
        traceback.print_exc()
        print("failed")
    finally:
        await hasty.close()


async def obey(command: str, name: str = "") -> None:
    try:
        if command == "abandon":
            await asyncio.wait_for(db.append("other", name), 0.2)
        elif command in ("upload", "download"):
            await transfer(command, name)
        elif command == "finish":
            finish.set()
        elif command == "stop":
            await db.close()
            print("stopping")
        else:
            await db.append(stream, name, expected="empty" if command == "create" else "any")
            print("stored", name)
    except TimeoutError:
        print("abandoned")
    except WrongVersion:
        print("refused", name)
    except Unknown:
        print("unknown", name)


async def main() -> None:
    async with asyncio.TaskGroup() as loops:
        loops.create_task(follow())
        loops.create_task(work())
        while line := await asyncio.to_thread(sys.stdin.readline):
            await obey(*line.split())


asyncio.run(db.wait_for_cluster(60))
asyncio.run(main())
