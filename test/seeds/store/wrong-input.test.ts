/** Stores that get wrong messages or answers, or that cannot make progress. */
import { encode } from "@msgpack/msgpack";
import * as fc from "fast-check";
import { equal, is, match, ok } from "uvu/assert";
import { idKey } from "../../../engine/base/big-endian.ts";
import { Key } from "../../../engine/base/bytes.ts";
import type { PeerId, RegionId, StoreId } from "../../../engine/base/ids.ts";
import { describeProblems } from "../../../engine/base/problems.ts";
import * as tree from "../../../engine/base/tree.ts";
import { createWire } from "../../../engine/base/wire.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { Region } from "../../../engine/protocol/gen/metapb.ts";
import { GetRegionResponse, IsBootstrappedResponse } from "../../../engine/protocol/gen/pdpb.ts";
import type { PdCall, PdReply } from "../../../engine/protocol/services.ts";
import { encodeEntry, readEntry } from "../../../engine/region/command.ts";
import { epochOf } from "../../../engine/region/descriptor.ts";
import { propose } from "../../../engine/region/drive.ts";
import { replicas, type StoreMessage } from "../../../engine/store/index.ts";
import { view } from "../../../engine/store/query.ts";
import { closeTurn, openTurn } from "../../../engine/store/working-copy.ts";
import { suite } from "../../harness.ts";
import { wrongMessages } from "../../rig/raft/wrong-messages.ts";
import { contextOf } from "../../rig/store/calls.ts";
import type { Cluster, Node } from "../../rig/store/harness.ts";
import { keys, KIB, leaveFree, SpaceCluster } from "../../rig/store/space-kit.ts";

const test = suite("store/wrong-input");

const problemsOn = (cluster: Cluster, { state }: Node): string =>
  describeProblems(state!.problems, cluster.now).join("\n");

/** Replaces the answers for which `change` has one. */
function answerWith(cluster: Cluster, change: (reply: PdReply) => PdReply | undefined): void {
  const answer = cluster.placement.answer.bind(cluster.placement);
  cluster.placement.answer = (call: PdCall) => {
    const reply = answer(call);
    return change(reply) ?? reply;
  };
}

function split(cluster: Cluster, key: string): kv.SplitRegionResponse {
  const { node, replica } = cluster.leaderAt(key);
  const request = kv.SplitRegionRequest.make({
    context: contextOf(replica),
    splitKeys: [Key(key)],
    isRawKv: true,
  });
  return cluster.call(node, { method: "SplitRegion", request }).response as kv.SplitRegionResponse;
}

function restart(cluster: Cluster, node: Node): void {
  cluster.crash(node);
  cluster.start(node);
}

test("a split with a region id that is in use is refused", () => {
  const cluster = new SpaceCluster(1);
  const { node, replica } = cluster.leaderAt("");
  const ids = [{ newRegionId: replica.region.id, newPeerIds: [9000] }];
  answerWith(cluster, ({ method, response }) =>
    method === "AskBatchSplit" ? { method, response: { ...response, ids } } : undefined,
  );
  ok(split(cluster, "m").regionError?.serverIsBusy);
  is(replicas(node.state!).length, 1);
  match(problemsOn(cluster, node), `it issued region id ${replica.region.id} again`);
});

test("a committed split with a reused id is skipped, also at a restart", () => {
  const cluster = new SpaceCluster(3);
  const [left] = split(cluster, "g").regions;
  cluster.run(2000);
  const { node, replica } = cluster.leaderAt("x");
  const children = [{ key: Key("m"), region: left!.id, peers: left!.peers.map(({ id }) => id) }];
  const data = encodeEntry({ type: "split", ...epochOf(replica.region), children }, cluster.wire);
  const turn = openTurn(node.state!, cluster.now, node.tables, false);
  propose(turn, replica, [{ data, callers: [] }]);
  const { state, effects } = closeTurn(turn);
  node.state = state;
  cluster.perform(node, effects);
  ok(cluster.put([Key("h")], 10));
  match(problemsOn(cluster, node), "The split is skipped");
  for (const each of cluster.nodes) restart(cluster, each);
  cluster.run(4000);
  for (const each of cluster.nodes)
    equal(
      replicas(each.state!).map(({ region }) => region.endKey),
      ["", "g"],
    );
  ok(cluster.put([Key("a")], 10) && cluster.put([Key("h")], 10));
  equal(cluster.stopped, []);
});

