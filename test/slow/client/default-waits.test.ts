/** How long a call with default options waits for a lock, and repeats after conflicts. */
import * as assert from "uvu/assert";
import { Ending } from "../../../client/core/calls/signals.ts";
import { TimeoutExtension } from "../../../client/core/calls/timeout-extension.ts";
import type { Ports } from "../../../client/core/ports.ts";
import { failureOf } from "../../../sim/workloads/library.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: default waits");
const cluster = new SimulatedCluster("default waits", 1);
const PESSIMISTIC = { pessimistic: true } as const;

/** Returns the function that kills the holder. */
async function hold(ports: Ports, key: string, lockTtlMs?: number): Promise<() => void> {
  const closed = new Ending();
  const holder = await cluster.clientOf({ ...ports, closed }).begin({ ...PESSIMISTIC, lockTtlMs });
  await holder.put(key, "held");
  return () => closed.abort();
}

test("a wait outlasts a holder that dies during it, also behind a waiter that lives", () =>
  cluster.run(async (txn, ports) => {
    const kill = await hold(ports, "b");
    const first = await txn.begin(PESSIMISTIC);
    await first.put("a", "first");
    const direct = first.put("b", "first").then(() => first.commit());
    const indirect = txn.put("a", "second", PESSIMISTIC);
    await ports.clock.sleep(12_000, undefined);
    kill();
    await Promise.all([direct, indirect]);
  }));

test("a live holder keeps its transaction, and a wait for it ends within 50 s", () =>
  cluster.run(async (txn, { clock }) => {
    const holder = await txn.begin(PESSIMISTIC);
    await holder.put("live", "held");
    const begunMs = clock.nowMs();
    const exact = await failureOf(txn.put("live", "v", { ...PESSIMISTIC, timeoutMs: 700 }));
    assert.match(String(exact), /timed out after 70\d ms/);
    assert.is((await failureOf(txn.put("live", "v", PESSIMISTIC)))?.reason, "timeout");
    assert.ok(clock.nowMs() - begunMs < 51_000);
    await holder.commit();
  }));

test("a put outlasts a lock that lives longer than its own 60 s", async () => {
  let put: Promise<unknown> | undefined;
  await cluster.run(async (txn, ports) => {
    (await hold(ports, "long", 65_000))();
    put = failureOf(txn.put("long", "v", PESSIMISTIC));
    await ports.clock.sleep(30_000, undefined);
  });
  await cluster.run(async () => assert.is(await put, undefined));
});

test("each dead holder extends a wait again, but no further than five minutes", () => {
  const extension = new TimeoutExtension();
  for (let i = 0; i < 30; i++) {
    extension.noteLock(20_000 * i, BigInt(i), 20_000);
    assert.is(extension.untilMs, Math.min(20_000 * i + 30_000, 300_000));
  }
});

test("neither a series of live holders nor a lock of an hour extends it", () => {
  const extension = new TimeoutExtension();
  extension.noteLock(0, 1n, 3_600_000);
  assert.is(extension.untilMs, -Infinity);
  for (let i = 1; i < 100; i++) extension.noteLock(1000 * i, BigInt(i), 20_000);
  assert.is(extension.untilMs, 50_000);
});

test("conflicts on ever new keys get 128 attempts, but not those on one key or with a limit", () =>
  cluster.run(async (txn) => {
    const runsOf = async (keyOf: (run: number) => string, attempts?: number): Promise<number> => {
      let runs = 0;
      const failure = await failureOf(
        txn.transaction(
          async (t) => {
            const key = keyOf(++runs);
            await t.get(key);
            await txn.put(key, "other");
            await t.put(key, "own");
          },
          { ...PESSIMISTIC, attempts },
        ),
      );
      assert.match(String(failure), `gave up after ${runs} attempts`);
      return runs;
    };
    assert.is(await runsOf((run) => `moving/${run}`), 128);
    assert.is(await runsOf((run) => `limited/${run}`, 4), 4);
    assert.is(await runsOf(() => "fixed"), 16);
  }));

test("after its second conflict in a scanned range, a retry leaves the start of that range to others", () =>
  cluster.run(async (txn) => {
    for (let i = 0; i < 3; i++) await txn.put(`queue/${i}`, "");
    const isHeld: boolean[] = [];
    await txn.transaction(async (t) => {
      const { value: head } = await t.scan({ prefix: "queue/", limit: 1 }).next();
      const rival = await txn.begin(PESSIMISTIC);
      isHeld.push((await failureOf(rival.lockKeys(["queue/"], { timeoutMs: 100 }))) !== undefined);
      await rival.rollback();
      if (isHeld.length < 3) await txn.delete(head!.key);
      await t.delete(head!.key);
    });
    assert.equal(isHeld, [false, false, false]);
  }));

test.run();
