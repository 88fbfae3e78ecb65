/**
 * Transactions of the client library, whose clients stall or die between any two requests. Their
 * outcomes are compared with what the stores have committed.
 */
import { type Key, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import { EVERYWHERE } from "../../../engine/base/range.ts";
import { physicalOf, Timestamp } from "../../../engine/base/timestamp.ts";
import { clearLocks, collect } from "../../../engine/client/collector.ts";
import { ClientError } from "../../../engine/client/errors.ts";
import type { RetryOptions } from "../../../engine/client/retries.ts";
import type { Transaction } from "../../../engine/client/transaction.ts";
import {
  Assertion,
  GetResponse,
  KeyError,
  LockInfo,
  Op,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import { below, between, shuffled } from "../../base/random.ts";
import { narrateNow } from "../../base/trace/trace.ts";
import { countOutcome } from "../../checkers/history.ts";
import { show } from "../../checkers/protocol/match.ts";
import { changesData } from "../../checkers/protocol/txn/records.ts";
import {
  boundedCommits,
  boundOf,
  failureOf,
  libraryOf,
  PATIENCE,
  readerOf,
} from "../../workloads/library.ts";
import { joinAll } from "../../workloads/protocol/round.ts";
import { type Story, valueAt } from "./story.ts";
import type { Transport } from "../../../engine/client/ports.ts";
import { Ending } from "../../../engine/client/signals.ts";
import type { TxnClient } from "../../../engine/client/txn-client.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { exemptHeartbeats, noteDropped } from "../../checkers/heartbeats.ts";
import { answerOf } from "../../kernel/endpoints.ts";
import { storeAt } from "../../workloads/async-client.ts";
import { unloggedFaults } from "../../checkers/client/ended-transactions.ts";

/** Mutable: one run of a transaction's body. */
export interface Run {
  readonly startTs: bigint;
  readonly writes: Map<Key, string | undefined>;
  /** Keys that no other transaction may change between its start and its commit. */
  readonly unchanged: Set<Key>;
  /** Its pessimistic locks. Under one, a key that was and is absent counts as unchanged. */
  readonly locked: Set<Key>;
  /** What it has relied on: the value that its commit must follow. */
  readonly replaced: Map<Key, string | undefined>;
  /** Issued before its commit began. */
  floorTs: bigint;
  outcome: bigint | "failed" | "undetermined";
}

type Pair = { key: Uint8Array; value: Uint8Array };

const textOf = (value: Uint8Array | undefined): string | undefined => value && keyFromBytes(value);

export async function runLibraries(story: Story, collects: boolean): Promise<void> {
  const [runs, late]: [Run[], Promise<unknown>[]] = [[], []];
  const lockTtlMs = story.oneOf([300, 300, 1000]);
  const kinds = Array.from({ length: 3 }, (): RetryOptions => {
    const isolation = story.oneOf(["snapshot", "snapshot", "serializable"]);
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
      narrateNow(story.world, "client", text);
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
    if (problem === undefined) story.report(undefined);
    else story.report(`transaction ${run.startTs} ${problem}`, show([...story.rows]));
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
  const note = (keys: readonly Key[], pairs: readonly Pair[]): void => {
    for (const key of keys) {
      const found = textOf(pairs.find((pair) => keyFromBytes(pair.key) === key)?.value);
      if (writes.has(key))
        story.expect("a read of an own write", [found ?? "none"], [writes.get(key) ?? "none"]);
      else story.noteRead("a transaction's read", key, startTs, (value) => value === found);
      if (!writes.has(key) && !replaced.has(key)) seen.add(key);
    }
  };
  for (const key of shuffled(story.random, story.someOf(story.keys, 3))) {
    const [bytes, some] = [keyToBytes(key), story.someOf(story.keys)];
    const read = story.oneOf(["none", "none", "get", "batch", "scan"]);
    const value = read === "get" ? await transaction.get(bytes) : undefined;
    if (read === "get") note([key], value ? [{ key: bytes, value }] : []);
    if (read === "batch") note(some, await transaction.batchGet(some.map(keyToBytes)));
    if (read === "scan") {
      const pairs: Pair[] = [];
      const prefix = keyToBytes(story.prefix);
      const how = { prefix, reverse: story.oneIn(2), pageSize: story.oneOf([1, 2, 100]) };
      for await (const pair of transaction.scan(how)) pairs.push(pair);
      note(story.keys, pairs);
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

const FAULTS = ["stall", "stall", "stall", "die", "late", "repeat", "lose"] as const;

/** A client of the library that stalls, dies, or loses, delays or repeats one call in `rarity`. */
class FaultyClient {
  readonly txn: TxnClient;
  readonly closed: Ending = new Ending();
  readonly #story: Story;
  /** The primary keys of the transactions whose status it has asked for. */
  readonly #asked = new Map<bigint, Key>();
  #hasFaults = true;
  /** The lock that the next get meets, and the transactions that the last get took as committed. */
  #locked: LockInfo | undefined;
  #committed: readonly bigint[] = [];

  /** Adds to `late` the calls that may outlive their transaction. */
  constructor(story: Story, ttlMs: number, rarity: number, late: Promise<unknown>[]) {
    const { world, random } = (this.#story = story);
    const [ports, client] = story.cluster.connect(`client ${story.id}/${below(random, 1000)}`);
    const lost = answerOf<never>({ type: "lost" });
    const tikv: Transport["tikv"] = async (address, call, options) => {
      const { method, request } = call;
      if (rarity > 1000) story.report(lockTtlProblem(call, story.cluster.stores.pd.lastTs, ttlMs));
      if (method === "KvCheckTxnStatus") this.#asked.set(request.lockTs, request.primaryKey);
      if (method === "KvGet") this.#committed = request.context?.committedLocks ?? [];
      if (method === "KvGet" && this.#locked !== undefined) {
        const response = GetResponse.make({ error: KeyError.make({ locked: this.#locked }) });
        this.#locked = undefined;
        return { ok: true, reply: { method, response } };
      }
      const fault = this.#hasFaults && story.oneIn(rarity) && story.oneOf(FAULTS);
      const delayMs = below(random, story.oneOf([10, 4 * ttlMs]));
      const text = `${client.name}: ${fault} ${method} (${delayMs} ms)`;
      if (fault) narrateNow(world, "fault", text);
      if (fault) unloggedFaults(world).count += 1;
      if (fault === "die") this.closed.abort();
      if (fault === "stall") {
        world.pausedClients.set(client, world.timeUs + 1000 * delayMs);
        exemptHeartbeats(world, client, world.timeUs + 1000 * delayMs);
        await ports.clock.sleep(0, undefined);
      }
      const deliver = (): Promise<unknown> => story.connection.call(storeAt(world, address)!, call);
      if (fault === "late" || fault === "repeat") late.push(story.sleep(delayMs).then(deliver));
      if (this.closed.aborted || fault === "late") return lost;
      const answering = ports.transport.tikv(address, call, options);
      late.push(answering);
      if (fault !== "lose") return answering;
      await answering;
      noteDropped(world, call);
      return lost;
    };
    const own = { ...ports, closed: this.closed, transport: { ...ports.transport, tikv } };
    this.txn = libraryOf(world, boundedCommits(own, boundOf(random))).txn;
  }

  /**
   * Shows it another lock of each transaction that it has asked about. The checker of the commit
   * protocol then sees whether it has cached a status that was not final.
   */
  async meetAgain(committed: readonly bigint[]): Promise<void> {
    this.#hasFaults = false;
    for (const [lockVersion, key] of this.closed.aborted ? [] : this.#asked) {
      const snapshot = await this.txn.snapshot();
      this.#locked = LockInfo.make({ key, primaryLock: key, lockVersion });
      await snapshot.get(keyToBytes(key));
      const isWrong = committed.includes(lockVersion) && !this.#committed.includes(lockVersion);
      this.#story.report(isWrong ? `a client reads past the commit of ${lockVersion}` : undefined);
    }
  }
}

/** Why the lock that a call asks for would expire too soon after `nowTs`, if it would. */
export function lockTtlProblem(
  { method, request }: TikvCall,
  nowTs: Timestamp,
  ttlMs: number,
): string | undefined {
  if (method !== "KvPrewrite" && method !== "KvPessimisticLock") return undefined;
  // A request for a key that must both exist and not exist only waits in the store's queue.
  const mustExist = method === "KvPessimisticLock" && request.lockOnlyIfExists;
  if (mustExist && request.mutations.every(({ assertion }) => assertion === Assertion.NotExist))
    return undefined;
  const leftMs = physicalOf(Timestamp(request.startVersion)) + request.lockTtl - physicalOf(nowTs);
  return leftMs > ttlMs / 2 ? undefined : `a client asks for a lock that lives ${leftMs} ms`;
}