const MALFORMED: Readonly<Record<string, (cluster: Cluster) => Uint8Array>> = {
  "not wire data": () => Uint8Array.of(0xc1),
  "a cut write": () => Uint8Array.of(3, 1, 200),
  "a split without peers": (cluster) => {
    const children = [{ key: Key("m"), region: 900, peers: [] }];
    const epoch = epochOf(cluster.leaderAt("").replica.region);
    return encodeEntry({ type: "split", ...epoch, children }, cluster.wire);
  },
};

for (const [name, dataOf] of Object.entries(MALFORMED)) {
  test(`an entry that is ${name} is not skipped, and a snapshot repairs the replica`, () => {
    const cluster = new SpaceCluster(3);
    const node = cluster.followers[0]!;
    const data = dataOf(cluster);
    const index = cluster.leaderAt("").replica.applied + 1;
    node.misses = (envelope) => {
      if (envelope.type === "raft" && envelope.message.type === "append_request") {
        for (const entry of envelope.message.entries)
          if (entry.index === index) Object.assign(entry, { data });
      }
      return envelope.type === "snapshot_chunk";
    };
    ok(cluster.put([Key("a")], 10) && cluster.put([Key("b")], 10));
    cluster.run(1000);
    match(cluster.replicaAt(node, "").damaged?.detail ?? "", `entry ${index} is malformed`);
    restart(cluster, node);
    cluster.run(1000);
    ok(cluster.replicaAt(node, "").damaged);
    is(cluster.replicaAt(node, "").applied, index - 1);
    node.misses = () => false;
    cluster.run(15_000);
    restart(cluster, node);
    cluster.run(1000);
    is(cluster.replicaAt(node, "").damaged, undefined);
    is(view(node.state!, node.tables).get("default", Key("a"))?.length, 10);
    equal(cluster.stopped, []);
  });
}

// A start applies the record to the flushed range, so an earlier one would cover both regions.
test("the quarantine for a malformed entry is not durable before an earlier split", () => {
  const cluster = new SpaceCluster(1);
  const [left] = split(cluster, "g").regions;
  cluster.run(2000);
  const { node, replica } = cluster.leaderAt("x");
  const seen = new Set<string>();
  const look = (): void => {
    const { applyStates, quarantined } = node.state!.storage.tree;
    const isFlushed = tree.get(applyStates, idKey(left!.id)) !== undefined;
    seen.add(`split ${isFlushed}, quarantine ${quarantined.size > 0}`);
  };
  cluster.beforeOperation = look;
  const turn = openTurn(node.state!, cluster.now, node.tables, false);
  propose(turn, replica, [{ data: Uint8Array.of(0xc1), callers: [] }]);
  const { state, effects } = closeTurn(turn);
  node.state = state;
  cluster.perform(node, effects);
  cluster.run(2000);
  look();
  equal([...seen], ["split false, quarantine false", "split true, quarantine true"]);
  restart(cluster, node);
  cluster.run(4000);
  const damaged = ["a", "x"].map((key) => cluster.replicaAt(node, key).damaged !== undefined);
  equal(damaged, [false, true]);
});

test("no bytes fail an assertion when they are read as an entry", async () => {
  const wire = createWire();
  const tuples = fc
    .tuple(fc.nat(6), fc.array(fc.oneof(fc.nat(7), fc.jsonValue({ maxDepth: 2 }), fc.uint8Array())))
    .map(([kind, rest]) => encode([kind, ...rest.slice(0, 4)]));
  const writes = fc
    .tuple(fc.constantFrom(1, 3), fc.array(fc.oneof(fc.nat(8), fc.nat(255))))
    .map(([kind, rest]) => Uint8Array.of(kind, ...rest));
  const property = fc.property(fc.oneof(tuples, writes), (data) => {
    const read = readEntry(data, wire);
    if (read.ok) equal(readEntry(encodeEntry(read.value, wire), wire), read);
  });
  const examples: [Uint8Array][] = [[Uint8Array.of(3, 0, 7, 0, 3, 0, 0, 0, 1, 1, 0)]];
  await fc.assert(property, { numRuns: 1000, examples });
});

