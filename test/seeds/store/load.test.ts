import * as assert from "uvu/assert";
import type { Cores } from "../../../engine/store/types.ts";
import { Key } from "../../../engine/base/bytes.ts";
import { Ticket } from "../../../engine/base/ids.ts";
import * as idMap from "../../../engine/base/id-map.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import {
  RawGetRequest,
  RawPutRequest,
  RawScanRequest,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { isDecodable } from "../../../engine/region/borders.ts";
import { healthFeedback } from "../../../engine/store/load/health.ts";
import { DEFAULT_LOAD } from "../../../engine/store/defaults.ts";
import { hotspots } from "../../../engine/store/load/hotspots.ts";
import type { LoadConfig } from "../../../engine/store/types.ts";
import { suite } from "../../harness.ts";
import { bytes, commitCall, contextOf, getCall, prewriteCall } from "../../rig/store/calls.ts";
import { RunningCluster } from "../../rig/store/clients.ts";
import { testConfig, type Node } from "../../rig/store/harness.ts";

const test = suite("store/load");

test("a region is split between two keys that are read much, but not for one", () => {
  const cluster = new RunningCluster(3, { load: { ...DEFAULT_LOAD, splitQps: 8, detectMs: 2000 } });
  const regionsAfterReading = (...keys: readonly string[]): number => {
    for (let i = 0; i < 70; i++) {
      for (const key of keys) {
        const { node, replica } = cluster.leaderAt(key);
        cluster.call(node, {
          method: "RawGet",
          request: RawGetRequest.make({ context: contextOf(replica), key: Key(key) }),
        });
      }
      cluster.run(100);
    }
    return new Set(["a", "z"].map((key) => cluster.leaderAt(key).replica.region.id)).size;
  };
  assert.is(regionsAfterReading("a"), 1);
  assert.is(regionsAfterReading("a", "z", "a", "z"), 2);
});

test("a split by load is at a stored key, although the requests name others", () => {
  const cluster = new RunningCluster(3, { load: { ...DEFAULT_LOAD, splitQps: 8, detectMs: 2000 } });
  const { node, replica } = cluster.leaderAt("");
  const context = contextOf(replica);
  for (const key of ["a$1", "z$1", "z$2"].map(Key)) {
    cluster.call(node, prewriteCall(context, key, "x", 10n));
    cluster.call(node, commitCall(context, key, 10n, 11n));
  }
  for (let i = 0; i < 40; i++) {
    for (const key of ["a$1\0", "z$1\0"].map(Key)) cluster.call(node, getCall(context, key, 20n));
    cluster.run(100);
  }
  const border = encodeKey(Key("z$2"));
  assert.is(cluster.leaderAt(border).replica.region.startKey, border);
});

interface Saturation {
  readonly keyOf?: (i: number) => string;
  readonly utilization?: number;
  /** What PD offers; 0 for no offer. */
  readonly gain?: number;
  readonly load?: Partial<LoadConfig>;
  readonly rawBorders?: boolean;
  readonly hasTransaction?: boolean;
}

/**
 * Writes to a busy store. Returns how many regions hold the keys, whether one has a raw border,
 * and the kinds of its hotspots.
 */
function afterWrites(given: Saturation): readonly [number, ...string[]] {
  const { keyOf = (i) => `k${(i * 37) % 90}`, utilization = 1, gain = 3 } = given;
  const load = {
    ...DEFAULT_LOAD,
    detectMs: 1000,
    samplesPerPart: 20,
    lightWork: 1000,
    ...given.load,
  };
  const split = { ...testConfig(1).split, rawBorders: given.rawBorders ?? false };
  const cluster = new RunningCluster(1, { load, split });
  const { node, replica } = cluster.leaderAt("a");
  if (given.hasTransaction === true) {
    cluster.send(prewriteCall(cluster.context(), Key("user"), "1", 10n));
    cluster.send(commitCall(cluster.context(), Key("user"), 10n, 11n));
  }
  const answer = cluster.placement.answer.bind(cluster.placement);
  cluster.placement.answer = (call) => {
    const reply = answer(call);
    const isSplit = cluster.pdCalls.includes("AskBatchSplit");
    if (reply.method !== "StoreHeartbeat" || gain === 0 || isSplit) return reply;
    const loadSplits = [{ regionId: replica.region.id, parts: 3, gain }];
    return { ...reply, response: { ...reply.response, loadSplits } };
  };
  const keys = Array.from({ length: 300 }, (_, i) => keyOf(i));
  for (const [i, key] of keys.entries()) {
    const request = RawPutRequest.make({
      context: cluster.context(key),
      key: Key(key),
      value: bytes("1"),
    });
    node.inbox.push({
      type: "request",
      ticket: Ticket(1000 + i),
      call: { method: "RawPut", request },
    });
    if (i % 5 === 4) tick(cluster, node, utilization);
  }
  const starts = new Set(keys.map((key) => cluster.leaderAt(key).replica.region.startKey));
  const borders = [...starts].every(isDecodable) ? [] : ["raw_border"];
  return [starts.size, ...borders, ...hotspots(node.state!).map(({ kind }) => kind)];
}

