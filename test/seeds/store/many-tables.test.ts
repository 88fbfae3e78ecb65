/** A store with the metadata of 2 TB, but not the files. No step may look at most of its tables. */
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { LATEST_LEVEL } from "../../../engine/base/features.ts";
import { UncompressedBytes } from "../../../engine/base/sizes.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { Pin } from "../../../engine/storage/lsm/pin.ts";
import { type Placed, sumAt, withTables } from "../../../engine/storage/lsm/version.ts";
import { NEVER, type TableMeta } from "../../../engine/storage/table/types.ts";
import { tableBytesOf } from "../../../engine/store/space/catch-up.ts";
import { suite } from "../../harness.ts";
import { meta } from "../../rig/storage/records.ts";
import { numberedKeys, RunningCluster } from "../../rig/store/clients.ts";
import { testConfig } from "../../rig/store/harness.ts";

const test = suite("store: many tables");

const TABLE_BYTES = 64 << 20;
const FIRST_NUMBER = 1_000_000;
/** Real regions have fewer tables, but thousands of regions would make the test slow. */
const [REGIONS, COLUMNS] = [100, 132];
/** Fewer than any one level has. */
const MAX_VISITS = 2000;

/** A full last level in two families, and a table in level 5 over every fourth of its tables. */
function tablesOf(borders: readonly Key[], visited: Set<TableMeta>): readonly Placed[] {
  const counting: ProxyHandler<TableMeta> = {
    get: (table, field) => (visited.add(table), table[field as keyof TableMeta]),
  };
  const placed: Placed[] = [];
  const add = (cf: "default" | "write", level: number, prefix: string, ts: bigint): void => {
    const times = { oldestTs: ts, newestTs: ts, garbageTs: NEVER, expiresAtMs: 0 };
    const dataSize = UncompressedBytes(TABLE_BYTES);
    const summary = { ...times, dataSize, hasRawKeys: false, isCompressible: false };
    const keyAt = (end: string): string => `${encodeKey(Key(prefix + end))}${"\xff".repeat(8)}`;
    const fields = {
      cf,
      size: TABLE_BYTES,
      entries: 100_000,
      summary,
      hasTriedZstd: true,
    } as const;
    const table = meta(FIRST_NUMBER + placed.length, keyAt("a"), keyAt("z"), fields);
    placed.push({ level, table: new Proxy(table, counting) });
  };
  const columns = numberedKeys(COLUMNS);
  for (const cf of ["default", "write"] as const) {
    for (const border of borders) {
      for (const [i, column] of columns.entries()) {
        add(cf, 6, border + column, 1n);
        if (i % 4 === 0) add(cf, 5, border + column, 1000n);
      }
    }
  }
  return placed;
}

test("no tick, flush, compaction, sweep, sampling pass or heartbeat visits all tables", () => {
  const { region, space, split } = testConfig(1);
  const never = { max: 2 ** 50, target: 2 ** 49 };
  const change = {
    region: { ...region, raw: { ttlEnabled: true } },
    space: { ...space, checkMs: 1000 },
    split: { ...split, bytes: never, keys: never },
    freezeLogBytes: 1 << 20,
  };
  const store = new RunningCluster(1, change, LATEST_LEVEL);
  const node = store.nodes[0]!;
  const borders = numberedKeys(REGIONS);
  store.split(borders);
  store.run(2000);

  const visited = new Set<TableMeta>();
  const start = node.state!;
  const version = withTables(start.storage.tree.version, [], tablesOf(borders, visited));
  if (typeof version === "string") throw new Error(version);
  assert.ok(tableBytesOf(version) > 2 ** 41);
  const pinned = [new Pin({ layers: [], version })];
  const tree = { ...start.storage.tree, version, pinned, nextNumber: 2 * FIRST_NUMBER };
  // The store catches up for two more seconds, and then begins a full scan for expired values.
  const catchingUp = { ...start.space, startedAt: store.nowMs - 28_000 };
  node.state = { ...start, storage: { ...start.storage, tree }, space: catchingUp };
  visited.clear();
  store.pdCalls.length = 0;

  let most = 0;
  const seen = new Set<string>();
  const perform = store.perform.bind(store);
  store.perform = (_, effects) => {
    most = Math.max(most, visited.size);
    visited.clear();
    const { gc, space: now, storage } = node.state!;
    if (gc.probes !== undefined) seen.add("probes");
    if (now.unsampled !== undefined) seen.add("sampling");
    if (now.ttl.rest !== undefined) seen.add("ttl");
    if (storage.tree.isStoreIdle) seen.add("idleness");
    for (const effect of effects) if (effect.type === "job") seen.add(effect.job.type);
    perform(node, effects);
  };
  store.placement.safePoints = { transaction: 100n, gc: 100n };
  // Each flush spans all keys. Without a pause the runs fill all levels, and the last ones idle.
  for (let flush = 0; flush < 24; flush++) {
    store.put(["a"]);
    store.put(["z"], "v".repeat(node.config.memtableBytes));
    store.run(flush < 22 ? 100 : 3000);
  }
  const range = { startKey: Key("k0098a"), endKey: Key("k0098z") };
  const request = kv.RawDeleteRangeRequest.make({ context: store.context("k0098a"), ...range });
  store.send({ method: "RawDeleteRange", request }, "k0098a");
  store.run(4000);

  assert.ok(most > 0 && most <= MAX_VISITS, `a step visits ${most} tables`);
  const { gc, sizes, storage } = node.state;
  assert.equal([...seen].toSorted(), [
    "compaction",
    "flush",
    "idleness",
    "probes",
    "sampling",
    "ttl",
  ]);
  assert.equal(
    [gc.round, gc.scanned.size, sizes.known.size],
    [undefined, REGIONS + 1, REGIONS + 1],
  );
  assert.ok(store.pdCalls.includes("StoreHeartbeat"));
  assert.is(sumAt(storage.tree.version, "default", 6).byNumber.size, (REGIONS - 1) * COLUMNS);
});

test.run();
