/**
 * A client that writes, deletes and reads its own keys, and sometimes flashes their range back to
 * an earlier read. The keys must then have their earlier values, and the versions in between must
 * stay readable.
 */
import { type Key, keyFromBytes } from "../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../engine/base/memcomparable.ts";
import { within } from "../../engine/base/range.ts";
import { Backoff } from "../../engine/client/backoff.ts";
import type { Cluster } from "../../engine/client/cluster.ts";
import { clearLocks } from "../../engine/client/collector.ts";
import { ClientError } from "../../engine/client/errors.ts";
import type { Ports } from "../../engine/client/ports.ts";
import type { Transaction } from "../../engine/client/transaction.ts";
import type { TxnClient } from "../../engine/client/txn-client.ts";
import {
  FlashbackToVersionRequest,
  PrepareFlashbackToVersionRequest,
  SplitRegionRequest,
} from "../../engine/protocol/gen/kvrpcpb.ts";
import { passed, violated } from "../checkers/verdict.ts";
import { decide, pickKey, pickNamed } from "../base/decisions/choices.ts";
import { seededDraws } from "../base/decisions/decisions.ts";
import type { Client, World } from "../kernel/world.ts";
import { chance, MEDIAN, pick, type Random } from "../base/random.ts";
import { asyncClient } from "./async-client.ts";
import { countOutcome } from "../checkers/history.ts";
import { failureOf, libraryOf, type Mix, mixOf, modeOf, PATIENCE } from "./library.ts";
import { tidbPrefix } from "../cluster/keyspaces.ts";
import { holdGc } from "./gc-hold.ts";
import type { ClientContext, Counts, WorkloadDefinition } from "./definition.ts";

/** What all keys held at a timestamp, as it was read. */
interface Moment {
  readonly timestamp: bigint;
  readonly held: ReadonlyMap<string, string>;
}

/** Mutable: one for each client. */
interface FlashbackUser {
  readonly world: World;
  readonly name: string;
  readonly ports: Ports;
  readonly cluster: Cluster;
  readonly txn: TxnClient;
  readonly mix: Mix;
  readonly hasGc: boolean;
  /** Of the operation under way. */
  random: Random;
  /** Keys in use, and keys with an undetermined write, which are only read. */
  readonly keys: string[];
  readonly retired: string[];
  /** Of the keys as they are now. */
  moments: Moment[];
  lastValue: number;
  splits: number;
}

const KEYS = 6;
const MOST_SPLITS = 2;
const MOMENTS = 4;
/** Values above 255 bytes are stored outside the write record. */
const LENGTHS: readonly number[] = [4, 4, 300];
const REPEATABLE = { timeoutMs: PATIENCE.timeoutMs, repeatable: true } as const;
const RETRY_MS = 100;

export const flashbackRange = (
  world: World,
  name: string,
): { readonly start: Key; readonly end: Key } => ({
  start: `${tidbPrefix(world)}bank+${name}/` as Key,
  end: `${tidbPrefix(world)}bank+${name}0` as Key,
});

const keyOf = (world: World, name: string, i: number): string =>
  `${flashbackRange(world, name).start}${i}`;

export const FLASHBACK: WorkloadDefinition<Counts<"flashbackUsers" | "collectors">> = {
  count: ({ flashbackUsers = 0 }) => flashbackUsers,
  client: flashbackClient,
  features: { flashback: { enable: { flashbackUsers: 1 }, happened: /^rewind$/ } },
};

function flashbackClient(context: ClientContext<Counts<"collectors">>): Client {
  const { world, node, name, thinkUs, workload } = context;
  const mix = mixOf(seededDraws(world.decisions, `client/${name}`));
  return asyncClient(world, node, name, async (ports, operate) => {
    const keys = Array.from({ length: KEYS }, (_, i) => keyOf(world, name, i));
    const flashbackUser: FlashbackUser = {
      world,
      name,
      ports,
      mix,
      hasGc: Boolean(workload.collectors),
      keys,
      ...libraryOf(world, ports),
      random: MEDIAN,
      retired: [],
      moments: [],
      lastValue: 0,
      splits: 0,
    };
    await operate(thinkUs, (random) => {
      flashbackUser.random = random;
      return pickNamed(random, "kind", ACTS, (act) => act.name)(flashbackUser);
    });
  });
}

