import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { LATEST_LEVEL } from "../../../engine/base/features.ts";
import { DEFAULT_LSM } from "../../../engine/storage/lsm/config.ts";
import { allTables } from "../../../engine/storage/lsm/version.ts";
import { view } from "../../../engine/store/query.ts";
import { FULL_SCAN_MS } from "../../../engine/store/space/ttl.ts";
import { suite } from "../../harness.ts";
import { numberedKeys, RunningCluster } from "../../rig/store/clients.ts";
import { type Node, testConfig } from "../../rig/store/harness.ts";
import { fileBytes, keys, meter, SpaceCluster } from "../../rig/store/space-kit.ts";

const test = suite("store: bulk data");

function entriesOf({ state, tables }: Node, cf: "default" | "write"): string[] {
  const cursor = view(state!, tables).cursor(cf, { lower: Key(""), upper: Key("") });
  const entries: string[] = [];
  for (cursor.seek(Key("")); cursor.valid; cursor.next())
    entries.push(`${cursor.key}=${cursor.value.length}`);
  return entries;
}

test("a snapshot replaces the tables of its range, and none of its own enters level 0", () => {
  const lsm = { ...DEFAULT_LSM, tableBytes: 4096 };
  const stores = new RunningCluster(
    3,
    { storage: { ...testConfig(1).storage, lsm } },
    LATEST_LEVEL,
  );
  const borders = ["k0200", "k0400"];
  const putAll = (value: string, step: number): void => {
    for (let from = 0; from < 600; from += 50) {
      const batch = numberedKeys(from + 50).slice(from);
      stores.put(
        batch.filter((_, i) => i % step === 0),
        value,
      );
    }
  };
  // Written before the split, so that tables cross the borders.
  putAll("old".repeat(5), 1);
  stores.run(3000);
  stores.split(borders);
  const follower = stores.nodes.find((node) => node !== stores.leaderAt("").node)!;
  stores.crash(follower);
  stores.run(5000);
  for (let round = 1; round <= 8; round++) putAll("new".repeat(5 + round), round);
  stores.run(3000);
  stores.start(follower);
  const receivedLevels = new Set<number>();
  const perform = stores.perform.bind(stores);
  stores.perform = (node, effects) => {
    for (const { level, table } of allTables(follower.state!.storage.tree.version))
      if (table.crc32 !== 0 && table.cf === "default") receivedLevels.add(level);
    perform(node, effects);
  };
  stores.run(6000);
  assert.ok(receivedLevels.has(6) && !receivedLevels.has(0), [...receivedLevels].join());
  assert.equal(entriesOf(follower, "default"), entriesOf(stores.leaderAt("").node, "default"));
});

test("GC reads no table without garbage, and only the blocks around a changed key", () => {
  const cluster = new SpaceCluster(1);
  const [node] = cluster.nodes as [Node];
  const all = keys(3000);
  for (let from = 0; from < all.length; from += 250)
    cluster.commit(all.slice(from, from + 250), BigInt(10 + from), 100);
  cluster.run(10_000);
  cluster.crash(node);
  cluster.start(node);
  cluster.run(3000);
  const read = meter(node);
  cluster.placement.safePoints = { transaction: 10_000n, gc: 10_000n };
  cluster.run(12_000);
  assert.equal(
    [node.state!.gc.safePoint, node.state!.gc.round, read.bytes],
    [10_000n, undefined, 0],
  );

  cluster.commit([all[5]!, all[2900]!], 20_000n, 50);
  cluster.run(40_000);
  read.bytes = 0;
  cluster.placement.safePoints = { transaction: 30_000n, gc: 30_000n };
  for (let i = 0; i < 400 && node.state!.gc.removed === 0; i++) cluster.run(50);
  assert.is(node.state!.gc.removed, 2);
  assert.ok(read.bytes < fileBytes(node, "table") / 4, `${read.bytes} bytes read`);
  cluster.run(3000);
  assert.is(entriesOf(node, "write").length, all.length);
});

test("GC reads a table that has two versions of a key", () => {
  const cluster = new SpaceCluster(1);
  for (const startVersion of [10n, 20n]) cluster.commit(keys(1), startVersion, 100);
  cluster.run(10_000);
  cluster.placement.safePoints = { transaction: 40n, gc: 40n };
  cluster.run(12_000);
  assert.is(entriesOf(cluster.nodes[0]!, "write").length, 1);
});

test("the TTL scan reads a table only once a value in it has expired", () => {
  // The meter would also count the reads of table verification.
  const cluster = new SpaceCluster(1, true, { tickMs: 500, verifyMs: 0 });
  const [node] = cluster.nodes as [Node];
  cluster.put(keys(200, "a"), 500);
  cluster.put(keys(1, "b"), 500, BigInt(FULL_SCAN_MS / 1000 + 100));
  // Values expire by the oracle's time.
  const pass = (ms: number): void => {
    cluster.placement.oracleMs! += ms;
    cluster.run(ms);
  };
  pass(40_000);
  const read = meter(node);
  pass(FULL_SCAN_MS);
  assert.is(read.bytes, 0);
  pass(FULL_SCAN_MS);
  assert.is(entriesOf(node, "default").length, 200);
});

test.run();
