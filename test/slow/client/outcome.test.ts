/** `outcome` tells what became of a commit, wherever its connection broke. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { MAX_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import { Backoff } from "../../../client/core/calls/backoff.ts";
import { ClientError } from "../../../client/core/errors.ts";
import type { Ports } from "../../../client/core/ports.ts";
import type { RetryOptions, TxnClient } from "../../../client/core/txn/txn-client.ts";
import { unloggedFaults } from "../../../sim/checkers/client/ended-transactions.ts";
import { ALL_KEYS, backoffOf, sendToEach, withTikv } from "../../../sim/workloads/calls.ts";
import { boundedCommits, failureOf, libraryOf } from "../../../sim/workloads/library.ts";
import { suite } from "../../harness.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: outcome");

const LOST = { ok: false, reason: "lost", code: 14, message: "no answer" } as const;
const simulated = new SimulatedCluster("outcome", 1, { mergeIntervalMs: 3_600_000 });
let runs = 0;

interface Break {
  readonly options: RetryOptions;
  readonly regions: readonly string[];
  readonly keysPerRegion?: number;
  /** By request of the commit: whether it is answered, arrives without an answer, or is delayed. */
  readonly fates: readonly ("answered" | "arrives" | "delayed")[];
  /** Makes stores fall back to two phases. */
  readonly boundMs?: number | undefined;
  /** Ends the break while the call is still running. */
  readonly healsAfterMs?: number;
}

/** Requests beyond `fates` are delayed, until the commit has ended or `heal` is called. */
async function breakCommit(ports: Ports, how: Break, staysBroken = false) {
  const run = (runs += 1);
  const keys = how.regions.flatMap((region) =>
    Array.from({ length: how.keysPerRegion ?? 1 }, (_, i) => `${region}/${run}/${i}`),
  );
  const fates = [...how.fates];
  const delayed: (() => Promise<unknown>)[] = [];
  let isBroken = false;
  const breaking = withTikv(ports, async (address, call, options) => {
    const fate = isBroken ? (fates.shift() ?? "delayed") : "answered";
    const send = () => ports.transport.tikv(address, call, { timeoutMs: 1000, signal: undefined });
    if (fate === "answered") return ports.transport.tikv(address, call, options);
    if (fate === "arrives") await send();
    else delayed.push(send);
    return LOST;
  });
  if (how.healsAfterMs !== undefined) unloggedFaults(simulated.world).count += 1;
  let bodies = 0;
  const heal = (): void => void (isBroken = false);
  const body: Parameters<TxnClient["transaction"]>[0] = async (t) => {
    const earlier = how.healsAfterMs !== undefined && (await t.get(keys[0]!)) !== undefined;
    assert.not(earlier, "the body runs again after its commit");
    for (const key of keys) await t.put(key, "x");
    bodies += 1;
    if (how.healsAfterMs !== undefined && bodies > 1) return;
    isBroken = true;
    if (how.healsAfterMs !== undefined)
      void ports.clock.sleep(how.healsAfterMs, undefined).then(heal);
  };
  const client = simulated.clientOf(boundedCommits(breaking, how.boundMs));
  const error = await failureOf(client.transaction(body, { ...how.options, timeoutMs: 400 }));
  isBroken = staysBroken;
  return { keys, bodies, error, heal, deliver: () => Promise.all(delayed.map((send) => send())) };
}

const anyBreak: fc.Arbitrary<Break> = fc.record({
  options: fc.record({
    pessimistic: fc.boolean(),
    asyncCommit: fc.boolean(),
    onePC: fc.boolean(),
    isolation: fc.constantFrom("snapshot", "snapshot", "serializable"),
    lockTtlMs: fc.constantFrom(3000, 2 ** 50),
  }),
  regions: fc.shuffledSubarray(["a", "n"], { minLength: 1 }),
  keysPerRegion: fc.constantFrom(1, 2),
  fates: fc.array(fc.constantFrom("answered", "arrives", "arrives", "delayed"), { maxLength: 4 }),
  boundMs: fc.constantFrom(undefined, undefined, undefined, 0),
});

const ARRIVES = ["arrives", "arrives"] as const;
const TWO_PHASES = { asyncCommit: false, onePC: false };
const EXAMPLES: Break[] = [
  { options: {}, regions: ["a"], fates: ["arrives"] },
  { options: {}, regions: ["a"], fates: [] },
  { options: {}, regions: ["a", "n"], fates: ARRIVES },
  { options: {}, regions: ["a", "n"], fates: ["arrives"] },
  { options: { ...TWO_PHASES, lockTtlMs: 2 ** 50 }, regions: ["a"], fates: ["answered"] },
  { options: { onePC: false }, regions: ["a"], keysPerRegion: 300, fates: ["answered", "arrives"] },
];

