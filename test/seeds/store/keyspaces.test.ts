/** A store with API version 2. */
import * as assert from "uvu/assert";
import { OLDEST_LEVEL } from "../../../engine/base/features.ts";
import { EMPTY_KEY, Key } from "../../../engine/base/bytes.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { garbageFilter } from "../../../engine/mvcc/garbage-filter.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { GCState, GetAllKeyspacesGCStatesResponse } from "../../../engine/protocol/gen/pdpb.ts";
import type { PdCall, PdReply, TikvCall } from "../../../engine/protocol/services.ts";
import type { ColumnFamily } from "../../../engine/storage/types.ts";
import { view } from "../../../engine/store/query.ts";
import { EntryBytes } from "../../../engine/storage/table/entry-bytes.ts";
import { suite } from "../../harness.ts";
import { bytes, commitCall, contextOf, getCall, prewriteCall } from "../../rig/store/calls.ts";
import { ScriptedPlacement } from "../../rig/store/driver.ts";
import { Cluster, type Node, testConfig } from "../../rig/store/harness.ts";

const test = suite("store/keyspaces");

const [ONE, TWO, UNLISTED, RAW] = ["x\0\0\x01k", "x\0\0\x02k", "x\0\0\x03k", "r\0\0\x01k"];

class KeyspacePlacement extends ScriptedPlacement {
  level = OLDEST_LEVEL;
  /** The unified safe point, then those of the keyspaces 1 and 2. */
  points = [0n, 0n, 0n];

  override answer(call: PdCall): PdReply {
    if (call.method === "GetAllKeyspacesGCStates") {
      const gcStates = this.points.map((at, value) =>
        GCState.make({
          keyspaceScope: { keyspace: { case: "keyspaceId", value } },
          isKeyspaceLevelGc: value > 0,
          txnSafePoint: at,
          gcSafePoint: at,
        }),
      );
      return { method: call.method, response: GetAllKeyspacesGCStatesResponse.make({ gcStates }) };
    }
    const { method, response } = super.answer(call);
    return { method, response: { ...response, featureLevel: this.level } } as PdReply;
  }
}

class V2Cluster extends Cluster {
  override placement = new KeyspacePlacement();

  constructor(stores: number, level = OLDEST_LEVEL) {
    const { region, space } = testConfig(1);
    super(stores, {
      region: { ...region, raw: { ttlEnabled: true, apiV2: true } },
      space: { ...space, checkMs: 1000 },
    });
    this.placement.level = level;
    this.run(8000);
  }

  /** The response as JSON. The context names no keyspace, as with older clients. */
  send(make: (context: kv.Context) => TikvCall, fields: Partial<kv.Context> = {}): string {
    const { node, replica } = this.leaderAt("");
    const { response } = this.call(node, make({ ...contextOf(replica), apiVersion: 2, ...fields }));
    return JSON.stringify(response, (_, value: unknown) =>
      typeof value === "bigint" ? `${value}` : value,
    );
  }

  commit(key: string, at: bigint, value = "v"): void {
    this.send((context) => prewriteCall(context, key, value, at));
    this.send((context) => commitCall(context, key, at, at + 1n));
  }
}

function entriesOf({ state, tables }: Node, cf: ColumnFamily): (readonly [Key, Uint8Array])[] {
  const cursor = view(state!, tables).cursor(cf, { lower: EMPTY_KEY, upper: EMPTY_KEY });
  const entries: (readonly [Key, Uint8Array])[] = [];
  for (cursor.seek(EMPTY_KEY); cursor.valid; cursor.next())
    entries.push([cursor.key, cursor.value]);
  return entries;
}

const idsOf = (entries: readonly (readonly [Key, unknown])[]): string =>
  entries.map(([key]) => key.charCodeAt(3)).join("");

test("an empty store writes nothing while the cluster is below the oldest level", () => {
  const cluster = new V2Cluster(1, OLDEST_LEVEL - 1);
  assert.is(cluster.nodes[0]?.state?.identity, undefined);
  cluster.placement.level = OLDEST_LEVEL;
  cluster.run(3000);
  assert.is(cluster.nodes[0]?.state?.replicas.byId.size, 1);
});

