import seedrandom from "seedrandom";
import * as assert from "uvu/assert";
import { keyToBytes } from "../../../engine/base/bytes.ts";
import { Ticket } from "../../../engine/base/ids.ts";
import { composeTimestamp, physicalOf, Timestamp } from "../../../engine/base/timestamp.ts";
import { encodeKey, versionKey } from "../../../engine/mvcc/keys.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { step } from "../../../engine/store/index.ts";
import { below, pick, type Random } from "../../../sim/base/random.ts";
import { decodeResult, limit, rowsOf, tableScan } from "../../../sim/workloads/table/plans.ts";
import { drawQuery } from "../../rig/coprocessor/table-queries.ts";
import { rangesAfter } from "../../../sim/workloads/table/run-query.ts";
import { decodeRow } from "../../../sim/workloads/table/schema.ts";
import { keyOfRow } from "../../rig/coprocessor/table.ts";
import { suite } from "../../harness.ts";
import { contextOf, LATE, prewriteCall } from "../../rig/store/calls.ts";
import { testConfig } from "../../rig/store/harness.ts";
import { STEP_PORTS } from "../../rig/coprocessor/no-ports.ts";
import { mutation, putRow, responseOf, TableCluster } from "../../rig/coprocessor/table-cluster.ts";
import { plant } from "../../rig/store/planting.ts";

const test = suite("coprocessor: scans");

const IDS = 200;
const upTo = (count: number): number[] => Array.from({ length: count }, (_, id) => id);

function uncompacted(sliceWork: number): TableCluster {
  const { storage, throttle } = testConfig(1);
  return new TableCluster(1, {
    reads: { sliceWork, stepWork: 4 * sliceWork, resumeWork: 4 * sliceWork, replyBytes: 1 << 20 },
    memtableBytes: 30_000,
    storage: { ...storage, lsm: { ...storage.lsm, compactions: 0 } },
    throttle: { ...throttle, softTables: 1000, hardTables: 2000 },
  });
}

/** Many overlapping tables, with a hot key, all kinds of record, tombstones and deleted ranges. */
function writeHistory(cluster: TableCluster, random: Random): void {
  const context = cluster.context();
  for (let round = 0; round < 60; round++) {
    const share = round % 25 === 0 ? 1 : 0.05;
    const ids = upTo(IDS).filter((id) => id === 7 || random() < share);
    const mutations = ids.map((id) =>
      random() < 0.8
        ? putRow([id, id % 5, round], pick(random, [0, 20, 20, 300]))
        : mutation(pick(random, [kv.Op.Del, kv.Op.Lock]), keyOfRow(id)),
    );
    if (round % 7 === 3) {
      const request = kv.BatchRollbackRequest.make({
        context,
        keys: ids.map(keyOfRow),
        startVersion: cluster.prewrite(mutations),
      });
      cluster.send({ method: "KvBatchRollback", request });
    } else cluster.commit(mutations);
    if (round % 11 === 5)
      plant(
        cluster,
        "write",
        ids.map((id) => versionKey(encodeKey(keyOfRow(id)), Timestamp(cluster.ts))),
      );
    if (round % 19 !== 18) continue;
    const request = kv.DeleteRangeRequest.make({
      context,
      startKey: keyOfRow(2 * round),
      endKey: keyOfRow(2 * round + 9),
    });
    cluster.send({ method: "KvDeleteRange", request });
  }
}

test("queries in slices and pages agree with KvScan at any timestamp, also on a slow disk", () => {
  for (const sliceWork of [2000, 1 << 18]) {
    const random = seedrandom(String(sliceWork));
    const cluster = uncompacted(sliceWork);
    writeHistory(cluster, random);
    for (let round = 0; round < 40; round++) {
      if (round >= 32) cluster.slowDown(cluster.nodes[0]!, 1 << 20);
      const query = drawQuery(random, IDS);
      if (query.kind === "index entries") continue;
      const startTs = LATE + BigInt(below(random, 130));
      const rows: number[][] = [];
      for (let { ranges } = query; ranges.length > 0;) {
        const { data, range } = cluster.query({
          data: query.plan,
          ranges,
          startTs,
          pagingSize: BigInt(query.pageRows),
        });
        rows.push(...rowsOf(decodeResult(data), query.width));
        ranges = range === undefined ? [] : rangesAfter(ranges, range, query.descending);
      }
      const scanned = cluster.send({
        method: "KvScan",
        request: kv.ScanRequest.make({ context: cluster.context(), version: startTs, limit: IDS }),
      });
      assert.ok(scanned.method === "KvScan");
      const table = scanned.response.pairs.map(({ key, value }) =>
        decodeRow(keyToBytes(key), value),
      );
      assert.equal(query.merge(rows), query.model(table), query.kind);
    }
  }
});

