/** What a client leaves when it is closed or dies, and what that costs the next one. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { connectTxn } from "rutile/client";
import { simulate } from "rutile/sim";
import type { Key } from "../../../engine/base/bytes.ts";
import { cleanUp, CleanUps } from "../../../client/core/commit/clean-ups.ts";
import { Ending } from "../../../client/core/calls/signals.ts";
import type { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { withTikv } from "../../../sim/workloads/calls.ts";
import { failureOf } from "../../../sim/workloads/library.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: dead locks");

const modes = fc.record({
  pessimistic: fc.boolean(),
  asyncCommit: fc.boolean(),
  onePC: fc.boolean(),
});

async function twoRegions(seed: string): Promise<SimulatedCluster> {
  const cluster = new SimulatedCluster(seed, 1);
  await cluster.split("m");
  return cluster;
}

let rounds = 0;
const newKeys = (): Key[] => [`a${++rounds}`, `b${rounds}`, `z${rounds}`] as Key[];

async function write(txn: TxnClient, keys: readonly Key[], mode: object): Promise<void> {
  const transaction = await txn.begin(mode);
  for (const key of keys) await transaction.put(key, "v");
  await transaction.commit();
}

test("the only client waits for no lock of an earlier one, and sees all of a commit or nothing", async () => {
  const cluster = await twoRegions("orphans");
  const property = fc.property(modes, fc.nat(8), fc.boolean(), (mode, calls, readsFirst) =>
    cluster.run(async (_, ports) => {
      const [keys, closed] = [newKeys(), new Ending()];
      let left = calls;
      const dying = withTikv({ ...ports, closed }, (...call) => {
        if (left-- === 0) closed.abort();
        return ports.transport.tikv(...call);
      });
      const failure = await failureOf(write(cluster.clientOf(dying), keys, mode));
      closed.abort();
      await ports.clock.sleep(50, undefined);
      const next = cluster.clientOf({ ...ports, isOnlyClient: true });
      const begunMs = ports.clock.nowMs();
      if (!readsFirst) await next.transaction((t) => t.lockKeys(keys.toReversed()), mode);
      const found = (await next.batchGet(keys)).length;
      await write(next, keys, mode);
      assert.ok(found === keys.length || (found === 0 && failure !== undefined), `${found} keys`);
      assert.ok(ports.clock.nowMs() - begunMs < 500);
    }),
  );
  await fc.assert(property, { numRuns: 25 });
});

test("the only client still waits for its own transactions", async () => {
  const cluster = await twoRegions("own");
  await cluster.run(async (_, ports) => {
    const txn = cluster.clientOf({ ...ports, isOnlyClient: true });
    const holder = await txn.begin({ pessimistic: true });
    await holder.put("a", "first");
    const waiter = await txn.begin({ pessimistic: true });
    assert.is((await failureOf(waiter.put("a", "second", { timeoutMs: 1500 })))?.reason, "timeout");
    await holder.commit();
  });
});

/** The package's errors are not of the engine's class. */
const reasonOf = (work: Promise<unknown>): Promise<string | undefined> =>
  work.then(
    () => undefined,
    (error: { reason: string }) => error.reason,
  );

test("the next client waits for no commit that has succeeded or failed before a close", async () => {
  const small = { faults: [], stores: 1, members: 1, settings: "usual" } as const;
  await simulate(async ({ txn, split, sleep }) => {
    await split("m");
    for (let bits = 0; bits < 8; bits++) {
      const [pessimistic, asyncCommit, conflicts] = [(bits & 1) > 0, (bits & 2) > 0, bits > 3];
      const keys = newKeys();
      const { client, close } = connectTxn("pd:2379");
      const transaction = await client.begin({ pessimistic, asyncCommit });
      for (const key of keys.slice(0, 2)) await transaction.put(key, "v");
      if (conflicts && !pessimistic) await txn.put(keys[2]!, "other");
      await transaction.put(keys[2]!, "v");
      if (conflicts && pessimistic) void transaction.rollback();
      else assert.is(await reasonOf(transaction.commit()), conflicts ? "conflict" : undefined);
      close();
      assert.is(await reasonOf(client.get("a")), "cancelled");
      await sleep(50);
      await txn.transaction((t) => t.lockKeys(keys, { timeoutMs: 400 }), { pessimistic: true });
    }
  }, small);
});

test("a close ends a clean-up that takes longer than its limit", async () => {
  await new SimulatedCluster("bound", 1).run(async (_, ports) => {
    const [cleanUps, begunMs] = [new CleanUps(), ports.clock.nowMs()];
    const work = cleanUp(
      { ...ports, closed: { aborted: true }, cleanUps },
      60_000,
      async (backoff) => {
        for (;;) await backoff.wait("region_miss", "no store");
      },
    );
    await cleanUps.finish(ports.clock, 2000);
    assert.is(Math.round(ports.clock.nowMs() - begunMs), 2000);
    await work;
    assert.ok(ports.clock.nowMs() - begunMs < 3000);
  });
});

for (const how of ["in batches", "one by one"]) {
  test(`lockKeys needs few requests for the expired locks of a job that took them ${how}`, async () => {
    const cluster = await twoRegions(how);
    await cluster.run(async (_, ports) => {
      const keys = Array.from({ length: 200 }, (_key, i) => `${"az"[i % 2]}${i}`);
      const closed = new Ending();
      const job = await cluster
        .clientOf({ ...ports, closed })
        .begin({ pessimistic: true, lockTtlMs: 1000 });
      for (const some of how === "in batches" ? [keys] : keys.map((key) => [key]))
        await job.lockKeys(some);
      closed.abort();
      await ports.clock.sleep(5000, undefined);
      let requests = 0;
      const counting = withTikv(ports, (...call) => {
        requests += 1;
        return ports.transport.tikv(...call);
      });
      await (await cluster.clientOf(counting).begin({ pessimistic: true })).lockKeys(keys);
      assert.ok(requests <= 30, `${requests} requests`);
    });
  });
}

test("lockKeys leaves a live holder's locks, and its timeout gives the time of the whole call", async () => {
  const cluster = await twoRegions("whole time");
  await cluster.run(async (txn, { clock }) => {
    const keys = Array.from({ length: 20 }, (_, i) => `k${i}`);
    const holder = await txn.begin({ pessimistic: true, lockTtlMs: 300 });
    await holder.lockKeys(keys.slice(10));
    await clock.sleep(1000, undefined);
    const waiter = await txn.begin({ pessimistic: true });
    const failure = await failureOf(waiter.lockKeys(keys, { timeoutMs: 500 }));
    assert.match(String(failure), /timed out after 50[01] ms/);
    await holder.commit();
  });
});

test.run();
