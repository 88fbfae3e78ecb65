/**
 * A client that starts many calls at once, often with empty caches. Some of the calls are aborted
 * or have little time. It also runs rival transactions that lock the same keys in batches.
 */
import { keyFromBytes } from "../../engine/base/bytes.ts";
import type { Ports } from "../../client/core/ports.ts";
import { RawClient } from "../../client/core/raw/raw-client.ts";
import { Ending } from "../../client/core/calls/signals.ts";
import type { ReadOptions } from "../../client/core/reads/snapshot.ts";
import type { Transaction } from "../../client/core/txn/transaction.ts";
import type { TxnClient } from "../../client/core/txn/txn-client.ts";
import { below, pick, type Random, sample } from "../base/random.ts";
import { checkOwnFailure, withLookupChecks } from "../checkers/client/shared-lookups.ts";
import { countOutcome } from "../checkers/history.ts";
import { checkName } from "../checkers/verdict.ts";
import { clientState } from "../cluster/client-state.ts";
import { tidbPrefix } from "../cluster/keyspaces.ts";
import type { Client } from "../kernel/world.ts";
import { asyncClient } from "./async-client.ts";
import { attempt, expect, outcomeOf, rawClusterOf, splitAt } from "./calls.ts";
import type { ClientContext, Counts, WorkloadDefinition } from "./definition.ts";
import { failureOf, type Library, libraryOf, PATIENCE, TIMEOUT } from "./library.ts";
import { seededDraws } from "../base/decisions/decisions.ts";

const LOCKED_BATCHES = checkName("locked batches");
/** Enough calls at once to cause lookups in batches and shared leader searches. */
const CALLS = 24;
const CALLS_PER_DEADLINE = 16;
const LOCKED_KEYS = 6;
const THINK_US = 500_000;
const KINDS = ["gets", "gets", "raw puts", "locks"] as const;

export const BURSTS: WorkloadDefinition<Counts<"bursts">> = {
  count: ({ bursts = 0 }) => bursts,
  client: burstClient,
  features: { bursts: { enable: { bursts: 1 }, happened: /^burst/ } },
};

function burstClient(context: ClientContext): Client {
  const { world, node, name } = context;
  clientState(world).isTransactional = true;
  const keyOf = (i: number): string => `${tidbPrefix(world)}~burst/${name}/${i}`;
  return asyncClient(world, node, name, (ports, operate) => {
    const connect = (): Library & { readonly raw: RawClient } => ({
      ...libraryOf(world, withLookupChecks(world, name, ports)),
      raw: new RawClient(rawClusterOf(world, withLookupChecks(world, name, ports))),
    });
    let library = connect();
    const arrivals = seededDraws(world.decisions, `client/${name}/arrivals`);
    return operate(THINK_US, async (random, number) => {
      if (below(random, 3) === 0) library = connect();
      const { cluster, txn, raw } = library;
      const kind = pick(random, KINDS);
      if (number === 1) await failureOf(splitAt(cluster, keyOf(LOCKED_KEYS / 2)));
      if (kind === "locks") return lockRivals(context, txn, random, keyOf);
      // The calls of a service arrive steadily with one deadline.
      const steady =
        below(arrivals, 4) === 0 ? limitOf(arrivals, ["abort", "deadline"]) : undefined;
      const calls = Array.from({ length: steady ? 2 * CALLS : CALLS }, async (_, i) => {
        const limit = steady ?? limitOf(random, ["abort", "deadline", "none", "none"]);
        if (steady) await ports.clock.sleep((i * steady.limitMs) / CALLS_PER_DEADLINE, undefined);
        await limitedCall(context, ports, limit, kind, (options) =>
          kind === "gets"
            ? txn.get(keyOf(i), options)
            : raw.put(`q/burst/${name}/${i}`, "v", options),
        );
      });
      await Promise.all(calls);
    });
  });
}

interface Limit {
  readonly limit: "abort" | "deadline" | "none";
  readonly limitMs: number;
}

const limitOf = (random: Random, limits: readonly Limit["limit"][]): Limit => ({
  limit: pick(random, limits),
  limitMs: 1 + below(random, pick(random, [3, 30, 1000])),
});

async function limitedCall(
  { world, name }: ClientContext,
  { clock }: Ports,
  { limit, limitMs }: Limit,
  kind: string,
  call: (options: ReadOptions) => Promise<unknown>,
): Promise<void> {
  const options = {
    signal: new Ending(),
    timeoutMs: limit === "deadline" ? limitMs : TIMEOUT.timeoutMs,
  };
  if (limit === "abort") void clock.sleep(limitMs, undefined).then(() => options.signal.abort());
  const startMs = clock.nowMs();
  const failure = await failureOf(call(options));
  countOutcome(world, name, `burst of ${kind}`, outcomeOf(failure));
  if (failure !== undefined)
    checkOwnFailure(world, name, failure, options, clock.nowMs() - startMs);
}

/**
 * Each transaction writes one value to all keys, so one that commits must have read equal values.
 */
async function lockRivals(
  context: ClientContext,
  txn: TxnClient,
  random: Random,
  keyOf: (i: number) => string,
): Promise<void> {
  const sorted = Array.from({ length: LOCKED_KEYS }, (_, i) => keyOf(i));
  const rivals = [0, 1].map(async () => {
    const keys = sample(random, sorted, LOCKED_KEYS);
    const body = async (t: Transaction): Promise<readonly string[]> => {
      await t.lockKeys(keys, TIMEOUT);
      const values = await Promise.all(keys.map((key) => t.getForUpdate(key, TIMEOUT)));
      for (const key of keys) await t.put(key, String(t.startTs), TIMEOUT);
      return values.map((value) => (value === undefined ? "nothing" : keyFromBytes(value)));
    };
    const read = await txn.transaction(body, { pessimistic: true, ...PATIENCE });
    const problem = `has read ${read.join(", ")} from keys that are always written together`;
    expect(context, LOCKED_BATCHES, new Set(read).size === 1, problem);
  });
  await Promise.all(rivals.map((rival) => attempt(context, "burst of locks", rival)));
}