test("a scan over deleted rows yields, and no step exceeds its budget by much", () => {
  const cluster = uncompacted(4096);
  cluster.commit(upTo(1000).map((id) => putRow([id, 0, 0])));
  cluster.commit(upTo(999).map((id) => mutation(kv.Op.Del, keyOfRow(id))));
  const { state, tables } = cluster.nodes[0]!;
  let next = step(
    state!,
    cluster.now,
    tables,
    [{ type: "request", ticket: Ticket(1e6), call: cluster.queryCall() }],
    STEP_PORTS,
  );
  let steps = 0;
  for (; next.effects.some(({ type }) => type === "yield"); steps++) {
    assert.ok(next.readWork < 40_000, `${next.readWork} in one step`);
    next = step(next.state, cluster.now, tables, [{ type: "resume" }], STEP_PORTS);
  }
  assert.ok(steps > 10, `${steps} steps`);
  const reply = next.effects.find((effect) => effect.type === "reply")?.reply;
  assert.equal(rowsOf(decodeResult(responseOf(reply).data), 3), [[999, 0, 0]]);
});

test("a query leaves out the rows that have expired at its timestamp", () => {
  const cluster = new TableCluster(1, {}, 4);
  const expiresAtMs = physicalOf(Timestamp(LATE)) + 1;
  const expiring = (row: kv.Mutation): kv.Mutation => ({
    ...row,
    op: kv.Op.ExpiringPut,
    expiresAtMs,
  });
  cluster.commit([1, 2, 3].map((id) => putRow([id, 0, 0])));
  cluster.commit([putRow([2, 0, 0]), putRow([4, 0, 0], 300)].map(expiring));
  const startTs = composeTimestamp(expiresAtMs, 0);
  assert.is(cluster.ids([tableScan(false)], { startTs }), "1,3");
  assert.is(cluster.ids([tableScan(true)], { startTs }), "3,1");
  assert.is(cluster.ids([tableScan(false)], { startTs: startTs - 1n }), "1,2,3,4");
  assert.is(cluster.ids([tableScan(true)], { startTs: startTs - 1n }), "4,3,2,1");
});

test("a lock blocks only scans that reach it and do not know its outcome", () => {
  const cluster = new TableCluster(1);
  cluster.commit([1, 2, 4, 5].map((id) => putRow([id, 0, 0])));
  const lock = cluster.prewrite([mutation(kv.Op.Del, keyOfRow(2)), putRow([3, 0, 0], 300)]);
  for (const desc of [false, true]) {
    const ordered = (...ids: number[]): string => (desc ? ids.toReversed() : ids).join();
    const read = (more: Partial<kv.Context>, startTs = lock): string =>
      cluster.ids([tableScan(desc)], { context: { ...cluster.context(), ...more }, startTs });
    assert.is(read({}), `locked by ${lock}`);
    assert.is(cluster.ids([tableScan(desc), limit(1)]), desc ? "5" : "1");
    assert.is(read({}, lock - 1n), ordered(1, 2, 4, 5));
    assert.is(read({ resolvedLocks: [lock] }), ordered(1, 2, 4, 5));
    assert.is(read({ committedLocks: [lock] }), ordered(1, 3, 4, 5));
    assert.is(read({ isolationLevel: kv.IsolationLevel.RC }), ordered(1, 2, 4, 5));
    assert.match(
      read({ isolationLevel: kv.IsolationLevel.RCCheckTS, resolvedLocks: [lock] }, LATE),
      "write conflict",
    );
  }
});

test("in-memory locks block leaders and followers, and a stale read waits for the safe timestamp", () => {
  const cluster = new TableCluster(3);
  cluster.commit([putRow([1, 0, 0])]);
  cluster.run(200);
  const { node: leader } = cluster.leaderAt("");
  const followers = cluster.nodes.filter((node) => node !== leader);
  const follower = followers[0]!;
  const atFollower = (more: Partial<kv.Context>) =>
    responseOf(
      cluster.call(
        follower,
        cluster.queryCall({ context: { ...contextOf(cluster.replicaAt(follower, "")), ...more } }),
      ),
    );
  assert.equal(rowsOf(decodeResult(atFollower({ replicaRead: true }).data), 3), [[1, 0, 0]]);
  assert.ok(atFollower({}).regionError?.notLeader);
  assert.ok(atFollower({ staleRead: true }).regionError?.dataIsNotReady);
  for (const node of followers)
    node.misses = (sent) => sent.type === "raft" && sent.message.type === "append_request";
  const lock = cluster.ts + 1n;
  cluster.ask(leader, prewriteCall(cluster.context(), keyOfRow(2), "v", lock, { tryOnePc: true }));
  cluster.run(10);
  cluster.ts += 10n;
  assert.is(cluster.query().locked?.lockVersion, lock);
  assert.is(atFollower({ replicaRead: true }).locked?.lockVersion, lock);
  const ranges = [1, 3].map((id) => ({ start: keyOfRow(id), end: keyOfRow(id + 1) }));
  assert.is(cluster.ids([tableScan()], { ranges }), "1");
});

test.run();
