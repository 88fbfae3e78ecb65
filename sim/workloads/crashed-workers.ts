/**
 * Workers with default options, on keys that nobody else uses. None of their calls may fail because
 * another worker has died with its locks, or because many of them claim the head of one queue.
 */
import { Ending } from "../../client/core/calls/signals.ts";
import type { Ports } from "../../client/core/ports.ts";
import type { TxnClient } from "../../client/core/txn/txn-client.ts";
import type { TransactionOptions } from "../../client/core/writes/transaction-options.ts";
import { UNAVAILABLE } from "../../engine/protocol/status.ts";
import { below, between, pick, type Random, sample } from "../base/random.ts";
import { isFaultFree } from "../checkers/client/ended-transactions.ts";
import { checkName } from "../checkers/verdict.ts";
import { clientState } from "../cluster/client-state.ts";
import { tidbPrefix } from "../cluster/keyspaces.ts";
import type { Client } from "../kernel/world.ts";
import { asyncClient } from "./async-client.ts";
import { attempt, expect, withTikv } from "./calls.ts";
import { lockAudit } from "./contenders.ts";
import type { ClientContext, Counts, WorkloadDefinition } from "./definition.ts";
import { failureOf, libraryOf } from "./library.ts";

const DEFAULT_OPTIONS = checkName("default options");

const LOST = { ok: false, reason: "refused", code: UNAVAILABLE, message: "dead" } as const;
const EXPLICIT_MS = 1500;
const CLAIMERS = 8;
const JOBS = 50;

export const CRASHED_WORKERS: WorkloadDefinition<Counts<"crashedWorkers">> = {
  count: ({ crashedWorkers = 0 }) => crashedWorkers,
  client: worker,
  audit: lockAudit,
};

interface Round {
  readonly context: ClientContext;
  readonly ports: Ports;
  readonly random: Random;
  readonly prefix: string;
}

const PESSIMISTIC = { pessimistic: true } as const;

/** Each gets a key of its own, which the dead transaction has locked. */
const WAITERS: Readonly<Record<string, (txn: TxnClient, key: string) => Promise<unknown>>> = {
  get: (txn, key) => txn.get(key),
  batchGet: (txn, key) => txn.batchGet([key, `${key}/free`]),
  scan: (txn, key) => txn.scan({ prefix: key }).next(),
  put: (txn, key) => txn.put(key, "v"),
  "pessimistic put": (txn, key) => txn.put(key, "v", PESSIMISTIC),
  getForUpdate: (txn, key) => txn.transaction((t) => t.getForUpdate(key), PESSIMISTIC),
  lockKeys: (txn, key) => txn.transaction((t) => t.lockKeys([`${key}/free`, key]), PESSIMISTIC),
  deleteRange: (txn, key) => txn.deleteRange({ prefix: key, ...PESSIMISTIC }),
  "serializable write": (txn, key) =>
    txn.transaction((t) => t.get(`${key}/free`).then(() => t.put(key, "v")), {
      isolation: "serializable",
    }),
  "read under a lock": (txn, key) =>
    txn.transaction((t) => t.put(`${key}/free`, "v").then(() => t.get(key)), PESSIMISTIC),
};

function worker(context: ClientContext): Client {
  const { world, node, name, index, thinkUs } = context;
  clientState(world).isTransactional = true;
  return asyncClient(world, node, name, (ports, operate) =>
    operate(thinkUs, async (random, number) => {
      const prefix = `${tidbPrefix(world)}~workers/${name}/${number}/`;
      const round = { context, ports, random, prefix };
      if (index + number === 0) await attempt(context, "claim jobs", claimJobs(round));
      else await attempt(context, "wait for a dead worker", waitForDead(round));
    }),
  );
}