/** Writes or deletes a few keys. */
async function change(flashbackUser: FlashbackUser): Promise<void> {
  const { world, name, txn, random, mix, keys } = flashbackUser;
  const chosen = keys.filter((key) => decide(random, key, chance(random, 400_000)));
  const values = chosen.map(() => {
    flashbackUser.lastValue += 1;
    const value = String(flashbackUser.lastValue).padEnd(pick(random, LENGTHS));
    return chance(random, 300_000) ? undefined : value;
  });
  const body = async (transaction: Transaction): Promise<void> => {
    for (const [i, key] of chosen.entries()) {
      const value = values[i];
      if (value === undefined) await transaction.delete(key, PATIENCE);
      else await transaction.put(key, value, PATIENCE);
    }
  };
  const { options } = modeOf(random, mix);
  const failure = await failureOf(txn.transaction(body, { ...options, ...PATIENCE }));
  const isUnknown = failure?.reason === "undetermined";
  const outcome = failure === undefined ? "ok" : isUnknown ? "unknown" : "refused";
  countOutcome(world, name, "change", outcome);
  if (!isUnknown) return;
  for (const key of chosen) keys[keys.indexOf(key)] = `${key}+`;
  flashbackUser.retired.push(...chosen);
  flashbackUser.moments = [];
}

/** Reads all keys as of `timestamp`, or now; undefined where that fails. */
async function look(flashbackUser: FlashbackUser, timestamp?: bigint): Promise<Moment | undefined> {
  const { world, name, txn, keys, retired } = flashbackUser;
  let moment: Moment | undefined;
  const read = async (): Promise<void> => {
    const snapshot = await txn.snapshot(timestamp, PATIENCE);
    const pairs = await snapshot.batchGet([...keys, ...retired], PATIENCE);
    const held = new Map(
      pairs.map(({ key, value }) => [keyFromBytes(key) as string, keyFromBytes(value) as string]),
    );
    moment = { timestamp: snapshot.timestamp, held };
  };
  const failure = await failureOf(read());
  countOutcome(world, name, "look back", failure === undefined ? "ok" : "refused");
  return moment;
}

/** Records the current values and protects all recorded ones from GC. False if that fails. */
async function remember(flashbackUser: FlashbackUser): Promise<boolean> {
  const moment = await look(flashbackUser);
  if (moment === undefined) return false;
  const { world, name, cluster, hasGc } = flashbackUser;
  const moments = [...flashbackUser.moments, moment].slice(-MOMENTS);
  const isKept =
    !hasGc ||
    (await failureOf(holdGc(world, cluster, name, moments[0]!.timestamp - 1n))) === undefined;
  flashbackUser.moments = isKept ? moments : [];
  return isKept;
}

const recall = async (flashbackUser: FlashbackUser): Promise<void> =>
  void (await remember(flashbackUser));

/** Flashes back to a recorded snapshot, then verifies all snapshots. */
async function rewind(flashbackUser: FlashbackUser): Promise<void> {
  const { world, name, random } = flashbackUser;
  if (!(await remember(flashbackUser))) return;
  const { moments } = flashbackUser;
  if (moments.length < 2) return;
  const moment = pick(random, moments.slice(0, -1));
  await flashBackTo(flashbackUser, moment.timestamp);
  countOutcome(world, name, "rewind", "ok");
  const now = await look(flashbackUser);
  if (now !== undefined) compare(flashbackUser, now, moment);
  for (const past of moments) {
    const again = await look(flashbackUser, past.timestamp);
    if (again !== undefined) compare(flashbackUser, again, past);
  }
}

type Caller = Pick<FlashbackUser, "world" | "name" | "ports" | "cluster" | "txn">;

/** Flashes the caller's range back, however long that takes. GC must not pass `version`. */
export async function flashBackTo(caller: Caller, version: bigint): Promise<void> {
  await untilDone(caller, () => commitRest(caller));
  await untilDone(caller, () => flashBack(caller, version));
}

/** Retries after any failure. */
async function untilDone({ ports }: Caller, attempt: () => Promise<void>): Promise<void> {
  while ((await failureOf(attempt())) !== undefined) await ports.clock.sleep(RETRY_MS, undefined);
}

/**
 * As in TiKV, a flashback also rolls back the leftover locks of committed transactions, so resolve
 * them first. Reads may have bypassed them.
 */