test("keys and ranges outside the request's keyspace or mode are refused", () => {
  const cluster = new V2Cluster(1);
  cluster.commit(TWO, 10n);
  for (const method of ["KvDeleteRange", "UnsafeDestroyRange"] as const) {
    const remove = (start: string, end: string, apiVersion: number): string =>
      cluster.send(
        (context) => ({
          method,
          request: kv.DeleteRangeRequest.make({ context, startKey: Key(start), endKey: Key(end) }),
        }),
        { apiVersion },
      );
    assert.match(remove(ONE, "", 2), "outside the transactional keys of keyspace 1");
    assert.match(remove(ONE, UNLISTED, 2), "key 780000036b is outside");
    assert.match(remove("m", "t", 0), "API version mismatch");
    assert.match(remove("t", "", 0), /API version mismatch.*the flag --keyspace/);
    assert.is(remove(ONE, "x\0\0\x02", 2), '{"error":""}');
    assert.is(remove("t", "u", 0), '{"error":""}');
  }
  assert.match(
    cluster.send((context) => getCall(context, RAW, 20n)),
    "of any keyspace",
  );
  assert.match(
    cluster.send((context) => getCall(context, TWO, 20n), {
      keyspace: { case: "keyspaceId", value: 1 },
    }),
    "of keyspace 1",
  );
  assert.match(
    cluster.send((context) => getCall(context, TWO, 20n), { apiVersion: 3 }),
    "the request has V3",
  );
  assert.is(idsOf(entriesOf(cluster.nodes[0]!, "write")), "2");
});

test("expired raw values are deleted, and transactional values that look expired stay", () => {
  const cluster = new V2Cluster(1);
  for (const [key, ttl] of [
    [RAW, 0n],
    [`${RAW}2`, 1n],
  ] as const) {
    const value = bytes(ttl === 0n ? "v" : "v".repeat(4000));
    cluster.send((context) => ({
      method: "RawPut",
      request: kv.RawPutRequest.make({ context, key: Key(key), value, ttl }),
    }));
    cluster.commit(TWO, 10n + 10n * ttl, `${"\0".repeat(300)}\x01`);
  }
  cluster.placement.oracleMs! += 60_000;
  cluster.run(60_000);
  const entries = entriesOf(cluster.nodes[0]!, "default");
  assert.is(idsOf(entries), "122");
  assert.equal(entries[0], [`${RAW}\0\0\0\xfc`, bytes("v\0\0\0\0\0\0\0\0")], "the stored format");
});

test("reads, the GC worker and the compaction filter use each keyspace's safe point", () => {
  const cluster = new V2Cluster(1);
  for (const key of [ONE, TWO, UNLISTED]) for (const at of [10n, 20n, 30n]) cluster.commit(key, at);
  const filter = garbageFilter(
    50n,
    new Map([
      [1, Timestamp(25n)],
      [2, Timestamp(90n)],
    ]),
  );
  assert.is(
    idsOf(
      entriesOf(cluster.nodes[0]!, "write").filter(
        ([key, value]) => !filter.leavesOut(new EntryBytes().set(key, value)),
      ),
    ),
    "112333",
  );
  cluster.placement.points = [50n, 25n, 90n];
  cluster.run(3000);
  assert.is(idsOf(entriesOf(cluster.nodes[0]!, "write")), "112333");
  assert.match(
    cluster.send((context) => getCall(context, ONE, 25n)),
    '"value":{"0":118}',
  );
  assert.match(
    cluster.send((context) => getCall(context, TWO, 60n)),
    "GC safe point is 90",
  );
});

test("a snapshot brings the keyspaces' safe points to a store that has not polled them", () => {
  const cluster = new V2Cluster(3);
  const late = cluster.nodes.find((node) => node !== cluster.leaderAt("").node)!;
  late.state = { ...late.state!, gc: { ...late.state!.gc, polledAt: Infinity } };
  late.misses = () => true;
  cluster.placement.points = [0n, 5n, 0n];
  cluster.run(6000);
  for (let at = 10n; at < 300n; at += 10n) cluster.commit(ONE, at, "v".repeat(2000));
  cluster.run(6000);
  assert.is(late.state.keyspaceSafePoints.get(1), 0n);
  late.misses = () => false;
  cluster.run(6000);
  assert.is(late.state.keyspaceSafePoints.get(1), 5n);
});

test.run();
