/** Transactions that lock in one order do not deadlock, whenever a lost batch reaches its store. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { CANCELLED } from "../../../client/core/transport/call-failures.ts";
import { Ending, whenAborted } from "../../../client/core/calls/signals.ts";
import { UNAVAILABLE } from "../../../engine/protocol/status.ts";
import { withTikv } from "../../../sim/workloads/calls.ts";
import { suite } from "../../harness.ts";
import { reasonOf } from "../../rig/client/scripted.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: late batches of locks");
const PESSIMISTIC = { pessimistic: true };
const KEYS = ["a", "b", "x", "c", "y", "z"];

/**
 * A rival holds `held`, and later locks `next`. Meanwhile a transaction locks all keys, and its
 * batch for the second region arrives after `delayMs`. Returns the outcomes of both.
 */
async function race(held: string, next: string, delayMs: number, aborts: boolean) {
  const cluster = new SimulatedCluster("late batch", 1);
  await cluster.split("m");
  let outcomes: string[] = [];
  await cluster.run(async (client, ports) => {
    const signal = new Ending();
    let late: Promise<unknown> | undefined;
    const losing = withTikv(ports, async (address, call, options) => {
      const mutations = call.method === "KvPessimisticLock" ? call.request.mutations : [];
      if (late !== undefined || mutations[0]?.key !== "x")
        return ports.transport.tikv(address, call, options);
      late = ports.clock
        .sleep(delayMs, undefined)
        .then(() => ports.transport.tikv(address, call, { ...options, signal: undefined }));
      if (aborts) signal.abort();
      return { ok: false, reason: "lost", code: UNAVAILABLE, message: "connection reset" };
    });
    const rival = await client.begin(PESSIMISTIC);
    const t = await cluster.clientOf(losing).begin(PESSIMISTIC);
    await rival.lockKeys([held]);
    if (aborts) assert.is(await reasonOf(t.lockKeys(KEYS, { signal })), "cancelled");
    const locking = reasonOf(t.lockKeys(KEYS).then(() => t.commit())).finally(() => t.rollback());
    await ports.clock.sleep(1500, undefined);
    const outcome = await reasonOf(rival.lockKeys([next]).then(() => rival.commit()));
    await rival.rollback();
    outcomes = [outcome, await locking];
    assert.ok(await late);
  });
  return outcomes;
}

test("a batch that arrives after its step was refused or aborted takes no lock", async () => {
  for (const aborts of [false, true])
    assert.equal(await race("b", "z", 800, aborts), ["none", "none"]);
});

test("both transactions commit, for any contended key and any delay", () =>
  fc.assert(
    fc.property(
      fc.subarray(KEYS.slice(1), { minLength: 2, maxLength: 2 }),
      fc.oneof(fc.nat(200), fc.nat(2000)),
      fc.boolean(),
      async ([held, next], delayMs, aborts) =>
        assert.equal(await race(held!, next!, delayMs, aborts), ["none", "none"]),
    ),
    { numRuns: 12 },
  ));

test("opposite orders are still reported as a deadlock", async () => {
  assert.equal((await race("c", "b", 800, false)).toSorted(), ["deadlock", "none"]);
});

/**
 * A rival holds "b". A transaction locks all keys, and again after `againMs`. Its releases are
 * slow, and the rival asks for "z" meanwhile. Returns the outcomes of the rival and of both calls.
 */
async function repeat(againMs: number, aborts: boolean) {
  const cluster = new SimulatedCluster("repeated call", 1);
  await cluster.split("m");
  let outcomes: string[] = [];
  await cluster.run(async (client, ports) => {
    const sleep = (ms: number) => ports.clock.sleep(ms, undefined);
    const slow = withTikv(ports, async (address, call, options) => {
      if (call.method === "KVPessimisticRollback") await sleep(200);
      // A store does not learn that a request in a stream was aborted.
      const answer = ports.transport.tikv(address, call, { ...options, signal: undefined });
      if (options.signal === undefined) return answer;
      return Promise.race([answer, whenAborted(options.signal).then(() => CANCELLED)]);
    });
    const rival = await client.begin(PESSIMISTIC);
    const t = await cluster.clientOf(slow).begin(PESSIMISTIC);
    await rival.lockKeys(["b"]);
    await t.lockKeys(["a"]);
    const signal = new Ending();
    const first = reasonOf(t.lockKeys(KEYS, { signal }));
    if (againMs > 0) await sleep(againMs);
    if (aborts) signal.abort();
    if (aborts) assert.is(await first, "cancelled");
    const second = reasonOf(t.lockKeys(KEYS));
    await sleep(100);
    const outcome = await reasonOf(rival.lockKeys(["z"]));
    await rival.rollback();
    outcomes = [outcome, await first, await second];
    await t.rollback();
  });
  return outcomes;
}

test("a call takes no later key while an aborted request is in a store's queue", async () => {
  assert.equal(await repeat(400, true), ["none", "cancelled", "none"]);
});

test("concurrent calls of one transaction keep their common order", async () => {
  for (const againMs of [0, 50, 150, 400])
    assert.equal(await repeat(againMs, false), ["none", "none", "none"], `after ${againMs} ms`);
});

test.run();
