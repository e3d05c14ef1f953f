"""Takes the steps of TestLogin_Packages, one a line, and answers each with a line. The argument chooses asyncio."""

import asyncio
import inspect
import json
import sys

import sierradb
import sierradb.asyncio

Client = sierradb.asyncio.SierraDB if sys.argv[1:] == ["asyncio"] else sierradb.SierraDB
clients, loops = {}, {}


async def value(v):
    return await v if inspect.isawaitable(v) else v


async def count(items):
    return len([i async for i in items] if inspect.isasyncgen(items) else list(items))


async def take(do, name="", url="", user=None, password=None, ca=None, stream=None, after=None):
    if do == "open":
        clients[name] = Client(url, user=user, password=password, tls_ca=ca, name=name, patience=3600)
        return f"ok {clients[name]!r}"
    db = clients[name]
    if do == "append":
        return await value(db.append(stream, "Made"))
    if do == "read":
        return await count(db.read(stream))
    if do == "streams":
        return await count(db.streams(stream))
    if do == "until_end":
        return await count(db.follow(after, stream=stream, until_end=True))
    if (name, stream) not in loops:
        loops[name, stream] = db.follow(after, stream=stream)
    loop = loops[name, stream]
    return (await anext(loop) if inspect.isasyncgen(loop) else next(loop)).version


async def main():
    while line := await asyncio.to_thread(sys.stdin.readline):
        try:
            print(await take(**json.loads(line)), flush=True)
        except (sierradb.SierraError, sierradb.CertificateRefused) as e:
            print(e.code, e, repr(e), flush=True)


asyncio.run(main())
