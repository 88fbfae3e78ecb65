"""Makes the calls that standard input names. chaos/program.ts describes the lines."""

import asyncio
import os
import sys

from tikv_client.asynchronous import RawClient, TransactionClient

# The transaction of the latest `begin`.
begun = []


def found(pairs):
    return " ".join(["ok", *(f"{key.decode()}={(value or b'').decode()}" for key, value in pairs)])


async def read(source, verb, args):
    if verb == b"get":
        return found([(args[0], await source.get(args[0]))])
    if verb == b"batch-get":
        return found(await source.batch_get(args))
    return found(await source.scan(args[0], args[1] if args[1:] else None, 1000))


async def raw(client, verb, *args):
    if verb == b"put":
        await client.put(args[1], args[0])
    elif verb == b"delete":
        await client.delete(args[0])
    elif verb == b"batch-put":
        await client.batch_put({key: args[0] for key in args[1:]})
    else:
        return await read(client, verb, list(args))
    return "ok"


async def step(txn, verb, *args):
    if verb == b"get":
        return await read(txn, verb, args)
    if verb == b"put":
        await txn.put(args[1], args[0])
    else:
        await (txn.rollback() if verb == b"rollback" else txn.commit())
    return "ok"


async def transactional(client, verb, *args):
    if verb == b"begin":
        begun[:] = [await client.begin(b"pessimistic" in args[0])]
        return "ok"
    if verb == b"then":
        return await step(begun[0], *args)
    if verb != b"append":
        return await read(client.snapshot(await client.current_timestamp(), False), verb, list(args))
    how, suffix, *keys = args
    pessimistic = b"pessimistic" in how
    txn = await client.begin(pessimistic)
    try:
        for key in keys:
            read_value = txn.get_for_update if pessimistic else txn.get
            value = None if how == b"blind" else await read_value(key)
            await txn.put(key, (value or b"") + suffix)
    except Exception as error:
        try:
            await txn.rollback()
        except Exception:
            pass
        return f"failed {error!r}"
    await txn.commit()
    return "ok"


async def answer(number, call):
    try:
        text = await call
    except Exception as error:
        text = f"unknown {error!r}"
    print(number.decode(), text, flush=True)


async def serve(subcommand, pd):
    kind, call = (RawClient, raw) if subcommand == "raw-calls" else (TransactionClient, transactional)
    client = await kind.connect(pd.split(","))
    print("0 ok", flush=True)
    # The event loop keeps only weak references to its tasks.
    tasks = set()
    while line := await asyncio.to_thread(sys.stdin.buffer.readline):
        number, *words = line.split()
        task = asyncio.create_task(answer(number, call(client, *words)))
        tasks.add(task)
        task.add_done_callback(tasks.discard)
    os._exit(0)
