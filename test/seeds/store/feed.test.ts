import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import * as idMap from "../../../engine/base/id-map.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import { ChangeDataRequest, type Event } from "../../../engine/protocol/gen/cdcpb.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { composeTimestamp } from "../../../engine/base/timestamp.ts";
import type { RegionFeed } from "../../../engine/store/feed/state.ts";
import { suite } from "../../harness.ts";
import { bytes, commitCall, prewriteCall } from "../../rig/store/calls.ts";
import { numberedKeys } from "../../rig/store/clients.ts";
import { linesOf, Store, STREAM } from "../../rig/store/feed-kit.ts";

const test = suite("store: change feed");

const INITIALIZED = "INITIALIZED  >";

test("a scan is followed by live rows of the range, until the subscription is deregistered", () => {
  const store = new Store();
  const checkpointTs = store.write(["a", "b"], "1");
  store.write(["a", "b"], "2");
  store.request({ checkpointTs, endKey: encodeKey(Key("b")) });
  assert.equal(store.read(), ["COMMITTED a 1>2", INITIALIZED, "resolved"]);
  store.write(["a", "b"], "3");
  const rows = store.read().filter((line) => line !== "resolved");
  assert.equal(rows, ["PREWRITE a 2>3", "COMMIT a >"]);
  store.request({ regionId: 0, request: { case: "deregister", value: {} } });
  store.read();
  store.write(["a"], "4");
  assert.equal(store.read(), []);
});

test("a commit that is applied in the step of the scan is sent once", () => {
  const store = new Store();
  const [node, context, startTs] = [store.nodes[0]!, store.context(), store.timestamp()];
  store.send(prewriteCall(context, "a", "1", startTs));
  // The first subscription blocks the stream, so the scan of the second waits.
  store.request({ startKey: encodeKey(Key("z")) });
  store.request({ requestId: 1n });
  store.streamEffects.length = 0;
  node.stalled = true;
  store.ask(node, commitCall(context, "a", startTs, store.timestamp()));
  store.unstall(node);
  node.inbox.push({ ...STREAM, event: "writable" });
  const events: Event[] = [];
  store.read(events);
  assert.equal(events.flatMap(linesOf), ["COMMITTED a >1", INITIALIZED]);
});

test("a store accepts requests for rounds only from a client that can send them", () => {
  for (const sendsResolve of [true, false]) {
    const store = new Store();
    const events: Event[] = [];
    store.request({ complete: true, sendsResolve });
    store.read(events);
    assert.is(
      events.filter((one) => one.acceptsResolve && one.acceptsResolveAll).length,
      Number(sendsResolve),
    );
  }
});

test("a leader whose lease has expired advances no resolved ts", () => {
  const store = new Store({ feed: { resolveMs: 50, quotaBytes: 1 << 20, stallMs: 2000 } }, 3);
  const leader = store.nodes[0]!;
  store.request({});
  assert.equal(store.read(), [INITIALIZED, "resolved"]);
  for (const node of store.nodes) node.misses = () => true;
  store.run(leader.config.region.raft.leaseMs);
  const expiredTs = store.timestamp();
  assert.is(store.leaderAt("").node, leader);
  store.read();
  assert.ok(store.resolvedTs < expiredTs);
});

test("a commit at or below the checkpoint ends its prewrite", () => {
  for (const complete of [true, false]) {
    const store = new Store();
    const [key, context, startVersion] = [Key("a"), store.context("a"), store.timestamp()];
    const mutations = [kv.Mutation.make({ key, value: bytes("1") })];
    const fields = { context, mutations, primaryLock: key, startVersion };
    store.send({ method: "KvPrewrite", request: kv.PrewriteRequest.make(fields) });
    const commitVersion = store.timestamp();
    store.request({ complete, checkpointTs: commitVersion });
    assert.equal(store.read().slice(-2), ["PREWRITE a >1", INITIALIZED]);
    const commit = kv.CommitRequest.make({ context, keys: [key], startVersion, commitVersion });
    store.send({ method: "KvCommit", request: commit });
    assert.is(store.read()[0], "COMMIT a >");
  }
});

test("an old client gets resolved timestamps alone, and the whole region for unencoded keys", () => {
  const store = new Store();
  store.write(["a"], "1");
  store.request({ startKey: Key("b") }, "", "4.0.7");
  assert.equal(store.read(), ["COMMITTED a >1", INITIALIZED, "resolved alone"]);
});

test("a complete registration is acknowledged before its scan", () => {
  const store = new Store();
  store.write(["a"], "1");
  store.request({ complete: true });
  assert.equal(store.read(), ["no rows", "COMMITTED a >1", INITIALIZED, "resolved"]);
});