test("the outcome is what readers see, whenever the delayed requests arrive", async () => {
  await simulated.split("m");
  const seen = new Set<boolean>();
  const property = fc.property(anyBreak, (how) =>
    simulated.run(async (txn, ports) => {
      const { keys, error, deliver } = await breakCommit(ports, how);
      if (error?.reason !== "undetermined") return;
      const { committed, commitTs } = await error.outcome({ timeoutMs: 500 });
      seen.add(committed);
      await deliver();
      for (const key of new Set([keys[0]!, keys.at(-1)!]))
        assert.is((await txn.getWithCommitTs(key, { timeoutMs: 500 }))?.commitTs, commitTs, key);
    }),
  );
  await fc.assert(property, { numRuns: 30, examples: EXAMPLES.map((how) => [how]) });
  assert.is(seen.size, 2);
});

test("an outcome leaves no lock of its transaction", () =>
  simulated.run(async (_, ports) => {
    const { cluster } = libraryOf(simulated.world, ports);
    for (const options of [{}, { pessimistic: true }]) {
      for (const fates of [ARRIVES, ARRIVES.slice(1)]) {
        const { keys, error } = await breakCommit(ports, { options, regions: ["a", "n"], fates });
        assert.is((await error!.outcome()).committed, fates.length === 2);
        await ports.clock.sleep(200, undefined);
        const all = () => ({ maxVersion: MAX_TIMESTAMP, limit: 1000 });
        for await (const { locks } of sendToEach(
          cluster,
          backoffOf(cluster),
          ALL_KEYS,
          "KvScanLock",
          all,
        ))
          assert.not.ok(locks.some(({ key }) => keys.includes(key)));
      }
    }
  }));

test("it takes a signal, can be called again, and needs the error of a commit", () =>
  simulated.run(async (_, ports) => {
    const { error } = await breakCommit(ports, EXAMPLES[0]!);
    const reasonOf = async (call: Promise<unknown>) => (await failureOf(call))?.reason;
    assert.is(await reasonOf(error!.outcome({ signal: AbortSignal.abort() })), "cancelled");
    assert.is(await reasonOf(error!.outcome({ timeoutMs: "1" as never })), "misuse");
    assert.is((await error!.outcome()).committed, true);
    for (const reason of ["undetermined", "conflict"] as const)
      assert.is(await reasonOf(new ClientError(reason, "no").outcome()), "misuse");
  }));

test("after garbage collection only a commit whose record is left is reported", () =>
  simulated.run(async (txn, ports) => {
    const [committed, lost] = [
      await breakCommit(ports, EXAMPLES[0]!),
      // Otherwise the client would decide it in the background, before the safe point moves.
      await breakCommit(ports, EXAMPLES[1]!, true),
    ];
    const { placement } = libraryOf(simulated.world, ports).cluster;
    await placement.advanceTransactions(
      new Backoff(ports, 1000, undefined),
      await txn.timestamp(),
      undefined,
    );
    lost.heal();
    assert.is((await committed.error!.outcome()).committed, true);
    const refusal = await failureOf(lost.error!.outcome());
    assert.equal(
      [refusal?.reason, refusal?.message.includes("garbage collection")],
      ["refused", true],
    );
  }));

test("with awaitOutcome, a call takes effect once if it succeeds, and otherwise never", async () => {
  const seen = new Set<number>();
  const property = fc.property(anyBreak, (how) =>
    simulated.run(async (txn, ports) => {
      const options = { ...how.options, lockTtlMs: 3000, awaitOutcome: true };
      const waiting = { ...how, options, healsAfterMs: 2500 };
      const { keys, bodies, error, deliver } = await breakCommit(ports, waiting);
      if (error === undefined) seen.add(bodies);
      else assert.is(error.reason, "timeout");
      await deliver();
      assert.is((await txn.batchGet(keys)).length, error === undefined ? keys.length : 0);
    }),
  );
  await fc.assert(property, { numRuns: 15, examples: EXAMPLES.slice(0, 5).map((how) => [how]) });
  assert.ok(seen.has(1) && seen.has(2));
});

test("awaitOutcome outlasts the default timeout, but not the signal or the attempts", () =>
  simulated.run(async (txn, ports) => {
    const errorOf = async (more: RetryOptions, healsAfterMs: number) => {
      const options = { ...more, awaitOutcome: true };
      return (await breakCommit(ports, { ...EXAMPLES[1]!, options, healsAfterMs })).error;
    };
    assert.is(await errorOf({}, 25_000), undefined);
    assert.match((await errorOf({ attempts: 1 }, 2500))!.message, "was rolled back");
    const stop = new AbortController();
    void ports.clock.sleep(2500, undefined).then(() => stop.abort());
    const error = (await errorOf({ signal: stop.signal }, 5000))!;
    assert.is(error.reason, "undetermined");
    // The error of another transaction says nothing about this one.
    const passedOn = txn.transaction(() => Promise.reject(error), { awaitOutcome: true });
    assert.is(await failureOf(passedOn), error);
  }));

test.run();
