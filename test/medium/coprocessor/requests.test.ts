import * as assert from "uvu/assert";
import { concatBytes, EMPTY_BYTES, Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { crc64 } from "../../../engine/base/checksum.ts";
import { physicalOf, Timestamp } from "../../../engine/base/timestamp.ts";
import { DistinctSketch, hashBytes } from "../../../engine/coprocessor/analyze/distinct.ts";
import { HistogramBuilder } from "../../../engine/coprocessor/analyze/histogram.ts";
import { RequestType } from "../../../engine/coprocessor/handler.ts";
import { Meter } from "../../../engine/coprocessor/meter.ts";
import { Op } from "../../../engine/protocol/gen/kvrpcpb.ts";
import * as tipb from "../../../engine/protocol/gen/tipb.ts";
import {
  call,
  column,
  constant,
  decodeResult,
  encodePlan,
  indexScan,
  limit,
  rowsOf,
  tableScan,
  topN,
  where,
} from "../../../sim/workloads/table/plans.ts";
import { sumBy, keyOfCategory, keyOfEntry, keyOfRow } from "../../rig/coprocessor/table.ts";
import type { Row } from "../../../sim/workloads/table/schema.ts";
import { suite } from "../../harness.ts";
import { bytes, LATE, prewriteCall } from "../../rig/store/calls.ts";
import { mutation, putRow, TableCluster } from "../../rig/coprocessor/table-cluster.ts";

const test = suite("coprocessor: requests");

/** Categories are runs of 50 rows, in which the amounts fall. */
const ROWS = Array.from({ length: 150 }, (_, id): Row => [id, Math.floor(id / 50), 50 - (id % 50)]);

function filled(replyBytes: number = 1 << 20): TableCluster {
  const cluster = new TableCluster(1, {
    reads: { sliceWork: 1 << 18, stepWork: 1 << 20, resumeWork: 1 << 20, replyBytes },
  });
  cluster.commit(ROWS.map((row) => putRow(row)));
  return cluster;
}

test("limits and top-N apply per partition, and a limit keeps ties on request", () => {
  const cluster = filled();
  const partitionBy = [{ expr: column(1), desc: false }];
  assert.is(cluster.ids([tableScan(), limit(2, { partitionBy })]), "0,1,50,51,100,101");
  assert.is(cluster.ids([tableScan(), topN(column(2), 2, { partitionBy })]), "49,48,99,98,149,148");
  const withTies = (count: number): number =>
    cluster.ids([tableScan(), limit(count, { truncateKeyExpr: [column(1)] })]).split(",").length;
  assert.equal([1, 32, 50, 51].map(withTies), [50, 50, 50, 100]);
  for (const top of [limit(0), topN(column(2), 0)]) assert.is(cluster.ids([tableScan(), top]), "");
});

const LOOKUP = {
  data: encodePlan(
    [indexScan(), tableScan(), tipb.Executor.make({ tp: tipb.ExecType.TypeIndexLookUp })],
    3,
    { intermediateOutputChannels: [{ executorIdx: 2, outputOffsets: [1] }] },
  ),
  ranges: [{ start: keyOfCategory(0), end: keyOfCategory(1) }],
};

test("a row that an index lookup has read commits above the lookup's timestamp", () => {
  const cluster = filled();
  cluster.commit([mutation(Op.Put, keyOfEntry(ROWS[0]!), bytes("0"))]);
  const startTs = cluster.ts + 100n;
  assert.equal(rowsOf(decodeResult(cluster.query({ ...LOOKUP, startTs }).data), 3), [ROWS[0]]);
  cluster.placement.oracleMs = physicalOf(Timestamp(LATE)) + 1;
  const more = { useAsyncCommit: true };
  const reply = cluster.send(
    prewriteCall(cluster.context(), keyOfRow(0), "v", cluster.ts + 1n, more),
  );
  assert.ok(reply.method === "KvPrewrite" && reply.response.minCommitTs > startTs);
});

test("an index lookup leaves rows that are locked or in other regions to the client", () => {
  const cluster = filled();
  cluster.commit(ROWS.slice(0, 3).map((row) => mutation(Op.Put, keyOfEntry(row), bytes("0"))));
  cluster.prewrite([putRow([1, 0, 0])]);
  cluster.split([keyOfRow(2)]);
  const node = cluster.nodes[0]!;
  for (const isSlow of [false, true]) {
    if (isSlow) cluster.slowDown(node, 0);
    const result = decodeResult(cluster.query(LOOKUP).data);
    assert.equal(rowsOf(result, 3), [ROWS[0]]);
    assert.equal(rowsOf(result.intermediateOutputs[0]!, 1), [[1], [2]]);
  }
  assert.ok(node.tables.reads.asyncReads > 0);
});

test("a page ends by rows, bytes, keys or memory; without paging, memory asks for a split", () => {
  const cluster = filled(20_000);
  const data = encodePlan([tableScan(), sumBy(column(2), column(0))], 1);
  assert.is(cluster.query().range, undefined);
  for (const more of [
    { pagingSize: 5n },
    { pagingSizeBytes: 100n },
    { maxKeysRead: 5n },
    { data, pagingSize: 1000n },
  ]) {
    const response = cluster.query(more);
    assert.equal(response.range, { start: keyOfRow(0), end: `${keyOfRow(31)}\0` });
    assert.is(response.execDetailsV2?.scanDetailV2?.processedVersions, 32);
  }
  assert.match(cluster.query({ data }).regionError!.message, "is being split");
  const orderBy = ROWS.map(() => ({ expr: column(2), desc: true }));
  assert.match(
    filled(20_000).ids([tableScan(), topN(column(2), 150, { orderBy })]),
    "more than 20000 bytes of memory",
  );
});

test("an unsupported or malformed request gets an error that names the cause", () => {
  const cluster = filled();
  const nested = (depth: number): tipb.Expr =>
    depth === 0 ? constant(1) : call(tipb.ScalarFuncSig.AbsInt, nested(depth - 1));
  assert.is(cluster.ids([tableScan(), where(nested(990)), limit(1)]), "0");
  assert.match(cluster.ids([tableScan(), where(nested(1001))]), "nested too deeply");
  const tblScan = tipb.TableScan.make({
    columns: ROWS.map(() => tipb.ColumnInfo.make({ columnId: 4 })),
  });
  assert.match(cluster.ids([tipb.Executor.make({ tblScan })]), "column 4 more than 32 times");
  // Field 5, the output offsets, packed.
  const offsets = concatBytes([Uint8Array.of(0x2a, 0x80, 0x80, 0x80, 1), new Uint8Array(1 << 21)]);
  assert.match(cluster.query({ data: offsets }).otherError, "more than 2097152 fields");
  assert.match(cluster.ids([]), "1 to 256 executors");
  assert.match(cluster.ids([limit(1)]), "must start with a scan");
  assert.match(
    cluster.ids([tableScan(), tipb.Executor.make({ tp: 7 })]),
    "executor 7 is not supported",
  );
  assert.match(
    cluster.ids([tableScan(), where(call(tipb.ScalarFuncSig.Sleep, constant(1)))]),
    "Sleep is not supported",
  );
  assert.match(cluster.query({ data: encodePlan([tableScan()], 4) }).otherError, "output offset 3");
  assert.match(cluster.query({ tp: 1 }).otherError, "type 1 are not supported");
  assert.is(cluster.ids([tableScan()], { ranges: [] }), "");
  cluster.split([keyOfRow(2)]);
  assert.match(cluster.query().otherError, "Request range exceeds bound");
});

test("a checksum covers keys and values, under their old prefix if there is a rule", () => {
  const cluster = filled();
  for (const rule of [undefined, { oldPrefix: Key("old"), newPrefix: Key("t") }]) {
    const pairs = ROWS.map((row) => putRow(row)).map(({ key, value }) =>
      concatBytes([keyToBytes(Key((rule?.oldPrefix ?? "t") + key.slice(1))), value]),
    );
    const { data } = cluster.query({
      tp: RequestType.Checksum,
      data: tipb.ChecksumRequest.encode(tipb.ChecksumRequest.make({ rule })),
    });
    const value = {
      checksum: pairs.reduce((sum, pair) => sum ^ crc64(pair), 0n),
      totalKvs: 150,
      totalBytes: concatBytes(pairs).length,
    };
    assert.equal(tipb.ChecksumResponse.decode(data), { ok: true, value });
  }
});

test("the checksum of an empty range has its three zeros on the wire", () => {
  const ranges = [{ start: keyOfRow(1000), end: keyOfRow(2000) }];
  const { data } = filled().query({ tp: RequestType.Checksum, data: EMPTY_BYTES, ranges });
  assert.equal([...data], [0x08, 0, 0x10, 0, 0x18, 0]);
});

test("ANALYZE counts all rows, and samples by number or by rate", () => {
  const cluster = filled();
  const sampled = (how: Partial<tipb.AnalyzeColumnsReq>): number => {
    const fields = {
      columnsInfo: tableScan().tblScan!.columns,
      sketchSize: 1000,
      columnGroups: [{ columnOffsets: [1, 2] }],
    };
    const plan = tipb.AnalyzeReq.make({
      tp: tipb.AnalyzeType.TypeFullSampling,
      colReq: tipb.AnalyzeColumnsReq.make({ ...fields, ...how }),
    });
    const result = tipb.AnalyzeColumnsResp.decode(
      cluster.query({ tp: RequestType.Analyze, data: tipb.AnalyzeReq.encode(plan) }).data,
    );
    assert.ok(result.ok);
    const { count, fmSketch, samples } = result.value.rowCollector!;
    assert.equal([count, ...fmSketch.map(({ hashset }) => hashset.length)], [150, 150, 3, 50, 150]);
    return samples.length;
  };
  assert.is(sampled({ sampleSize: 20 }), 20);
  assert.ok(Math.abs(sampled({ sampleRate: 0.5 }) - 75) < 25);
  assert.match(
    cluster.query({ tp: RequestType.Analyze, data: EMPTY_BYTES }).otherError,
    "not supported",
  );
});

test("ANALYZE samples strings as they are stored, and hashes them without padding", () => {
  const texts = ["a", "a  ", "", " ", "b".repeat(200), null];
  const cellsOf = (text: string | null): Uint8Array =>
    text === null
      ? Uint8Array.of(128, 0, 0, 0, 1, 0, 2)
      : concatBytes([Uint8Array.of(128, 0, 1, 0, 0, 0, 2, text.length, 0), keyToBytes(Key(text))]);
  const datumOf = (text: string | null): Uint8Array => {
    if (text === null) return Uint8Array.of(0);
    const size = 2 * text.length;
    const head = size < 128 ? [2, size] : [2, size | 128, size >> 7];
    return concatBytes([Uint8Array.from(head), keyToBytes(Key(text))]);
  };
  const cluster = new TableCluster(1, {});
  cluster.commit(texts.map((text, id) => mutation(Op.Put, keyOfRow(id), cellsOf(text))));
  for (const [collation, how] of [
    [-46, { sampleRate: 1 }],
    [-63, { sampleSize: 10 }],
  ] as const) {
    const columnsInfo = [tipb.ColumnInfo.make({ columnId: 2, tp: 15, collation })];
    const colReq = tipb.AnalyzeColumnsReq.make({ columnsInfo, sketchSize: 100, ...how });
    const plan = tipb.AnalyzeReq.make({ tp: tipb.AnalyzeType.TypeFullSampling, colReq });
    const result = tipb.AnalyzeColumnsResp.decode(
      cluster.query({ tp: RequestType.Analyze, data: tipb.AnalyzeReq.encode(plan) }).data,
    );
    assert.ok(result.ok);
    const { samples, fmSketch, nullCounts } = result.value.rowCollector!;
    assert.equal(
      samples.map(({ row }) => row.map((datum) => datum.toHex()).join()).sort(),
      texts.map((text) => datumOf(text).toHex()).sort(),
    );
    assert.ok(samples.every(({ weight }) => weight > 0 === "sampleSize" in how));
    const hashes = texts
      .filter((text) => text !== null)
      .map((text) => datumOf(collation === -46 ? text.trimEnd() : text))
      .map((datum) => BigInt(hashBytes(datum, 0, datum.length)));
    assert.equal([fmSketch[0]!.hashset, nullCounts], [[...new Set(hashes)], [1]]);
  }
});

test("a sketch keeps each hash that its mask admits once, in the order of arrival", () => {
  const hashes = Array.from({ length: 5000 }, (_, i) =>
    hashBytes(Uint8Array.of((i % 3000) >> 8, i % 3000), 0, 2),
  );
  for (const maxSize of [1, 7, 8, 100, 10_000]) {
    const sketch = new DistinctSketch(maxSize, new Meter(1 << 20));
    for (const hash of hashes) sketch.add(hash);
    const { mask, hashset } = sketch.toMessage();
    const admitted = [...new Set(hashes.map(BigInt))].filter((hash) => (hash & mask) === 0n);
    assert.equal(hashset, admitted);
    assert.ok(hashset.length <= maxSize + 1);
  }
});

test("a sketch estimates distinct values, and a histogram merges buckets as it fills", () => {
  const sketch = new DistinctSketch(2000, new Meter(1 << 20));
  for (let i = 0; i < 100_000; i++) sketch.add(hashBytes(Uint8Array.of(i >> 16, i >> 8, i), 0, 3));
  const { mask, hashset } = sketch.toMessage();
  assert.ok(Math.abs(Number(mask + 1n) * hashset.length - 100_000) < 10_000);
  const histogram = new HistogramBuilder(4);
  for (const value of "abcdefg") histogram.add(Key(value), value === "f" ? 5 : 1);
  const buckets = histogram
    .toMessage()
    .buckets.map((b) => `${b.lowerBound}-${b.upperBound} ${b.count} ${b.repeats} ${b.ndv}`);
  assert.equal(buckets, ["a-b 2 1 2", "c-d 4 1 2", "e-f 10 5 2", "g-g 11 1 1"]);
});

test.run();