export async function commitRest({ world, name, ports, cluster, txn }: Caller): Promise<void> {
  const step = (): Backoff => new Backoff(ports, PATIENCE.timeoutMs, undefined);
  const { start, end } = flashbackRange(world, name);
  const places = { start: encodeMemcomparable(start), end: encodeMemcomparable(end) };
  await clearLocks(cluster, await txn.timestamp(PATIENCE), step, places);
}

/**
 * Starts over if a split or another flashback interferes, because nothing else reopens a prepared
 * region.
 */
async function flashBack(caller: Caller, version: bigint): Promise<void> {
  const startTs = await insist(caller, () => caller.txn.timestamp(PATIENCE));
  await insist(caller, () => prepare(caller, startTs, version));
  await insist(caller, () => finish(caller, startTs, version));
}

/** Retries until success or rejection. */
async function insist<T>({ ports }: Caller, attempt: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if (!(error instanceof ClientError) || error.reason === "refused") throw error;
      await ports.clock.sleep(RETRY_MS, undefined);
    }
  }
}

function prepare(caller: Caller, startTs: bigint, version: bigint): Promise<void> {
  return everywhere(caller, async (backoff, located, startKey, endKey) => {
    const sent = await caller.cluster.sendTo(backoff, located, REPEATABLE, (context) => ({
      method: "KvPrepareFlashbackToVersion",
      request: PrepareFlashbackToVersionRequest.make({
        context,
        startKey,
        endKey,
        startTs,
        version,
      }),
    }));
    return sent.type === "moved" ? undefined : sent.response.error;
  });
}

/** Uses a new timestamp per attempt, since a calculated commit_ts may have intervened. */
async function finish(caller: Caller, startTs: bigint, version: bigint): Promise<void> {
  const commitTs = await caller.txn.timestamp(PATIENCE);
  await everywhere(caller, async (backoff, located, startKey, endKey) => {
    const sent = await caller.cluster.sendTo(backoff, located, REPEATABLE, (context) => ({
      method: "KvFlashbackToVersion",
      request: FlashbackToVersionRequest.make({
        context,
        startKey,
        endKey,
        startTs,
        commitTs,
        version,
      }),
    }));
    return sent.type === "moved" ? undefined : sent.response.error;
  });
}

type Located = Parameters<Cluster["sendTo"]>[1];

/** Runs in each region of the range. Undefined means reload the region; a string is a rejection. */
async function everywhere(
  { world, name, ports, cluster }: Caller,
  act: (backoff: Backoff, at: Located, start: Key, end: Key) => Promise<string | undefined>,
): Promise<void> {
  const { start, end } = flashbackRange(world, name);
  const backoff = new Backoff(ports, PATIENCE.timeoutMs, undefined);
  for (let from = start; from < end;) {
    const located = await cluster.locate(backoff, from);
    const part = within({ start: from, end }, located);
    const problem = await act(backoff, located, part.start, part.end);
    if (problem === undefined) continue;
    if (problem !== "") throw new ClientError("refused", problem);
    from = part.end;
  }
}

function compare({ world, name, keys }: FlashbackUser, found: Moment, wanted: Moment): void {
  for (const key of keys) {
    const [seen, was] = [found.held.get(key), wanted.held.get(key)];
    if (seen === was) continue;
    const text = (value: string | undefined): string => value?.trim() ?? "nothing";
    violated(
      world,
      "flashbacks",
      `${name} reads ${text(seen)} under ${key} at ${found.timestamp}, where there was ` +
        `${text(was)} at ${wanted.timestamp}, to which it was flashed back`,
      { nodes: [name] },
    );
    return;
  }
  passed(world, "flashbacks");
}

/** Splits the range. */
async function divide(flashbackUser: FlashbackUser): Promise<void> {
  const { world, name, ports, cluster, random } = flashbackUser;
  if (flashbackUser.splits >= MOST_SPLITS) return;
  const nth = pickKey(random, KEYS, (i) => keyOf(world, name, i));
  const key = keyOf(world, name, nth) as Key;
  const backoff = new Backoff(ports, PATIENCE.timeoutMs, undefined);
  const sent = cluster.send(backoff, key, REPEATABLE, (context) => ({
    method: "SplitRegion",
    request: SplitRegionRequest.make({ context, splitKeys: [key] }),
  }));
  const failure = await failureOf(sent);
  countOutcome(world, name, "split", failure === undefined ? "ok" : "unknown");
  if (failure === undefined) flashbackUser.splits += 1;
}

const ACTS = [
  [8, change],
  [5, recall],
  [2, rewind],
  [1, divide],
] as const;
