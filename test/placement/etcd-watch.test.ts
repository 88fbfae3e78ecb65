import * as assert from "uvu/assert";
import { Key, keyFromBytes } from "../../engine/base/bytes.ts";
import { Ticket } from "../../engine/base/ids.ts";
import { prefixSpan, putOp, txnOf } from "../../engine/placement/etcd/key-call.ts";
import type { WatchCall, WatchReply } from "../../engine/placement/index.ts";
import { RangeRequest, WatchCreateRequest } from "../../engine/protocol/gen/etcdserverpb.ts";
import * as meta from "../../engine/protocol/gen/meta_storagepb.ts";
import {
  ErrorType,
  EventType,
  GlobalConfigItem,
  RequestHeader,
  TsoRequest,
} from "../../engine/protocol/gen/pdpb.ts";
import { OUT_OF_RANGE, UNAVAILABLE } from "../../engine/protocol/status.ts";
import { suite } from "../harness.ts";
import { bootstrapped, type Cluster } from "./cluster.ts";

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
