/** Scans of TiKV's clients, which take a region's pairs in one reply. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { RawScanRequest, type RawScanResponse } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { payloadBytes } from "../../../engine/protocol/sizes.ts";
import { defaultStoreSettings, DEFAULT_BASE } from "../../../engine/store/defaults.ts";
import { suite } from "../../harness.ts";
import { said } from "../../rig/store/calls.ts";
import { numberedKeys, RunningCluster } from "../../rig/store/clients.ts";
import { testConfig } from "../../rig/store/harness.ts";

const test = suite("store: large scans");

const [REPLY_BYTES, SCAN_BYTES] = [10_000, 20_000];
const reads = {
  sliceWork: 2048,
  stepWork: 1 << 16,
  resumeWork: 1 << 16,
  replyBytes: REPLY_BYTES,
  scanBytes: SCAN_BYTES,
};

function scan(cluster: RunningCluster, startKey: Key): RawScanResponse {
  const request = RawScanRequest.make({ context: cluster.context(startKey), startKey, limit: 999 });
  return cluster.send({ method: "RawScan", request }, startKey).response as RawScanResponse;
}

/** As client-go scans: region by region, and again after a wait if the store is busy. */
function scanAll(cluster: RunningCluster): Key[] {
  const keys: Key[] = [];
  for (let start = "" as Key, retries = 0; ;) {
    const { endKey } = cluster.leaderAt(start).replica.region;
    const { regionError, kvs } = scan(cluster, start);
    if (regionError !== undefined) {
      assert.ok(regionError.serverIsBusy !== undefined && ++retries <= 4, regionError.message);
      cluster.run(regionError.serverIsBusy.backoffMs);
      continue;
    }
    assert.ok(payloadBytes(kvs) <= SCAN_BYTES);
    keys.push(...kvs.map(({ key }) => key));
    if (endKey === "") return keys;
    [start, retries] = [endKey, 0];
  }
}

test("a client without pages reads every pair of a region of any size", async () => {
  const sizes = fc.array(fc.integer({ min: 1, max: 3000 }), { minLength: 20, maxLength: 80 });
  const property = fc.property(sizes, fc.boolean(), (lengths, isFlushed) => {
    const cluster = new RunningCluster(1, { reads, memtableBytes: isFlushed ? 16_384 : 1 << 20 });
    const keys = numberedKeys(lengths.length);
    for (const [i, key] of keys.entries()) cluster.put([key], "v".repeat(lengths[i]!));
    assert.equal(scanAll(cluster), keys);
  });
  await fc.assert(property, { numRuns: 8 });
});

test("a scan may exceed the limit of other replies", () => {
  const cluster = new RunningCluster(1, { reads });
  cluster.put(numberedKeys(15), "v".repeat(1000));
  assert.is(scan(cluster, "" as Key).kvs.length, 15);
});

test("two such scans at once have their region split instead", () => {
  const cluster = new RunningCluster(1, { reads: { ...reads, stepWork: 4096, resumeWork: 4096 } });
  cluster.put(numberedKeys(18), "v".repeat(1000));
  const request = RawScanRequest.make({ context: cluster.context(), limit: 999 });
  const tickets = [1, 2].map(() => cluster.ask(cluster.nodes[0]!, { method: "RawScan", request }));
  cluster.run(3000);
  assert.match(tickets.map((ticket) => said(cluster.replies.get(ticket))).join(), "being split");
  assert.is.not(cluster.leaderAt("").replica.region.endKey, "");
  assert.equal(scanAll(cluster), numberedKeys(18));
});

test("where splits by size are off, an oversized scan is refused for good", () => {
  const cluster = new RunningCluster(1, { reads, split: { ...testConfig(1).split, checkMs: 0 } });
  cluster.put(numberedKeys(30), "v".repeat(1000));
  assert.ok(scan(cluster, "" as Key).regionError?.raftEntryTooLarge);
});

test("a store of 1.5 GiB answers a scan of a region of the largest default size", () => {
  const settings = defaultStoreSettings({ ...DEFAULT_BASE, memoryBytes: 1536 << 20 });
  assert.ok(settings.reads.scanBytes! >= settings.split.bytes.max);
});

test.run();
