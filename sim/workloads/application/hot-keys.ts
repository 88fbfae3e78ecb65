/** Concurrent calls of `client.transaction` on the same keys, from several clients. */
import { Key } from "../../../engine/base/bytes.ts";
import type { RetryOptions } from "../../../engine/client/retries.ts";
import type { Transaction } from "../../../engine/client/transaction.ts";
import type { Observation } from "../../checkers/application.ts";
import { decide } from "../../base/decisions/choices.ts";
import { between, pick, type Random } from "../../base/random.ts";
import { failureOf, PATIENCE } from "../library.ts";
import {
  anyMode,
  type Application,
  contentsOf,
  keyRange,
  type Operation,
  ROWS,
  scanAll,
} from "./application.ts";

export const COUNTERS: readonly Key[] = [
  Key("app/counter/a"),
  Key("app/counter/b"),
  Key("app/counter/c"),
];

type Body = (t: Transaction) => Promise<readonly Omit<Observation, "timestamp">[]>;

/** What each call has read must be unchanged at its commit. Throws the first failure. */
async function runAtOnce(
  application: Application,
  bodies: readonly Body[],
  options: RetryOptions,
): Promise<void> {
  const run = async (body: Body): Promise<void> => {
    const { result, commitTs = 0n } = await application.txn.transactionWithCommitTs(body, options);
    for (const read of result) application.observed({ ...read, timestamp: commitTs - 1n });
  };
  for (const failure of await Promise.all(bodies.map((body) => failureOf(run(body)))))
    if (failure !== undefined) throw failure;
}

const several = (random: Random, most: number, make: () => Body): Body[] =>
  Array.from({ length: decide(random, "calls", between(random, 2, most)) }, make);

const anyIsolation = (random: Random): RetryOptions => ({
  isolation: pick(random, ["snapshot", "serializable"] as const),
});

const update =
  (application: Application, keys: readonly Key[], pauseMs: () => number = () => 0): Body =>
  async (t) => {
    const reads = [];
    for (const key of new Set(keys)) {
      const contents = contentsOf(key, await t.get(key, PATIENCE));
      reads.push({ what: "an update", range: keyRange(key), contents });
      await t.put(key, application.nextId(), PATIENCE);
    }
    await application.sleep(pauseMs());
    return reads;
  };

const countAndInsert =
  (application: Application): Body =>
  async (t) => {
    const contents = await scanAll(t, ROWS);
    const id = application.nextId();
    await t.insert(ROWS.start + id, id, PATIENCE);
    return [{ what: "a count", range: ROWS, contents }];
  };

/** A retry has locked only some of its keys, and a slow one loses its locks. */
export const updateCounters: Operation = (application, random) => {
  const pauseMs = (): number => (between(random, 1, 20) === 1 ? 1200 : 0);
  const make = (): Body =>
    update(application, [pick(random, COUNTERS), pick(random, COUNTERS)], pauseMs);
  const options = { ...pick(random, [PATIENCE, anyMode(random)]), ...anyIsolation(random) };
  return runAtOnce(application, several(random, 4, make), options);
};

export const insertRows: Operation = (application, random) =>
  runAtOnce(
    application,
    several(random, 3, () => countAndInsert(application)),
    { ...PATIENCE, isolation: "serializable" },
  );

/** Exactly one succeeds, also if the others have locked the key for their retry. */
export const insertOneRow: Operation = async (application, random) => {
  const key = Key(ROWS.start + application.nextId());
  const body: Body = async (t) => {
    await t.insert(key, application.nextId(), PATIENCE);
    return [{ what: "an insert", range: keyRange(key), contents: new Map() }];
  };
  const failure = await failureOf(
    runAtOnce(
      application,
      several(random, 3, () => body),
      PATIENCE,
    ),
  );
  if (failure !== undefined && failure.reason !== "exists") throw failure;
};

/** Without faults, every call succeeds, and an update of one key does so in its second run. */
export const takeTurns: Operation = async (application, random) => {
  const isCount = decide(random, "counts", between(random, 1, 4) === 1);
  const make = (): Body =>
    isCount ? countAndInsert(application) : update(application, COUNTERS.slice(0, 1));
  const options: RetryOptions = isCount
    ? { isolation: "serializable" }
    : { ...anyIsolation(random), attempts: 2 };
  // Waits for the cluster to start.
  await application.txn.get(COUNTERS[0]!);
  const failure = await failureOf(runAtOnce(application, several(random, 8, make), options));
  // The final phase may stop servers.
  if (application.world.phase !== "safety") return;
  application.expect(failure === undefined, `a call fails without faults: ${failure?.message}`);
};