test("a store with data does not bootstrap a PD from before the bootstrap", () => {
  const cluster = new SpaceCluster(1);
  const node = cluster.nodes[0]!;
  answerWith(cluster, ({ method }) =>
    method === "IsBootstrapped" ? { method, response: IsBootstrappedResponse.make() } : undefined,
  );
  restart(cluster, node);
  cluster.run(1000);
  is(node.state!.pd.registration.type, "check_bootstrap");
  match(problemsOn(cluster, node), "recover-pd");
});

test("a replica without a leader is reported while that lasts, whatever PD answers", () => {
  const cluster = new SpaceCluster(3);
  const node = cluster.followers[0]!;
  const response = GetRegionResponse.make({ region: Region.make({ id: 1 }) });
  answerWith(cluster, ({ method }) =>
    method === "GetRegionByID" ? { method, response } : undefined,
  );
  node.misses = () => true;
  cluster.run(35_000);
  match(problemsOn(cluster, node), /a replica has no leader: region \d+: no election succeeds/);
  match(problemsOn(cluster, node), "descriptor of region 1 is malformed");
  node.misses = () => false;
  cluster.run(3000);
  is(problemsOn(cluster, node).includes("no leader"), false);
});

test("a follower on an older copy gets the entries that it had acknowledged", () => {
  const cluster = new SpaceCluster(3);
  const node = cluster.followers[0]!;
  const copy = node.disk.clone();
  for (const key of keys(5)) cluster.put([key], 10);
  cluster.crash(node);
  node.disk.restore(copy);
  cluster.start(node);
  cluster.run(2000);
  is(cluster.replicaAt(node, "").applied, cluster.leaderAt("").replica.applied);
  match(problemsOn(cluster, node), "this member has lost");
});

test("a store without room for a copy sends a region away", () => {
  const cluster = new SpaceCluster(2);
  const [leader, follower] = [cluster.leaderAt("").node, cluster.followers[0]!];
  const { id } = cluster.leaderAt("").replica.region;
  cluster.placement.shunned.set(id, follower.state!.identity!.store);
  cluster.run(8000);
  const written = keys(60);
  for (const key of written) cluster.put([key], 8 * KIB);
  cluster.delete(written.splice(20, 10));
  cluster.run(5000);
  is(replicas(follower.state!).length, 0);
  leaveFree(leader, 100 * KIB);
  cluster.placement.shunned.clear();
  cluster.run(5000);
  const cursor = view(follower.state!, follower.tables).cursor("default", {
    lower: Key(""),
    upper: Key(""),
  });
  const found: Key[] = [];
  for (cursor.seek(Key("")); cursor.valid; cursor.next()) found.push(cursor.key);
  equal(found, written);
});

test("no well-formed message from a peer fails an assertion", async () => {
  const base = new SpaceCluster(3);
  split(base, "m");
  base.run(2000);
  const regions = replicas(base.nodes[0]!.state!).map(({ region }) => region);
  const place = fc.nat(3);
  const count = fc.nat(8);
  const border = fc.constantFrom(Key(""), Key("g"), Key("m"));
  const wrong = fc.record({
    region: place,
    node: fc.nat(2),
    from: place,
    to: place,
    confVer: count,
    version: count,
    startKey: border,
    endKey: border,
    message: wrongMessages(9, 14),
    kind: fc.nat(9),
  });
  const property = fc.property(fc.array(wrong, { minLength: 5, maxLength: 15 }), (inputs) => {
    const cluster = base.fork();
    for (const { region: at, node: n, kind, ...fields } of inputs) {
      const node = cluster.nodes[n]!;
      const peers = regions[at]?.peers ?? [];
      const own = peers.find(({ storeId }) => storeId === node.state!.identity!.store);
      const head = {
        region: (regions[at]?.id ?? (at - 2) * 900) as RegionId,
        from: (peers[fields.from]?.id ?? 901) as PeerId,
        to: (fields.to < 3 && own !== undefined ? own.id : 902) as PeerId,
      };
      const { confVer, version } = fields;
      const others: StoreMessage[] = [
        { type: "peer_removed", ...head, confVer, version },
        { type: "merge_ready", ...head, version },
      ];
      const message = others[kind] ?? { type: "raft", ...fields, ...head };
      node.inbox.push({
        type: "received",
        from: (peers[fields.from]?.storeId ?? 903) as StoreId,
        message,
      });
      cluster.run(50);
    }
    cluster.run(1500);
    for (const node of cluster.nodes) restart(cluster, node);
    cluster.run(100);
    equal(cluster.stopped, []);
  });
  await fc.assert(property, { numRuns: 25 });
});

test.run();
