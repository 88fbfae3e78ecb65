/** Requests of TiDB whose reply does not fit the store's limit, and that cannot take pages. */
import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import { BatchGetRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { ColumnInfo, Executor } from "../../../engine/protocol/gen/tipb.ts";
import { MysqlType } from "../../../engine/coprocessor/types/field-type.ts";
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import type { RegionError } from "../../../engine/region/errors.ts";
import { decodeResult, encodePlan, tableScan } from "../../../sim/workloads/table/plans.ts";
import { suite } from "../../harness.ts";
import { putRow, responseOf, TableCluster } from "../../rig/coprocessor/table-cluster.ts";
import { keyOfRow } from "../../rig/coprocessor/table.ts";

const test = suite("coprocessor: wide rows");

const IDS = Array.from({ length: 60 }, (_, id) => id);
const reads = { sliceWork: 2048, stepWork: 1 << 16, resumeWork: 1 << 16, replyBytes: 20_000 };

const scan = tableScan().tblScan!;
const filler = ColumnInfo.make({ columnId: 4, tp: MysqlType.Varchar, collation: -63 });
/** Produces the id and the filler. */
const WIDE_SCAN = encodePlan(
  [Executor.make({ tblScan: { ...scan, columns: [scan.columns[0]!, filler] } })],
  2,
);

function tableOf(ids: readonly number[], fillerBytes: number): TableCluster {
  const cluster = new TableCluster(1, { reads });
  for (const id of ids) cluster.commit([putRow([id, 1, 2], fillerBytes)]);
  return cluster;
}

const errorOf = ({ response }: TikvReply): RegionError | undefined =>
  (response as { regionError?: RegionError }).regionError;

/** As TiDB does: one request for each region, and the same again if the store is busy. */
function byRegion(
  cluster: TableCluster,
  callOf: (ids: readonly number[], first: Key) => TikvCall,
): TikvReply[] {
  const replies: TikvReply[] = [];
  for (let [rest, retries] = [IDS, 0]; rest.length > 0;) {
    const first = encodeKey(keyOfRow(rest[0]!));
    const { endKey } = cluster.leaderAt(first).replica.region;
    const ids = rest.filter((id) => endKey === "" || encodeKey(keyOfRow(id)) < endKey);
    const reply = cluster.send(callOf(ids, first), first);
    const error = errorOf(reply);
    if (error === undefined) {
      replies.push(reply);
      [rest, retries] = [rest.slice(ids.length), 0];
    } else {
      assert.ok(error.serverIsBusy !== undefined && ++retries <= 4, error.message);
      cluster.run(error.serverIsBusy.backoffMs);
    }
  }
  return replies;
}

const batchGetOf =
  (cluster: TableCluster, requestSource: string) =>
  (ids: readonly number[], first: Key): TikvCall => ({
    method: "KvBatchGet",
    request: BatchGetRequest.make({
      context: { ...cluster.context(first), requestSource },
      keys: ids.map(keyOfRow),
      version: cluster.ts,
    }),
  });

test("a query without pages gets every row, from smaller regions", () => {
  const cluster = tableOf(IDS, 1000);
  const replies = byRegion(cluster, (ids, first) =>
    cluster.queryCall({
      context: cluster.context(first),
      ranges: [{ start: keyOfRow(ids[0]!), end: `${keyOfRow(ids.at(-1)!)}\0` as Key }],
      data: WIDE_SCAN,
    }),
  );
  const responses = replies.map(responseOf);
  assert.ok(responses.length > 2);
  assert.equal(
    responses.filter(({ range, otherError }) => range ?? otherError),
    [],
  );
  const chunks = responses.flatMap(({ data }) => decodeResult(data).chunks);
  assert.ok(chunks.reduce((sum, { rowsData }) => sum + rowsData.length, 0) > 1000 * IDS.length);
  const scanned = responses.map((one) => one.execDetailsV2!.scanDetailV2!.processedVersions);
  assert.is(
    scanned.reduce((sum, rows) => sum + rows),
    IDS.length,
  );
});

test("a batch get of TiDB gets every row, from smaller regions", () => {
  const cluster = tableOf(IDS, 1000);
  const replies = byRegion(cluster, batchGetOf(cluster, "leader_external_Select"));
  assert.equal(
    replies
      .flatMap(({ method, response }) => (method === "KvBatchGet" ? response.pairs : []))
      .map(({ key }) => key),
    IDS.map(keyOfRow),
  );
});

test("a program's batch get is refused instead, and splits nothing", () => {
  const cluster = tableOf(IDS, 1000);
  assert.ok(errorOf(cluster.send(batchGetOf(cluster, "")(IDS, "" as Key)))?.raftEntryTooLarge);
  cluster.run(2000);
  assert.is(cluster.leaderAt("").replica.region.endKey, "");
});

test("a single row that exceeds the limit fails at once", () => {
  const response = tableOf([1], 30_000).query({ data: WIDE_SCAN });
  assert.match(response.otherError, "more than 20000 bytes of memory");
});

test.run();