test("a region takes more than 1,024 subscriptions, and a write or a round leaves idle ones alone", () => {
  const store = new Store();
  const keys = numberedKeys(1100);
  for (const [i, key] of keys.entries()) {
    const [startKey, endKey] = [encodeKey(Key(key)), encodeKey(Key(`${key}\0`))];
    store.request({ requestId: BigInt(i), startKey, endKey, allowsIdle: true }, "", "4.0.7");
  }
  const feed = (): RegionFeed => idMap.values(store.nodes[0]!.state!.feeds.regions)[0]!;
  for (let i = 0; i < 10 && feed().active.size > 0; i++) store.read();
  store.read();
  const before = idMap.values(feed().byId);
  assert.is(before.length, keys.length);
  assert.equal(store.read(), ["idleResolvedTs"]);
  store.write([keys[7]!], "v");
  assert.equal(
    store.read().filter((line) => !/resolved/i.test(line)),
    ["no rows", `PREWRITE ${keys[7]} >v`, `COMMIT ${keys[7]} >`, "idle"],
  );
  const changed = idMap.values(feed().byId).filter((one, i) => one !== before[i]);
  assert.equal(
    changed.map(({ request }) => request.requestId),
    [7n],
  );
});

test("rows are left out by their source, unless the subscription is complete", () => {
  const rowsFor = (fields: Partial<ChangeDataRequest>): string => {
    store.request({ ...fields, requestId: (requestId += 1n) });
    return store
      .read()
      .flatMap((line) => /^COMMITTED (.)/.exec(line)?.[1] ?? [])
      .join("");
  };
  const store = new Store();
  let requestId = 0n;
  store.write(["a"], "replicated", 1n);
  store.write(["b"], "by a DDL job", 1n << 8n);
  assert.equal([{}, { filterLoop: true }, { complete: true }].map(rowsFor), ["a", "", "ab"]);
});

test("wrong registrations get errors, and a split ends a subscription", () => {
  const store = new Store();
  store.request({});
  store.read();
  store.request({});
  store.request({ requestId: 1n, kvApi: 1 });
  store.request({ requestId: 1n, regionId: 999 });
  store.split([encodeKey(Key("m"))]);
  const errors = store.read().filter((line) => line !== "resolved");
  assert.equal(errors, ["duplicateRequest", "compatibility", "regionNotFound", "epochNotMatch"]);
  const other = new Store();
  other.request({}, "", "5.3.0");
  assert.equal(other.read(), ["clusterIdMismatch"]);
});

test("a client that does not read loses its subscription at the quota, or after a time", () => {
  for (const [quotaBytes, waitMs] of [
    [20_000, 0],
    [1 << 20, 2100],
  ] as const) {
    const store = new Store({ feed: { resolveMs: 200, quotaBytes, stallMs: 2000 } });
    store.request({});
    store.write(numberedKeys(100), "v");
    store.run(waitMs);
    assert.is(store.nodes[0]!.state!.feeds.bytes, 0);
    assert.equal(store.read(), [INITIALIZED, "congested"]);
  }
});

test("ingestions and range deletions are reported after a split and a restart, if they are new", () => {
  const store = new Store();
  const before = store.timestamp();
  const mutations = [kv.Mutation.make({ key: Key("a") })];
  const ingested = { context: store.context(), mutations, commitVersion: before };
  store.send({ method: "KvImport", request: kv.ImportRequest.make(ingested) });
  const deleted = { context: store.context(), startKey: Key("x"), endKey: Key("y") };
  store.send({ method: "KvDeleteRange", request: kv.DeleteRangeRequest.make(deleted) });
  store.split(["b", "m"].map((key) => encodeKey(Key(key))));
  const after = store.timestamp();
  store.crash(store.nodes[0]!);
  store.start(store.nodes[0]!);
  store.run(4000);
  let requestId = 0n;
  const hasGap = (key: string, checkpointTs: bigint): boolean => {
    store.request({ complete: true, checkpointTs, requestId: (requestId += 1n) }, key);
    return store.read().includes("gap");
  };
  assert.equal(
    ["a", "c", "x"].map((key) => hasGap(key, before)),
    [true, false, true],
  );
  assert.equal(
    ["a", "x"].map((key) => hasGap(key, after)),
    [false, false],
  );
});

test("a scan leaves out ingested versions, and reports them even if the region has not", () => {
  // Only this setting admits an ingestion ahead of the oracle.
  const store = new Store({ maxTs: { action: "log", syncMs: 15_000, driftMs: 120_000 } });
  const checkpointTs = store.timestamp();
  const ingest = (key: string, commitVersion: bigint): void => {
    const mutations = [kv.Mutation.make({ key: Key(key), value: bytes("1") })];
    const request = kv.ImportRequest.make({ context: store.context(), mutations, commitVersion });
    store.send({ method: "KvImport", request });
  };
  let requestId = 0n;
  const linesFor = (fields: Partial<ChangeDataRequest>): string[] => {
    store.request({ ...fields, requestId: (requestId += 1n) });
    return store.read().filter((line) => line !== "resolved");
  };
  ingest("a", store.timestamp());
  assert.equal(linesFor({ checkpointTs }), [INITIALIZED]);
  assert.equal(linesFor({ checkpointTs, complete: true }), ["no rows", INITIALIZED, "gap"]);
  // Its gap gets a timestamp below the next checkpoint.
  const ahead = store.timestamp() + composeTimestamp(60_000, 0);
  // The first attempt makes the store ask the oracle.
  for (const version of [ahead, ahead]) ingest("b", version);
  store.read();
  assert.equal(linesFor({ checkpointTs: store.timestamp(), complete: true }), [
    "no rows",
    "gap",
    INITIALIZED,
  ]);
});

test.run();