test("a saturated store splits a written region into the parts that PD offers", () => {
  assert.equal(afterWrites({}), [3]);
  assert.is(afterWrites({ keyOf: (i) => (i % 2 === 0 ? "a" : "z") })[0], 2);
});

test("it splits at encoded keys wherever they divide the raw keys", () => {
  assert.equal(afterWrites({ keyOf: (i) => `${(i * 37) % 90}/a-long-suffix` }), [3]);
  const ascending = (i: number): string => `${1e7 + Math.floor(i / 170)}/${1000 + i}`;
  assert.equal(afterWrites({ keyOf: ascending }), [1, "ascending"]);
});

test("load makes no raw border that would break the scans of transactions", () => {
  const keyOf = (i: number): string => `a-long-prefix/${(i * 37) % 90}`;
  assert.equal(afterWrites({ keyOf }), [3, "raw_border"]);
  assert.equal(afterWrites({ keyOf, hasTransaction: true }), [1, "raw_prefix"]);
  assert.equal(afterWrites({ keyOf, hasTransaction: true, rawBorders: true }), [3, "raw_border"]);
});

test("it makes no split that is turned off or would not pay, and names what it cannot spread", () => {
  const cases: readonly Saturation[] = [
    { utilization: 0.6 },
    { gain: 0 },
    { gain: 1.1 },
    { load: { lightWork: DEFAULT_LOAD.lightWork } },
    { load: { splitQps: 0 } },
    { load: { splitQps: 1e9 } },
    { load: { detectMs: 60_000 } },
  ];
  for (const one of cases) assert.equal(afterWrites(one), [1], JSON.stringify(one));
  assert.equal(afterWrites({ keyOf: () => "k" }), [1, "hot_key"]);
  assert.equal(afterWrites({ keyOf: (i) => `k${1000 + i}` }), [1, "ascending"]);
});

test("a few hot keys are named if they have most of the work, but sharded sequences are not", () => {
  const unsplit = (keyOf: (i: number) => string): unknown => afterWrites({ keyOf, gain: 0 });
  assert.equal(
    unsplit((i) => `k${i % 2}`),
    [1, "hot_key", "hot_key"],
  );
  assert.equal(
    unsplit((i) => (i % 3 === 0 ? "a" : `k${(i * 37) % 91}`)),
    [1],
  );
  assert.equal(
    unsplit((i) => `${i % 3}/${1000 + i}`),
    [1],
  );
});

/** Runs for 100 ms, of which the store's thread is busy for this fraction. */
function tick(cluster: RunningCluster, node: Node, utilization: number, cores?: Cores): void {
  cluster.nowMs += 100;
  node.inbox.push({ type: "tick", busyMs: utilization * cluster.nowMs, cores });
  cluster.settle();
}

test("a load is light while twice as much would split nothing", () => {
  const isLight = (utilization: number, splitQps: number): boolean => {
    const cluster = new RunningCluster(1, { load: { ...DEFAULT_LOAD, splitQps } });
    const { node } = cluster.leaderAt("a");
    const request = RawGetRequest.make({ context: cluster.context(), key: Key("a") });
    for (let i = 0; i < 50; i++) {
      cluster.ask(node, { method: "RawGet", request });
      tick(cluster, node, utilization);
    }
    return node.state!.load.window.processor!.lightMs > 0;
  };
  assert.equal([isLight(0.2, 30), isLight(0.4, 30), isLight(0.2, 20)], [true, false, false]);
  assert.not(isLight(0.2, 0), "with splits by load off, hot regions stay apart");
});

