/** Transactions that lock in one order do not deadlock, whenever a lost batch reaches its store. */
import fc from "fast-check";
import * as assert from "uvu/assert";
import { Ending } from "../../engine/client/signals.ts";
import { UNAVAILABLE } from "../../engine/protocol/status.ts";
import { withTikv } from "../../sim/workloads/calls.ts";
import { suite } from "../harness.ts";
import { reasonOf } from "./scripted.ts";
import { SimulatedCluster } from "./simulated.ts";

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
    fc.asyncProperty(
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

test.run();
