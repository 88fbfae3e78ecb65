import * as assert from "uvu/assert";
import { Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import { Ticket } from "../../../engine/base/ids.ts";
import {
  deleteOp,
  prefixSpan,
  putOp,
  txnOf,
} from "../../../engine/placement/etcd-service/key-call.ts";
import { EVENT_LOG_BYTES } from "../../../engine/placement/etcd/limits.ts";
import { validateTxn } from "../../../engine/placement/etcd/txn.ts";
import type { WatchCall, WatchReply } from "../../../engine/placement/index.ts";
import {
  RangeRequest,
  type RequestOp,
  WatchCreateRequest,
} from "../../../engine/protocol/gen/etcdserverpb.ts";
import * as meta from "../../../engine/protocol/gen/meta_storagepb.ts";
import {
  ErrorType,
  EventType,
  GlobalConfigItem,
  RequestHeader,
  TsoRequest,
} from "../../../engine/protocol/gen/pdpb.ts";
import { OUT_OF_RANGE, UNAVAILABLE } from "../../../engine/protocol/status.ts";
import { suite } from "../../harness.ts";
import { bootstrapped, type Cluster } from "../../rig/placement/cluster.ts";

const test = suite("placement/etcd watch");
const ticket = Ticket(1);
const span = prefixSpan(Key("k"));
const CREATE: WatchCall = {
  method: "EtcdWatch",
  request: { requestUnion: { case: "createRequest", value: WatchCreateRequest.make(span) } },
};

/** Opens the stream or gives it an event. Returns its replies, and its status if it has ended. */
function tell(
  cluster: Cluster,
  what: WatchCall | "writable" | "cancelled",
  member = 1,
): (WatchReply | number)[] {
  const input =
    typeof what === "string" ? { event: what } : { event: "opened" as const, call: what };
  cluster.node(member).inputs.push({ type: "stream", ticket, ...input });
  cluster.run(5);
  return cluster.streamEffects.splice(0).flatMap((effect): (WatchReply | number)[] => {
    if (effect.action === "read") return [];
    return [effect.action === "send" ? effect.reply : effect.code];
  });
}

const revisionsOf = (replies: readonly (WatchReply | number)[]): unknown[] =>
  replies.map((reply) =>
    typeof reply === "object" && "events" in reply.response
      ? reply.response.events.map(({ kv }) => kv?.modRevision)
      : reply,
  );

test("a watch sends one bounded response of whole revisions each time it is writable", () => {
  const cluster = bootstrapped();
  assert.equal(revisionsOf(tell(cluster, CREATE)), [[]]);
  const puts = ["k1", "k2"].map((key) => putOp({ key: Key(key), value: new Uint8Array(70_000) }));
  for (let i = 0; i < 3; i++) cluster.call("Txn", txnOf(puts));
  assert.equal(cluster.streamEffects, []);
  assert.equal(revisionsOf(tell(cluster, "writable")), [[2, 2]]);
  assert.equal(revisionsOf(tell(cluster, "writable")), [[3, 3]]);
  assert.equal([...tell(cluster, "cancelled"), ...tell(cluster, "writable")], []);
  assert.is(cluster.stateOf(1).watching.watchCount, 0);
});

/** Opens stream `id` with one watch, and takes the answer to it. */
function open(cluster: Cluster, id: number, fields: Partial<WatchCreateRequest>): void {
  const value = WatchCreateRequest.make(fields);
  const call = {
    method: "EtcdWatch",
    request: { requestUnion: { case: "createRequest", value } },
  } as const;
  cluster.node(1).inputs.push({ type: "stream", ticket: Ticket(id), event: "opened", call });
  cluster.run(5);
  cluster.streamEffects.length = 0;
  cluster.node(1).inputs.push({ type: "stream", ticket: Ticket(id), event: "writable" });
}

/** The responses since the last call: the stream, and its number of events or `canceled`. */
const takeResponses = (cluster: Cluster): [number, number | "canceled"][] =>
  cluster.streamEffects.splice(0).flatMap((effect): [number, number | "canceled"][] => {
    if (effect.action !== "send" || effect.reply.method !== "EtcdWatch") return [];
    const { canceled, events } = effect.reply.response;
    return [[effect.ticket, canceled ? "canceled" : events.length]];
  });

/** More than the history holds. */
const MANY = 10_500;

function withManyKeys(): Cluster {
  const cluster = bootstrapped();
  const batches = Array.from({ length: 105 }, (_, i) =>
    txnOf(Array.from({ length: 100 }, (_put, j) => putOp({ key: Key(`k${i}/${j}`) }))),
  );
  const tickets = batches.map((batch) => cluster.send(1, "Txn", batch));
  cluster.until(() => tickets.every((one) => cluster.answers.has(one)));
  return cluster;
}

test("a large deletion and a put in one step cancel no watch that was current", () => {
  const cluster = withManyKeys();
  open(cluster, 1, { key: Key("other") });
  open(cluster, 2, span);
  open(cluster, 3, { key: Key("k7/7") });
  cluster.send(1, "Txn", txnOf([deleteOp(span)]));
  cluster.call("Txn", txnOf([putOp({ key: Key("unwatched") })]));
  cluster.run(100);
  const { compacted, revision } = cluster.stateOf(1).catalog.etcd!;
  assert.is(compacted, revision);
  assert.equal(
    takeResponses(cluster).sort(([a], [b]) => a - b),
    [
      [2, MANY],
      [3, 1],
    ],
  );
  for (const id of [2, 3])
    cluster.node(1).inputs.push({ type: "stream", ticket: Ticket(id), event: "writable" });
  cluster.run(5);
  assert.is(cluster.stateOf(1).watching.log.bytes, 0);
  cluster.call("Txn", txnOf([putOp({ key: Key("other") })]));
  assert.equal(takeResponses(cluster), [[1, 1]]);
});

test("overlapping watches and watches that catch up are served over several steps", () => {
  const cluster = withManyKeys();
  for (const id of [1, 2, 3]) open(cluster, id, span);
  const { revision } = cluster.call("Txn", txnOf([deleteOp(span)])).header!;
  const inSteps = (count: number): unknown[] =>
    Array.from({ length: count }, () => {
      cluster.until(() => cluster.streamEffects.length > 0);
      return takeResponses(cluster).map(([, events]) => events);
    });
  assert.equal(inSteps(3), [[MANY], [MANY], [MANY]]);
  const request = meta.WatchRequest.make({ ...span, startRevision: revision });
  for (const id of [4, 5, 6]) {
    const call = { method: "Watch", request } as const;
    cluster.node(1).inputs.push({ type: "stream", ticket: Ticket(id), event: "opened", call });
  }
  for (let sent = 1; sent <= 3; sent++) {
    cluster.until(() => cluster.streamEffects.length >= sent);
    assert.is(cluster.streamEffects.length, sent);
  }
});

test("a watch whose client does not read is cancelled once the event log is full", () => {
  const cluster = bootstrapped();
  tell(cluster, CREATE);
  const put = txnOf([putOp({ key: Key("k"), value: new Uint8Array(1 << 20) })]);
  cluster.call("Txn", put);
  const touch = txnOf([putOp({ key: Key("k"), ignoreValue: true })]);
  for (let i = 0; i < 20; i++) cluster.call("Txn", touch);
  assert.ok(cluster.stateOf(1).watching.log.bytes <= EVENT_LOG_BYTES);
  const [reply] = tell(cluster, "writable");
  assert.ok(typeof reply === "object" && reply.method === "EtcdWatch" && reply.response.canceled);
  assert.is(reply.response.compactRevision, cluster.stateOf(1).catalog.etcd!.compacted);
});

test("a range without a key is served, with one warning", () => {
  const cluster = bootstrapped();
  cluster.call("Txn", txnOf([putOp({ key: Key("k") })]));
  const range = RangeRequest.make({ rangeEnd: Key("z") });
  assert.equal([cluster.call("Range", range).count, cluster.call("Range", range).count], [1, 1]);
  assert.is(cluster.logs.filter((line) => line.includes("range has no key")).length, 1);
});

test("nested transactions are bounded in total", () => {
  const nest = (count: number, inner: RequestOp): RequestOp => ({
    request: { case: "requestTxn", value: txnOf(Array.from({ length: count }, () => inner)) },
  });
  const txn = txnOf([nest(30, nest(30, nest(30, deleteOp(span))))]);
  assert.match(validateTxn(txn)?.message ?? "", "too many operations");
  assert.is(validateTxn(txnOf([nest(60, nest(60, deleteOp(span)))])), undefined);
});

test("an isolated member ends its watches", () => {
  const cluster = bootstrapped(3);
  const follower = (cluster.leader() % 3) + 1;
  tell(cluster, CREATE, follower);
  cluster.isolated.add(follower);
  cluster.run(6000);
  assert.equal(tell(cluster, "writable", follower), [UNAVAILABLE]);
});

test("MetaStorage writes, reads and watches the etcd store", () => {
  const cluster = bootstrapped();
  const watch: WatchCall = {
    method: "Watch",
    request: meta.WatchRequest.make({ ...span, startRevision: 2 }),
  };
  cluster.call("Put", meta.PutRequest.make({ key: Key("k1") }));
  assert.is(cluster.call("Delete", meta.DeleteRequest.make(span)).deleted, 1);
  assert.is(cluster.call("Get", meta.GetRequest.make({ ...span, revision: 2 })).kvs[0]?.key, "k1");
  assert.equal(revisionsOf(tell(cluster, watch)), [[2, 3]]);
  tell(cluster, "cancelled");
  cluster.call("Compact", { revision: 3, physical: false });
  const [reply, code] = tell(cluster, watch);
  assert.ok(typeof reply === "object" && reply.method === "Watch");
  assert.is(reply.response.header?.error?.type, meta.ErrorType.DATA_COMPACTED);
  assert.equal([reply.response.compactRevision, code], [3, OUT_OF_RANGE]);
});

test("global config is stored, loaded and watched", () => {
  const cluster = bootstrapped();
  const shown = (item: GlobalConfigItem): unknown =>
    item.error?.type ?? `${item.kind} ${item.name}=${keyFromBytes(item.payload)}`;
  const store = (item: Partial<GlobalConfigItem>): unknown =>
    cluster.call("StoreGlobalConfig", { configPath: "", changes: [GlobalConfigItem.make(item)] });
  const load = (...names: string[]): unknown =>
    cluster.call("LoadGlobalConfig", { configPath: "", names }).items.map(shown);
  store({ name: "a", value: "1" });
  assert.equal(load("a", "b"), ["0 a=1", ErrorType.GLOBAL_CONFIG_NOT_FOUND]);
  assert.equal(load(), ["0 /global/config/a=1"]);
  store({ name: "a", kind: EventType.DELETE });
  const [reply] = tell(cluster, {
    method: "WatchGlobalConfig",
    request: { configPath: "", revision: 1 },
  });
  assert.ok(typeof reply === "object" && reply.method === "WatchGlobalConfig");
  assert.equal(reply.response.changes.map(shown), ["0 /global/config/a=1", "1 /global/config/a=1"]);
});

test("a read waits for a revision that a follower's watch has delivered, and a timestamp does not", () => {
  const cluster = bootstrapped(3);
  const leader = cluster.leader();
  const follower = (leader % 3) + 1;
  const { header } = cluster.call("Tso", TsoRequest.make({ count: 1 }));
  const tso = TsoRequest.make({
    count: 1,
    header: RequestHeader.make({ clusterId: header!.clusterId }),
  });
  tell(cluster, CREATE, follower);
  cluster.node(leader).isDiskStalled = true;
  cluster.send(leader, "Txn", txnOf([putOp({ key: Key("k"), value: Uint8Array.of(1) })]));
  cluster.run(150);
  assert.equal(revisionsOf(tell(cluster, "writable", follower)), [[2]]);
  const read = cluster.send(leader, "Range", RangeRequest.make(span));
  const timestamp = cluster.send(leader, "Tso", tso);
  cluster.run(50);
  assert.is(cluster.answers.get(timestamp)?.type, "reply");
  assert.not.ok(cluster.answers.has(read));
  cluster.node(leader).isDiskStalled = false;
  cluster.until(() => cluster.answers.has(read));
  const answer = cluster.answers.get(read);
  const reply = answer?.type === "reply" ? answer.reply : undefined;
  assert.is(reply?.method === "Range" && reply.response.kvs[0]?.modRevision, 2);
});

test.run();
