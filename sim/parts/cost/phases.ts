/** What the client and the operator do in each phase of the cost scenario. */
import { Key, keyFromBytes, prefixEnd } from "../../../engine/base/bytes.ts";
import { takeBackup } from "../../../backup/core/backup.ts";
import { openChain } from "../../../backup/core/chain.ts";
import { restoreBackup } from "../../../backup/core/restore.ts";
import { collect, DEFAULT_PLAN } from "../../../client/core/gc/collector.ts";
import { isJoined, replicas } from "../../../engine/store/index.ts";
import { below, type Random, shuffled } from "../../base/random.ts";
import { orderLeader } from "../../cluster/admin.ts";
import { crash, restart, startLater } from "../../kernel/machines/process.ts";
import { crcDigest } from "../../workloads/backup/directory.ts";
import { markOf } from "../../workloads/backup/host.ts";
import { type CostCluster, repeat, TIMEOUT_MS } from "./cluster.ts";
import { DATA_PREFIX, isValueOf, keyOf, ROW_BYTES, type Table, valueOf } from "./rows.ts";
import { scaled } from "./scale.ts";

/** None of these grows with the data. */
export const COUNTS = {
  /** The adjacent rows of a load's transaction, and the transactions per progress record. */
  batchRows: 16,
  progressEvery: 16,
  enclosedRows: 112,
  gets: 200,
  hotRows: 40,
  scannedRows: 2000,
  shortScans: 40,
  shortScanRows: 10,
  updates: 16,
  transactions: 40,
  callers: 32,
  bursts: 8,
  jobs: 2048,
  polls: 64,
  /** Six runs, which is one more than the places above the last level. */
  flushes: 24,
  /** So many puts of `STATE_BYTES` fill a memtable. */
  overwrites: 16,
  idleSeconds: 60,
  downSeconds: 5,
} as const;

const LOAD_BYTES_PER_SECOND: number = scaled(20e6);
const STATE_BYTES: number = 32 << 10;
const UPDATE_SECONDS = 4;
const GETS_PER_SECOND = 4;

export interface Context {
  readonly site: CostCluster;
  readonly random: Random;
  /** The number of rows that each of the two loads writes. */
  readonly rows: number;
}

export interface Phase {
  /** The phase is left out unless this other one has run before it. */
  readonly needs?: PhaseName;
  /** The phase writes nothing, so no background work is awaited. */
  readonly isReadOnly?: true;
  readonly run: (context: Context) => Promise<unknown>;
}

export type PhaseName =
  | "enclosed table"
  | "sorted load"
  | "cold gets"
  | "absent gets"
  | "hot gets"
  | "cached gets"
  | "batch get"
  | "long scans"
  | "short scans"
  | "random load"
  | "full backup"
  | "few updates"
  | "incremental backup"
  | "gc"
  | "idle"
  | "transactions"
  | "concurrent puts"
  | "raw keys"
  | "watch"
  | "queue"
  | "queue gc"
  | "restart"
  | "move"
  | "restore"
  | "polls"
  | "many flushes";

const PATIENT = { timeoutMs: TIMEOUT_MS };
const SHORT_VALUE = valueOf("sorted", 1);
const RESTORED = Key("restored/");

const reading = (run: Phase["run"]): Phase => ({ needs: "sorted load", isReadOnly: true, run });

