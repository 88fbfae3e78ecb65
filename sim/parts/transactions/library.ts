/**
 * Transactions of the client library, whose clients stall or die between any two requests. Their
 * outcomes are compared with what the stores have committed.
 */
import { type Key, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import { EVERYWHERE } from "../../../engine/base/range.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { clearLocks } from "../../../client/core/locks/lock-scan.ts";
import { collect } from "../../../client/core/gc/collector.ts";
import { ClientError } from "../../../client/core/errors.ts";
import type { RetryOptions } from "../../../client/core/txn/retries.ts";
import type { Transaction } from "../../../client/core/txn/transaction.ts";
import { Op } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { below, between, shuffled } from "../../base/random.ts";
import { narrate } from "../../base/trace/trace.ts";
import { countOutcome } from "../../checkers/history.ts";
import { show } from "../../checkers/protocol/match.ts";
import { changesData } from "../../checkers/protocol/txn/records.ts";
import { failureOf, PATIENCE, readerOf } from "../../workloads/library.ts";
import { joinAll } from "../../workloads/protocol/round.ts";
import { FaultyClient } from "./client.ts";
import { type Story, valueAt } from "./story.ts";

/** Mutable: one run of a transaction's body. */
export interface Run {
  readonly startTs: bigint;
  readonly writes: Map<Key, string | undefined>;
  /** Keys that no other transaction may change between its start and its commit. */
  readonly unchanged: Set<Key>;
  /** The keys with a pessimistic lock. Such a key counts as unchanged if it was and is absent. */
  readonly locked: Set<Key>;
  /** The values that the transaction has relied on, and that its commit must therefore follow. */
  readonly replaced: Map<Key, string | undefined>;
  /** A timestamp that was issued before the commit began. */
  floorTs: bigint;
  outcome: bigint | "failed" | "undetermined";
}

const textOf = (value: Uint8Array | undefined): string | undefined => value && keyFromBytes(value);

export async function runLibraries(story: Story, collects: boolean): Promise<void> {
  const [runs, late]: [Run[], Promise<unknown>[]] = [[], []];
  if (story.emphasis === "overload") await story.spreadLeaders();
  const lockTtlMs = story.oneOf([300, 300, 1000]);
  const kinds = Array.from({ length: 3 }, (): RetryOptions => {
    const usual = story.emphasis === "serializable" ? "serializable" : "snapshot";
    const isolation = story.oneOf([usual, usual, "serializable"] as const);
    const commit = {
      pessimistic: story.oneIn(2),
      asyncCommit: story.oneIn(2),
      onePC: story.oneIn(2),
    };
    const attempts = story.oneOf([1, 1, 4]);
    return { ...PATIENCE, ...commit, ...readerOf(story.random), isolation, lockTtlMs, attempts };
  });
  const [expires, rarity] = [story.oneIn(3), story.oneOf([8, 20, 60, 1e6])];
  let left = between(story.random, 8, 16);
  const clients = Array.from(
    { length: between(story.random, 2, 4) },
    () => new FaultyClient(story, lockTtlMs, rarity, late),
  );
  const work = async ({ txn, closed }: FaultyClient): Promise<void> => {
    while (!closed.aborted && left-- > 0) {
      const options = story.oneOf(kinds);
      let run = undefined as Run | undefined;
      const body = async (transaction: Transaction): Promise<void> => {
        const { startTs } = transaction;
        run = {
          startTs,
          writes: new Map(),
          unchanged: new Set(),
          locked: new Set(),
          replaced: new Map(),
          floorTs: 0n,
          outcome: "failed",
        };
        runs.push(run);
        await runBody(story, transaction, run, options, expires);
        run.floorTs = story.cluster.stores.pd.lastTs;
      };
      const committing = txn.transactionWithCommitTs(body, options);
      const failure = await failureOf(committing);
      if (failure?.reason === "misuse" || failure?.reason === "refused")
        story.report(failure.message);
      countOutcome(story.world, "part", "transaction", failure ? "refused" : "ok");
      if (run === undefined) continue;
      if (failure?.reason === "undetermined") run.outcome = "undetermined";
      else if (failure === undefined) run.outcome = (await committing).commitTs ?? "failed";
      const text = `transaction ${run.startTs} ${show(options)}: ${failure?.message ?? run.outcome}`;
      narrate(story.world.trace, story.world.timeUs, "client", text);
    }
  };
  const { cluster } = story.connection;
  const collector = async (): Promise<void> => {
    if (!collects) return;
    const plan = { lifeTimeMs: story.oneOf([0, 5, 50]), intervalMs: 0, longestMs: 1e6 };
    for (let pauseMs = 2; pauseMs < 2000; pauseMs *= 3) {
      await story.sleep(below(story.random, 2 * pauseMs));
      await failureOf(collect(cluster, plan, undefined));
    }
  };
  await joinAll([collector(), ...clients.map(work)]);
  story.endFaults();
  while (late.length > 0) await late.pop();
  const isOwn = ({ key }: { readonly key: Key }): boolean => key.startsWith(story.prefix);
  await story.until("all locks to be resolved", 30_000, async () => {
    const now = Timestamp(await story.timestamp());
    const { oldest } = await clearLocks(cluster, now, () => story.backoff(), EVERYWHERE, isOwn);
    return oldest === undefined;
  });
  if (!collects) {
    const committed = runs.filter(({ outcome }) => typeof outcome === "bigint");
    for (const client of clients) await client.meetAgain(committed.map(({ startTs }) => startTs));
    await rollBackAtCommits(story, runs);
  }
  story.rows = new Map(
    story.keys.map((key) => [key, { locks: [], writes: story.writesOf(key), fallbacks: [] }]),
  );
  for (const run of runs) {
    const problem = problemOf(story, run);
    story.report(
      problem && `transaction ${run.startTs} ${problem}`,
      problem && show([...story.rows]),
    );
  }
}

/** A calculated commit ts can be the start ts of a transaction that never locks its primary. */
async function rollBackAtCommits(story: Story, runs: readonly Run[]): Promise<void> {
  for (const key of story.someOf(story.keys, 2)) {
    const lockTs = story.writesOf(key)[below(story.random, 2)]?.commitTs;
    if (lockTs === undefined || runs.some(({ startTs }) => startTs === lockTs)) continue;
    await story.send(key, "KvCheckTxnStatus", {
      primaryKey: key,
      lockTs,
      rollbackIfNotExist: true,
    });
  }
}

async function runBody(
  story: Story,
  transaction: Transaction,
  { startTs, writes, unchanged, locked, replaced }: Run,
  { pessimistic, isolation }: RetryOptions,
  expires: boolean,
): Promise<void> {
  const seen = new Set<Key>();
  const note = (
    keys: readonly Key[],
    pairs: readonly { key: Uint8Array; value: Uint8Array }[],
  ): void => {
    for (const key of keys) {
      const found = textOf(pairs.find((pair) => keyFromBytes(pair.key) === key)?.value);
      if (writes.has(key))
        story.expect("a read of an own write", [found ?? "none"], [writes.get(key) ?? "none"]);
      else story.noteRead("a transaction's read", key, startTs, (value) => value === found);
      if (!writes.has(key) && !replaced.has(key)) seen.add(key);
    }
  };
  // With a single write, most conflicts are left to the validation of the reads.
  const readsMost = story.emphasis === "serializable";
  const commonest = readsMost ? ["scan"] : ["none", "none"];
  for (const key of shuffled(story.random, story.someOf(story.keys, readsMost ? 1 : 3))) {
    const [bytes, some] = [keyToBytes(key), story.someOf(story.keys)];
    const read = story.oneOf([...commonest, "get", "batch", "scan"]);
    const value = read === "get" ? await transaction.get(bytes) : undefined;
    if (read === "get") note([key], value ? [{ key: bytes, value }] : []);
    if (read === "batch") note(some, await transaction.batchGet(some.map(keyToBytes)));
    if (read === "scan") {
      const [pairs, prefix] = [[], keyToBytes(story.prefix)] as [
        { key: Uint8Array; value: Uint8Array }[],
        Uint8Array,
      ];
      const how = { prefix, reverse: story.oneIn(2), pageSize: story.oneOf([1, 2, 100]) };
      for await (const pair of transaction.scan(how)) pairs.push(pair);
      note(story.keys, pairs);
      if (readsMost) await transaction.get(bytes);
    }
    const write = story.oneOf(["put", "put", "put", "delete", "insert", "lock"]);
    if (pessimistic === true && write !== "lock" && story.oneIn(2))
      replaced.set(key, textOf(await transaction.getForUpdate(bytes)));
    const next = write === "put" || write === "insert" ? story.value() : undefined;
    const options = expires && story.oneIn(2) ? { expireInMs: story.oneOf([1, 5, 30, 500]) } : {};
    if (write === "lock") await transaction.lockKeys([bytes]);
    else if (write === "delete") await transaction.delete(bytes);
    else await transaction[write](bytes, next!, options);
    if (write !== "lock") writes.set(key, textOf(next));
    if (write === "insert") replaced.set(key, undefined);
    if (pessimistic === true) locked.add(key);
    if (seen.has(key) || pessimistic !== true) unchanged.add(key);
    if (story.oneIn(30)) await story.sleep(below(story.random, 1000));
  }
  if (isolation === "serializable") for (const key of seen) unchanged.add(key);
  if (story.oneIn(15)) throw new ClientError("cancelled", "the body rolls back");
}

export function problemOf({ rows }: Pick<Story, "rows">, run: Run): string | undefined {
  const { startTs, writes, unchanged, replaced, floorTs, outcome } = run;
  const versions = (key: Key) => rows!.get(key)!.writes.filter(changesData);
  const found = [...writes].flatMap(([key, value]) =>
    value ? versions(key).filter((one) => one.value === value) : [],
  );
  const commitTs = typeof outcome === "bigint" ? outcome : found[0]?.commitTs;
  if (commitTs === undefined) return undefined;
  if (outcome === "failed") return `has failed, but is committed at ${commitTs}`;
  if (commitTs <= floorTs) return `commits at ${commitTs}, and ${floorTs} was issued before`;
  if (found.some((one) => one.commitTs !== commitTs)) return "has several commit timestamps";
  for (const [key, value] of writes) {
    const own = versions(key).find((one) => one.commitTs === commitTs);
    if (own?.op !== (value === undefined ? Op.Del : Op.Put) || own.value !== (value ?? ""))
      return `is committed at ${commitTs} without its write of ${show(key)}`;
  }
  const before = (key: Key) => versions(key).filter((one) => one.commitTs < commitTs);
  for (const key of unchanged) {
    const missed = before(key).find((one) => one.commitTs > startTs);
    const isAbsent =
      (valueAt(before(key), startTs) ?? valueAt(before(key), commitTs)) === undefined;
    if (missed !== undefined && !(run.locked.has(key) && isAbsent))
      return `commits at ${commitTs}, and has missed ${show(missed)}`;
  }
  for (const [key, value] of replaced) {
    // The value may expire while it is locked.
    const isLast = value !== undefined && value === before(key)[0]?.value;
    if (!isLast && value !== valueAt(before(key), commitTs))
      return `commits at ${commitTs}, and has relied on an older value of ${show(key)}`;
  }
  return undefined;
}