async function waitForDead(round: Round): Promise<void> {
  const { context, ports, random, prefix } = round;
  const { txn } = libraryOf(context.world, ports);
  const waiters = sample(random, Object.entries(WAITERS), between(random, 3, 10));
  const keys = waiters.map((_, i) => `${prefix}${i}.`);
  const timed = `${prefix}timed`;
  await txn.transaction((t) => Promise.all(keys.map((key) => t.put(key, "old"))));
  const mode = await dieWithLocks(round, [timed, ...keys]);
  const begunMs = ports.clock.nowMs();
  const explicit = failureOf(txn.put(timed, "v", { ...PESSIMISTIC, timeoutMs: EXPLICIT_MS })).then(
    () => Math.round(ports.clock.nowMs() - begunMs),
  );
  const failures = await Promise.all(waiters.map(([, wait], i) => failureOf(wait(txn, keys[i]!))));
  const explicitMs = await explicit;
  if (!isFaultFree(context.world)) return;
  for (const [i, failure] of failures.entries()) {
    const problem = `fails its ${waiters[i]![0]} after the death of ${mode}: ${failure?.message}`;
    expect(context, DEFAULT_OPTIONS, failure === undefined, problem);
  }
  const problem = `waits ${explicitMs} ms with a timeout of ${EXPLICIT_MS} ms`;
  expect(context, DEFAULT_OPTIONS, explicitMs < EXPLICIT_MS + 100, problem);
}

/** Returns the options of the dead transaction, as text. */
async function dieWithLocks({ context, ports, random }: Round, keys: string[]): Promise<string> {
  const mode: TransactionOptions = {
    pessimistic: below(random, 2) === 0,
    isolation: pick(random, ["snapshot", "serializable"] as const),
    asyncCommit: below(random, 3) === 0,
    onePC: false,
    // A large commit of this client gets up to 20 s, and one of TiKV's clients more.
    lockTtlMs: pick(random, [undefined, 20_000, 42_000]),
  };
  const closed = new Ending();
  const dying = withTikv({ ...ports, closed }, (address, call, options) => {
    if (call.method !== "KvCommit") return ports.transport.tikv(address, call, options);
    closed.abort();
    return Promise.resolve(LOST);
  });
  const prewrites = mode.pessimistic !== true || below(random, 2) === 0;
  try {
    const transaction = await libraryOf(context.world, dying).txn.begin(mode);
    await transaction.get(`${keys[0]}/read`);
    for (const key of keys) await transaction.put(key, "dead");
    if (prewrites) await failureOf(transaction.commit());
  } finally {
    closed.abort();
  }
  return `${JSON.stringify(mode)} ${prewrites ? "in" : "before"} its commit`;
}

/** The queue of the manual's recipes. Others first overtake one claim many times in a row. */
async function claimJobs({ context, ports, random, prefix }: Round): Promise<void> {
  const due = `${prefix}due/`;
  const claimers = Array.from({ length: CLAIMERS }, () => libraryOf(context.world, ports).txn);
  const [slow, fast] = [claimers[0]!, claimers[1]!];
  await slow.transaction(async (t) => {
    for (let i = 0; i < JOBS; i++) await t.put(`${due}${1000 + i}`, "");
  });
  let claimed = 0;
  const claim = async (txn: TxnClient, meanwhile?: () => Promise<unknown>): Promise<boolean> => {
    const hasJob = await txn.transaction(async (t) => {
      const { value: job } = await t.scan({ prefix: due, limit: 1 }).next();
      await meanwhile?.();
      if (job !== undefined) await t.delete(job.key);
      return job !== undefined;
    });
    if (hasJob) claimed += 1;
    return hasJob;
  };
  const claimAll = async (txn: TxnClient): Promise<void> => {
    while (await claim(txn));
  };
  const overtaken = between(random, 16, 24);
  const first = await failureOf(claim(slow, async () => claimed < overtaken && claim(fast)));
  const others = await Promise.all(claimers.map((txn) => failureOf(claimAll(txn))));
  if (!isFaultFree(context.world)) return;
  const failure = first ?? others.find((one) => one !== undefined);
  expect(context, DEFAULT_OPTIONS, failure === undefined, `fails a claim: ${failure?.message}`);
  expect(context, DEFAULT_OPTIONS, claimed === JOBS, `claims ${claimed} of ${JOBS} jobs`);
}