/** The phases, in the order in which they run. */
export const PHASES: Readonly<Record<PhaseName, Phase>> = {
  "enclosed table": { run: enclosedTable },
  "sorted load": { run: (context) => load(context, "sorted") },
  "cold gets": reading(({ site, random, rows }) =>
    repeat(COUNTS.gets, 1, () => get(site, below(random, rows))),
  ),
  "absent gets": reading(({ site, random, rows }) =>
    repeat(COUNTS.gets, 1, async () => {
      const value = await site.txn.get(`${keyOf("sorted", below(random, rows))}?`);
      site.expect(value === undefined, "a key that was never written is absent");
    }),
  ),
  "hot gets": reading(hotGets),
  "cached gets": { ...reading(hotGets), needs: "hot gets" },
  "batch get": reading(async ({ site, rows }) => {
    const keys = numbers(COUNTS.gets).map((i) => keyOf("sorted", spread(i, COUNTS.gets, rows)));
    site.expect((await site.txn.batchGet(keys)).length === keys.length, "a batch finds its rows");
  }),
  "long scans": reading(async ({ site, rows }) => {
    await scan(site, 0, COUNTS.scannedRows, false);
    await scan(site, rows - 1, COUNTS.scannedRows, true);
  }),
  "short scans": reading(({ site, random, rows }) =>
    repeat(COUNTS.shortScans, 1, () =>
      scan(site, below(random, rows - COUNTS.shortScanRows), COUNTS.shortScanRows, false),
    ),
  ),
  "random load": { run: (context) => load(context, "random") },
  "full backup": {
    needs: "sorted load",
    run: (context) => besideGets(context, backUp(context.site, "full", [])),
  },
  "few updates": {
    needs: "sorted load",
    run: ({ site, rows }) =>
      repeat(COUNTS.updates, 1, async (i) => {
        // Each flush then spans most of the table.
        const row = spread((7 * i) % COUNTS.updates, COUNTS.updates, rows);
        await site.txn.put(keyOf("sorted", row), valueOf("sorted", row));
        await site.sleep(UPDATE_SECONDS);
      }),
  },
  "incremental backup": {
    needs: "full backup",
    run: ({ site }) => backUp(site, "increment", ["full"]),
  },
  gc: { run: ({ site }) => collectGarbage(site) },
  idle: {
    needs: "gc",
    isReadOnly: true,
    run: ({ site }) => Promise.all([collectGarbage(site), site.sleep(COUNTS.idleSeconds)]),
  },
  transactions: { needs: "sorted load", run: transactions },
  "concurrent puts": {
    run: ({ site }) =>
      repeat(COUNTS.bursts * COUNTS.callers, COUNTS.callers, (i) =>
        site.txn.put(keyOf("traces", i), SHORT_VALUE),
      ),
  },
  "raw keys": { run: rawKeys },
  watch: { run: watch },
  queue: { run: queue },
  "queue gc": { needs: "queue", run: ({ site }) => collectGarbage(site) },
  restart: { run: restartStore },
  move: { needs: "sorted load", run: (context) => besideGets(context, replaceStore(context.site)) },
  restore: { needs: "full backup", run: restore },
  polls: { run: polls },
  "many flushes": { needs: "sorted load", run: manyFlushes },
};

const numbers = (length: number): number[] => Array.from({ length }, (_, i) => i);

/** Row `i` of `count` that lie evenly in a table, with the usual share of long values. */
const spread = (i: number, count: number, rows: number): number =>
  4 * Math.floor((i * rows) / count / 4) + (i % 4);

/** One flush makes a table. The next has a key on each side of it, so the two are merged. */
async function enclosedTable({ site }: Context): Promise<void> {
  const { enclosedRows } = COUNTS;
  const write = (rows: readonly number[]): Promise<void> =>
    site.txn.transaction(async (t) => {
      for (const row of rows) await t.put(`config/${1000 + row}`, valueOf("sorted", 4 * row + 1));
    });
  await write(numbers(enclosedRows - 1).slice(1));
  await site.settle();
  await write([0, enclosedRows - 1]);
}

/** A sorted load also records its progress under one key, so that all its flushes overlap. */
async function load({ site, random, rows }: Context, table: Table): Promise<void> {
  const { batchRows, progressEvery } = COUNTS;
  const batches = numbers(rows / batchRows);
  for (const batch of table === "sorted" ? batches : shuffled(random, batches)) {
    const pause = site.sleep((batchRows * ROW_BYTES) / LOAD_BYTES_PER_SECOND);
    await site.txn.transaction(async (t) => {
      for (let row = batch * batchRows; row < (batch + 1) * batchRows; row++)
        await t.put(keyOf(table, row), valueOf(table, row));
    }, PATIENT);
    if (table === "sorted" && batch % progressEvery === 0)
      await site.txn.put(`${DATA_PREFIX}sorted`, valueOf(table, batch), PATIENT);
    await pause;
  }
}

