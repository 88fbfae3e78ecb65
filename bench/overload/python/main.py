"""The load generator of the benchmark overload, with tikv-client's RawClient.

../protocol.ts describes its input and output. The client has no option for a deadline: each of its
attempts ends after 2 s, and it makes up to eleven.
"""

import asyncio
import gc
import json
import random
import sys
import time

from tikv_client.asynchronous import RawClient

VALUE = bytes([7]) * 100
# A generator that is behind its rate must still read replies.
MAX_STARTS_AT_ONCE = 500


async def generate(client, rows, periods):
    report = {"calls": [], "lastError": "", "cpuSeconds": []}
    origin = time.monotonic()

    def now_ms():
        return 1000 * (time.monotonic() - origin)

    async def call():
        start_ms, outcome = now_ms(), "ok"
        try:
            await client.put(b"k%09d/raw" % random.randrange(rows), VALUE)
        except Exception as error:  # The client has no class of its own.
            outcome, report["lastError"] = "failed", str(error)
        report["calls"].append({"startMs": start_ms, "tookMs": now_ms() - start_ms, "outcome": outcome})

    async def caller(until_ms):
        while now_ms() < until_ms:
            await call()

    running, from_ms = [], 0
    for period in periods:
        until_ms, before = from_ms + 1000 * period["seconds"], time.process_time()
        await asyncio.gather(*(caller(until_ms) for _ in range(period.get("callers", 0))))
        started = 0
        while now_ms() < until_ms:
            due = (now_ms() - from_ms) * period.get("rate", 0) / 1000
            for _ in range(min(int(due) - started, MAX_STARTS_AT_ONCE)):
                running.append(asyncio.create_task(call()))
                started += 1
            await asyncio.sleep(0.002)
        report["cpuSeconds"].append(time.process_time() - before)
        from_ms = until_ms
    await asyncio.gather(*running)
    return report


async def main():
    # Collections of the waiting calls would stop the generator.
    gc.disable()
    target = json.loads(sys.argv[1])
    client = await RawClient.connect(target["endpoints"].split(","))
    for line in sys.stdin:
        report = await generate(client, target["rows"], json.loads(line)["periods"])
        print(json.dumps(report), flush=True)


asyncio.run(main())
