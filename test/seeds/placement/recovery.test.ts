/** The planner of unsafe recovery, and the catalog that `recover-pd` derives from the stores. */
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { composeTimestamp } from "../../../engine/base/timestamp.ts";
import { createWire } from "../../../engine/base/wire.ts";
import {
  decodeCatalog,
  decodeChunk,
  encodeChunk,
} from "../../../engine/placement/catalog/catalog-codec.ts";
import { emptyCatalog } from "../../../engine/placement/catalog/catalog.ts";
import {
  noObservations,
  planStep,
  type RecoveryStep,
  type ReportedReplica,
} from "../../../engine/placement/recovery/planner.ts";
import { rebuildCatalog, surveyOf } from "../../../engine/placement/recovery/rebuild.ts";
import { Peer, Region, Store } from "../../../engine/protocol/gen/metapb.ts";
import {
  AffectedRange,
  RecoveryRun,
  ReplicaReport,
  ReplicaStatus,
  StoreInventory,
} from "../../../engine/protocol/gen/recoverypb.ts";
import { suite } from "../../harness.ts";

const test = suite("placement/recovery");
const { DETACHED, NO_QUORUM, SERVING, VIABLE } = ReplicaStatus;

function replica(
  store: number,
  region: number,
  range: string,
  fields: Partial<ReplicaReport> = {},
): ReportedReplica {
  const [start = "", end = ""] = range.split("-");
  return {
    ...ReplicaReport.make({
      region,
      start: Key(start),
      end: Key(end),
      status: DETACHED,
      ...fields,
    }),
    store,
  };
}

/** The step after so many rounds, a minute apart, with the same reports. */
const after = (rounds: number, replicas: readonly ReportedReplica[]): RecoveryStep =>
  planStep(
    replicas,
    rounds === 1 ? noObservations() : after(rounds - 1, replicas).observations,
    60_000,
    1000,
  );

const created = (replicas: readonly ReportedReplica[]): readonly string[] =>
  after(2, replicas).create.map(
    ({ start, end, source }) => `${start}-${end} ${source?.store ?? "empty"}`,
  );

test("a region without a quorum is detached at once, one with a quorum after a grace period", () => {
  const replicas = [
    replica(1, 1, "-g", { status: NO_QUORUM }),
    replica(1, 2, "g-p", { status: VIABLE }),
    replica(1, 3, "p-", { status: SERVING }),
  ];
  assert.equal(after(20, replicas).detach, replicas.slice(0, 1));
  assert.equal(after(21, replicas).detach, replicas.slice(0, 2));
  assert.equal(created(replicas), []);
});

test("a lagging replica of a served region is awaited, not detached", () => {
  const step = after(30, [
    replica(1, 1, "m-", { status: SERVING }),
    replica(2, 1, "-", { status: NO_QUORUM }),
  ]);
  assert.equal([step.detach, step.create, step.isFinished], [[], [], false]);
});

test("each key comes from its last region, and from that region's most up-to-date log", () => {
  const replicas = [
    replica(1, 1, "c-x", { version: 1, lastTerm: 7, lastIndex: 20 }),
    replica(2, 1, "p-x", { version: 3, lastTerm: 6, lastIndex: 30 }),
    replica(2, 2, "g-p", { version: 3, lastTerm: 6, lastIndex: 6 }),
    replica(3, 2, "g-p", { version: 3, lastTerm: 6, lastIndex: 7 }),
    replica(4, 2, "g-p", { version: 3, lastTerm: 6, lastIndex: 8, damaged: true }),
    replica(4, 3, "x-", { status: SERVING }),
  ];
  assert.equal(created(replicas), ["-c empty", "c-g 1", "g-p 3", "p-x 1"]);
  assert.equal(after(2, replicas).destroy, [], "a damaged copy stays until its range is served");
});

test("a damaged replica supplies its intact ranges, and damaged ones that nobody else has", () => {
  const replicas = [
    replica(1, 1, "-c", { lastIndex: 9 }),
    replica(1, 1, "c-d", { lastIndex: 9, damaged: true }),
    replica(1, 1, "d-m", { lastIndex: 9 }),
    replica(2, 1, "-m", { lastIndex: 8 }),
    replica(1, 2, "m-", { damaged: true }),
  ];
  assert.equal(created(replicas), ["-c 1", "c-d 2", "d-m 1", "m- 1"]);
  assert.equal(after(2, replicas).destroy, []);
});

test("a range is recreated empty only if two rounds find no replica", () => {
  assert.equal(after(1, []).create, []);
  assert.equal(created([]), ["- empty"]);
});

test("recovery finishes when all keys are served and no detached replica is left", () => {
  const [leader, old] = [replica(1, 2, "-", { status: SERVING }), replica(2, 1, "-")];
  const { destroy, isFinished } = after(2, [leader, old]);
  assert.equal([destroy, isFinished, after(2, [leader]).isFinished], [[old], false, true]);
});

test("the affected ranges are stored over several catalog chunks", () => {
  const affected = Array.from({ length: 50 }, (_, region) => AffectedRange.make({ region }));
  const catalog = {
    ...emptyCatalog([]),
    level: 2,
    recovery: { groupId: 7n, run: RecoveryRun.make({ number: 1 }), affected },
  };
  const wire = createWire();
  let chunk = encodeChunk(catalog, undefined, 16, wire);
  let read = decodeCatalog(chunk.bytes, wire, []);
  assert.ok(chunk.next);
  while (read.ok && chunk.next !== undefined) {
    chunk = encodeChunk(catalog, chunk.next, 16, wire);
    read = decodeChunk(read.value, chunk.bytes, wire);
  }
  assert.equal(read.ok && read.value.recovery, catalog.recovery);
});

test("the rebuilt catalog keeps the safe point only if every store remembers it", () => {
  const ids = [1, 2, 3, 4, 5];
  const regions = [
    Region.make({ id: 9, peers: ids.map((storeId) => Peer.make({ id: 10 + storeId, storeId })) }),
  ];
  const all = ids.map((id) =>
    StoreInventory.make({
      store: Store.make({ id }),
      regions,
      maxId: 15,
      latestMs: id,
      synced: true,
      txnSafePoint: BigInt(id),
    }),
  );
  const rebuild = (stores: readonly StoreInventory[]): readonly unknown[] => {
    const { nextId, windowEnd, maxReplicas, txnSafePoint } = rebuildCatalog(
      stores,
      surveyOf(stores),
      { id: 0, ms: 0 },
    );
    return [nextId, windowEnd, maxReplicas, txnSafePoint];
  };
  assert.equal(rebuild(all), [100_000_015, 60_005, 5, 5n]);
  const conservative = [100_000_015, 60_005, 5, composeTimestamp(60_005, 0)];
  assert.equal(rebuild(all.slice(1)), conservative);
  assert.equal(rebuild(all.with(0, { ...all[0]!, synced: false })), conservative);
});

test.run();