async function get(site: CostCluster, row: number, prefix: string = ""): Promise<void> {
  const value = await site.txn.get(prefix + keyOf("sorted", row));
  site.expect(isValueOf("sorted", row, value), `row ${row} has its value`);
}

/** The blocks of the hot rows take about a third of the cache. */
function hotGets({ site, rows }: Context): Promise<void> {
  const { gets, hotRows } = COUNTS;
  return repeat(gets, 1, (i) => get(site, spread(i % hotRows, hotRows, rows)));
}

async function scan(
  site: CostCluster,
  first: number,
  limit: number,
  reverse: boolean,
): Promise<void> {
  const range = reverse ? { end: keyOf("sorted", first + 1) } : { start: keyOf("sorted", first) };
  let found = 0;
  for await (const { value } of site.txn.scan({ ...range, limit, reverse }))
    if (isValueOf("sorted", reverse ? first - found : first + found, value)) found += 1;
  site.expect(found === limit, `a scan from row ${first} finds ${limit} rows`);
}

/** Reads rows until `work` has ended, and counts the longest wait. */
async function besideGets({ site, random, rows }: Context, work: Promise<unknown>): Promise<void> {
  const state = { hasEnded: false, slowestUs: 0 };
  const read = async (): Promise<void> => {
    while (!state.hasEnded) {
      const { timeUs } = site.world;
      await get(site, below(random, rows));
      state.slowestUs = Math.max(state.slowestUs, site.world.timeUs - timeUs);
      await site.sleep(1 / GETS_PER_SECOND);
    }
  };
  await Promise.all([read(), work.finally(() => (state.hasEnded = true))]);
  site.usage.add("client.slowestGetMs", Math.ceil(state.slowestUs / 1000));
}

function backUp(site: CostCluster, path: string, bases: readonly string[]): Promise<unknown> {
  const start = Key(DATA_PREFIX);
  return takeBackup(site.backupRun(), {
    directory: site.directory(path),
    range: { start, end: prefixEnd(start) },
    bases: bases.map((base) => site.directory(base)),
    mark: markOf(site.world),
    resume: false,
    verify: false,
  });
}

async function restore({ site, rows }: Context): Promise<void> {
  const chain = await openChain(site.directory("full"), [], crcDigest);
  const request = { chain, addPrefix: RESTORED, resume: false, verify: false };
  const { keys } = await restoreBackup(site.backupRun(), request);
  site.expect(keys % rows === 1, "whole tables and the progress record are restored");
  await get(site, rows - 1, RESTORED);
}

/** Moves the safe point to a second ago, and waits until all stores have swept up to it. */
async function collectGarbage(site: CostCluster): Promise<void> {
  const plan = { ...DEFAULT_PLAN, lifeTimeMs: 1000, intervalMs: 1000 };
  const round = await collect(site.cluster, plan, undefined);
  await site.until(() =>
    site.world.stores.every(
      ({ state }) =>
        state === undefined ||
        (state.gc.safePoint >= round!.target && state.gc.round === undefined),
    ),
  );
}

/** Each reads and writes a new key in the first region and in the last. Half are pessimistic. */
function transactions({ site }: Context): Promise<void> {
  return repeat(COUNTS.transactions, 1, async (i) => {
    const pessimistic = i % 2 === 1;
    await site.txn.transaction(
      async (t) => {
        for (const key of [keyOf("credit", i), keyOf("totals", i)]) {
          await (pessimistic ? t.getForUpdate(key) : t.get(key));
          await t.put(key, SHORT_VALUE);
        }
      },
      { pessimistic },
    );
  });
}

/** Single puts, one batch of as many, a get for each of the first, and a scan of all. */
async function rawKeys({ site }: Context): Promise<void> {
  const { raw } = site;
  const count = COUNTS.transactions;
  const name = (i: number): string => `raw/${1000 + i}`;
  await repeat(count, 1, (i) => raw.put(name(i), SHORT_VALUE));
  await raw.batchPut(numbers(count).map((i) => [name(count + i), SHORT_VALUE] as const));
  await repeat(count, 1, async (i) =>
    site.expect(isValueOf("sorted", 1, await raw.get(name(i))), "a raw key has its value"),
  );
  let found = 0;
  for await (const _ of raw.scan({ prefix: "raw/" })) found += 1;
  site.expect(found === 2 * count, "a raw scan finds all keys");
}