test("a store asks for cores while it is saturated beside unused ones, unless one key is the cause", () => {
  const needsCores = (utilization: number, cores: Cores | undefined, keys: number): boolean => {
    const cluster = new RunningCluster(1, {
      load: { ...DEFAULT_LOAD, detectMs: 2000, lightWork: 0 },
    });
    const { node } = cluster.leaderAt("a");
    for (let i = 0; i < 800; i++) {
      const key = Key(`k${((i * 37) % 91) % keys}`);
      cluster.ask(node, {
        method: "RawGet",
        request: RawGetRequest.make({ context: cluster.context(), key }),
      });
      if (i % 10 === 0) tick(cluster, node, utilization, cores);
    }
    return node.state!.load.window.needsCores;
  };
  assert.ok(needsCores(1, "unused", 91));
  assert.not(needsCores(0.5, "unused", 91));
  assert.not(needsCores(1, "scarce", 91));
  assert.not(needsCores(1, undefined, 91));
  assert.not(needsCores(1, "unused", 1));
});

test("a busy store that sees its writes complete late is not slow, unless its disk is", () => {
  const isSlow = (utilization: number, ticksPerWrite: number): boolean => {
    const cluster = new RunningCluster(1);
    const { node } = cluster.leaderAt("a");
    const request = RawPutRequest.make({
      context: cluster.context(),
      key: Key("a"),
      value: bytes("1"),
    });
    for (let i = 0; i < 40; i++) tick(cluster, node, utilization);
    for (let ticks = 0; ticks < 60; ticks += ticksPerWrite) {
      node.stalled = true;
      cluster.ask(node, { method: "RawPut", request });
      for (let i = 0; i < ticksPerWrite; i++) tick(cluster, node, utilization);
      cluster.unstall(node);
      cluster.settle();
    }
    return healthFeedback(node.state!).slowScore > 1;
  };
  assert.equal([isSlow(0.1, 1), isSlow(0.6, 2), isSlow(1, 3)], [false, false, false]);
  assert.equal([isSlow(0.1, 2), isSlow(0.6, 3), isSlow(1, 4)], [true, true, true]);
});

test("each request of a step is counted once, whether it is answered in that step or later", () => {
  const cluster = new RunningCluster(3, { storeHeartbeatMs: 60_000 });
  const { node, replica } = cluster.leaderAt("a");
  const context = contextOf(replica);
  const put = (key: string, value: string): TikvCall => ({
    method: "RawPut",
    request: RawPutRequest.make({ context, key: Key(key), value: bytes(value) }),
  });
  const get = (key: string): TikvCall => ({
    method: "RawGet",
    request: RawGetRequest.make({ context, key: Key(key) }),
  });
  const scan: TikvCall = { method: "RawScan", request: RawScanRequest.make({ context, limit: 1 }) };
  const flowOf = ({ state }: Node): readonly number[] => {
    const flow = idMap.get(state!.load.window.regions, replica.region.id)!;
    return [flow.reads, flow.readKeys, flow.readBytes, flow.writes, flow.writtenBytes];
  };
  cluster.call(node, put("a", "12345"));
  const calls = [get("a"), get("a"), scan, get("a"), put("b", "1"), put("c", "12"), get("x")];
  // Tickets need not ascend.
  for (const [i, call] of calls.entries())
    node.inbox.push({ type: "request", ticket: Ticket(1000 + (i ^ 1)), call });
  cluster.run(100);
  assert.equal(flowOf(node), [5, 5, 3 * 5 + 6, 3, 6 + 2 + 3]);

  const follower = cluster.nodes.find((other) => other !== node)!;
  const request = RawGetRequest.make({
    context: { ...contextOf(cluster.replicaAt(follower, "a")), replicaRead: true },
    key: Key("a"),
  });
  cluster.call(follower, { method: "RawGet", request });
  cluster.run(100);
  assert.equal(flowOf(follower), [1, 1, 5, 0, 0]);
});

test("a stalled log write raises the slow score in the health feedback", () => {
  const cluster = new RunningCluster(3);
  const { node, replica } = cluster.leaderAt("a");
  const before = healthFeedback(node.state!);
  assert.equal([before.storeId, before.slowScore], [replica.peer.storeId, 1]);
  node.stalled = true;
  cluster.ask(node, {
    method: "RawPut",
    request: RawPutRequest.make({ context: contextOf(replica), key: Key("a"), value: bytes("1") }),
  });
  cluster.run(25_000);
  const after = healthFeedback(node.state!);
  assert.is(after.slowScore, 100);
  assert.ok(after.feedbackSeqNo > before.feedbackSeqNo);
});

test.run();