async function watch({ site }: Context): Promise<void> {
  const { txn } = site;
  const events = txn.watch({ prefix: `${DATA_PREFIX}topics/`, from: await txn.timestamp() });
  const receive = async (): Promise<void> => {
    let left: number = COUNTS.updates;
    for await (const { changes } of events) if ((left -= changes.length) === 0) return;
  };
  const put = async (i: number): Promise<void> => {
    await site.sleep(1 / COUNTS.updates);
    await txn.put(keyOf("topics", i), SHORT_VALUE);
  };
  await Promise.all([receive(), repeat(COUNTS.updates, 1, put)]);
}

/** The consumer always scans from the start of the queue, across all that it has deleted. */
function queue({ site }: Context): Promise<void> {
  const { jobs, batchRows } = COUNTS;
  return repeat(jobs / batchRows, 1, async (batch) => {
    const keys = numbers(batchRows).map((i) => keyOf("unsent", batch * batchRows + i));
    await site.txn.transaction(async (t) => {
      for (const [i, key] of keys.entries())
        await t.put(key, valueOf("sorted", 4 * (batch * batchRows + i) + 1));
    });
    await site.txn.transaction(
      async (t) => {
        const found: string[] = [];
        for await (const { key } of t.scan({ prefix: `${DATA_PREFIX}unsent/`, limit: batchRows }))
          found.push(keyFromBytes(key));
        site.expect(found.join() === keys.join(), "the queue has the jobs of its last batch");
        for (const key of found) await t.delete(key);
      },
      { isolation: "snapshot" },
    );
  });
}

/** A consumer polls a drained queue, whose deleted jobs take less than one slice of a scan. */
async function polls({ site }: Context): Promise<void> {
  const keys = numbers(COUNTS.polls).map((i) => keyOf("wanted", i));
  for (const isAdded of [true, false]) {
    await site.txn.transaction(async (t) => {
      for (const key of keys) await (isAdded ? t.put(key, SHORT_VALUE) : t.delete(key));
    });
  }
  await repeat(COUNTS.polls, 1, async () => {
    for await (const _ of site.txn.scan({ prefix: `${DATA_PREFIX}wanted/`, limit: 1 }))
      site.expect(false, "a drained queue is empty");
  });
}

/** One raw key fills the memtables. Each flush has a row from each half of the sorted table. */
function manyFlushes({ site, rows }: Context): Promise<void> {
  const state = new Uint8Array(STATE_BYTES);
  return repeat(COUNTS.flushes, 1, async (i) => {
    for (const part of [i, i + COUNTS.flushes]) {
      // An odd row has a short value.
      const row = spread(part, 2 * COUNTS.flushes, rows) | 1;
      await site.txn.put(keyOf("sorted", row), valueOf("sorted", row));
    }
    await repeat(COUNTS.overwrites, 1, () => site.raw.put("raw/state", state));
  });
}

/** The store misses a few writes, which it must get from the log. */
async function restartStore({ site }: Context): Promise<void> {
  const store = site.world.stores[1]!;
  restart(site.world, store, "process", COUNTS.downSeconds * 1e6);
  await repeat(COUNTS.updates, 1, (i) => site.txn.put(keyOf("visits", i), SHORT_VALUE, PATIENT));
  await site.until(() => store.state !== undefined);
}

/** The fourth store takes all replicas of the third. */
async function replaceStore(site: CostCluster): Promise<void> {
  const { world } = site;
  const [old, added] = [world.stores[2]!, world.stores[3]!];
  startLater(world, added, 0);
  await site.until(() => added.state !== undefined && isJoined(added.state));
  orderLeader(world, { type: "set_store_state", store: old.id, state: "offline" });
  await site.until(() => replicas(old.state!).length === 0);
  crash(world, old, "process");
}
