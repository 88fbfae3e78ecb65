import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { LATEST_LEVEL } from "../../../engine/base/features.ts";
import { SSTMeta } from "../../../engine/protocol/gen/import_sstpb.ts";
import {
  Mutation,
  Op,
  PrewriteRequest,
  ScanRequest,
  type ScanResponse,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { StoreMessage } from "../../../engine/region/types.ts";
import { storeId as idOf } from "../../../engine/store/query.ts";
import { suite } from "../../harness.ts";
import { bytes, LATE, prewriteCall, said } from "../../rig/store/calls.ts";
import { numberedKeys } from "../../rig/store/clients.ts";
import type { Node } from "../../rig/store/harness.ts";
import { Store, STREAM, uuid } from "../../rig/store/ingesting-store.ts";

const test = suite("store: ingestion");

test("pairs are invisible until they are ingested, and then survive the leader", () => {
  const store = new Store(3);
  assert.is(store.write(numberedKeys(1200)), "");
  assert.is(store.get("k0000"), "none");
  assert.is(store.ingest(), "");
  store.crash(store.leaderAt("").node);
  store.run(8000);
  assert.equal(
    [store.get("k0000"), store.get("k1199"), store.get("k1199", 9n)],
    ["v10", "v10", "none"],
  );
});

test("a version that is ingested below a flushed one does not hide it", () => {
  const store = new Store(1, { memtableBytes: 8 << 10 });
  assert.is(store.write(numberedKeys(500), 20n) + store.ingest(), "");
  assert.is(store.write(["k0001"], 10n) + store.ingest(), "");
  assert.equal([store.get("k0001"), store.get("k0001", 15n)], ["v20", "v10"]);
});

test("a staging file is deleted after ingestion, a restart or ten minutes", () => {
  const store = new Store(1);
  const node = store.nodes[0]!;
  for (const event of [
    () => store.ingest(),
    () => store.start(node),
    () => (store.nowMs += 600_000),
  ]) {
    store.write(["a"]);
    const file = store.stagingFile();
    assert.ok(node.disk.list().includes(file));
    event();
    store.run(3000);
    assert.not.ok(node.disk.list().includes(file));
    assert.match(store.ingest(), "write it again");
  }
  const files = node.disk.list();
  store.write(["a"], 10n, "cancelled");
  assert.equal(node.disk.list(), files);
});

test("invalid, corrupt and outdated uploads are refused and write nothing", () => {
  const store = new Store(1, { maxTs: { action: "error", syncMs: 1000, driftMs: 1000 } });
  assert.match(store.write(["a", "a"]), "strictly ascending");
  assert.match(store.write(["a"], 0n), "commit_ts 0 is invalid");
  assert.match(store.write(["a".repeat(10_000)]), "max key size exceeded");
  assert.match(store.write(["a"], 1n << 62n) + store.ingest(), "invalid max_ts update");
  store.write(["a"]);
  store.nodes[0]!.disk.perform(
    { type: "truncate", file: store.stagingFile(), size: 12 },
    () => 0.5,
  );
  assert.match(store.ingest(), "the staging file is corrupt");
  store.write(["a"]);
  store.split(["m"]);
  assert.match(store.ingest(), "epoch not match");
  assert.match(store.write(["a", "z"]) + store.ingest(), "key is not in region");
  store.send(prewriteCall(store.context(), "b", "v", 5n));
  assert.match(store.write(["a", "b"]) + store.ingest(), "is locked by transaction 5");
  assert.is(store.get("a"), "none");
});

const withTables = (stores: number): Store => new Store(stores, { ingestBytes: 1 });

test("tables take one log entry, and survive a crash of every store", () => {
  const store = withTables(3);
  assert.is(
    store.entriesOf(() => store.write(numberedKeys(1200)) + store.ingest()),
    1,
  );
  for (const node of store.nodes) store.crash(node);
  for (const node of store.nodes) store.start(node);
  store.run(8000);
  assert.equal([store.get("k1199"), store.get("k1199", 9n)], ["v10", "none"]);
  assert.equal(store.copies("k0600"), [true, true, true]);
  assert.equal(
    store.nodes.flatMap(({ state }) => state!.storage.tree.staged),
    [],
  );
});

test("a replica that has not received the tables gets their data with a snapshot", () => {
  const store = withTables(3);
  const follower = store.nodes.find((node) => node !== store.leaderAt("").node)!;
  follower.misses = ({ type }) => type === "ingest_chunk";
  store.write(numberedKeys(1200));
  assert.is(
    store.entriesOf(() => store.ingest()),
    1,
  );
  store.run(5000);
  assert.equal(store.copies("k0600"), [true, true, true]);
});

const stagedOn = ({ state }: Node): number => state!.storage.tree.staged.length;

/** Of the two followers, `holder` gets the tables and `lacking` does not. */
function withLackingFollower() {
  const store = new Store(3, { ingestBytes: 1 }, LATEST_LEVEL);
  const leader = store.leaderAt("").node;
  const [holder, lacking] = store.nodes.filter((node) => node !== leader) as [Node, Node];
  lacking.misses = ({ type }) => type === "ingest_chunk" || type === "snapshot_chunk";
  store.write(numberedKeys(1200));
  return { store, leader, holder, lacking };
}

/** Runs until the entry is proposed, and then for longer than any timeout of a transfer. */
function beginIngestion(store: Store): void {
  const request = { context: store.context(), sst: SSTMeta.make({ uuid }) };
  const call = { method: "Ingest", request } as const;
  store.leaderAt("").node.inbox.push({ ...STREAM, event: "opened", call });
  store.run(20_000);
  const { raft } = store.leaderAt("").replica;
  assert.is(raft.log.last, raft.commit + 1);
  assert.equal(store.copies("k0600"), [false, false, false]);
}

const isRaft = (sent: StoreMessage, type: string): boolean =>
  sent.type === "raft" && sent.message.type === type;

test("a follower without the tables keeps its data, and gets a snapshot from the next leader", () => {
  const { store, leader, lacking } = withLackingFollower();
  const { applied } = store.leaderAt("").replica;
  assert.is(store.ingest(), "");
  const { damaged, raft } = store.replicaAt(lacking, "");
  assert.equal([damaged, raft.log.last], [undefined, applied]);
  assert.is(store.leaderAt("").replica.outgoing.length, 1);
  store.crash(leader);
  lacking.misses = () => false;
  store.run(8000);
  assert.is(store.get("k1199"), "v10");
});

test("an entry commits only on a quorum with its tables, which the leader sends again", () => {
  const { store, leader, holder, lacking } = withLackingFollower();
  holder.misses = (sent) => isRaft(sent, "append_request");
  beginIngestion(store);
  assert.equal([leader, holder, lacking].map(stagedOn), [1, 1, 0]);
  store.crash(holder);
  lacking.misses = ({ type }) => type === "snapshot_chunk";
  assert.is(store.stream(), "");
  assert.is(store.get("k1199"), "v10");
  assert.equal([leader, lacking].map(stagedOn), [0, 0]);
  assert.equal(leader.state!.imports.resends, []);
});

test("a new leader completes a partial transfer of an earlier term's tables", () => {
  const { store, leader, holder, lacking } = withLackingFollower();
  leader.misses = (sent) => isRaft(sent, "append_response");
  lacking.misses = (sent) => sent.type === "ingest_chunk" && sent.sequence > 3;
  beginIngestion(store);
  store.crash(leader);
  store.crash(holder);
  store.start(holder);
  lacking.misses = ({ type }) => type === "snapshot_chunk";
  store.run(8000);
  assert.is(store.get("k1199"), "v10");
});

test("a dead follower blocks no ingestion, and catches up after its return", () => {
  const { store, lacking } = withLackingFollower();
  store.crash(lacking);
  assert.is(store.ingest(), "");
  lacking.misses = () => false;
  store.start(lacking);
  store.run(5000);
  assert.equal(store.copies("k0600"), [true, true, true]);
});

test("no commit rests on the tables of a peer without a log", () => {
  const store = new Store(3, { ingestBytes: 1 });
  const leader = store.leaderAt("").node;
  const follower = store.nodes.find((node) => node !== leader)!;
  const { shunned } = store.placement;
  shunned.set(store.context().regionId, idOf(follower.state!)!);
  store.run(15_000);
  follower.misses = ({ type }) => type === "snapshot_chunk";
  shunned.clear();
  store.run(15_000);
  const holders = new Set<number>();
  leader.misses = (sent) => {
    if (sent.type === "ingest_ack" && sent.status === "staged") holders.add(sent.from);
    return false;
  };
  assert.is(store.write(numberedKeys(1200)) + store.ingest(), "");
  // Only the acknowledgement of the entry counts for its commit.
  assert.equal([holders.size, stagedOn(follower)], [2, 1]);
  follower.misses = () => true;
  store.crash(follower);
  store.start(follower);
  store.run(1000);
  assert.equal([follower.state!.replicas.byId.size, stagedOn(follower)], [0, 0]);
  follower.misses = () => false;
  store.run(20_000);
  assert.equal(store.copies("k0600"), [true, true, true]);
});

test("an upload takes the log without a quorum for its tables, and below a newer version", () => {
  const store = withTables(3);
  const ingest = (ts: bigint): number =>
    store.entriesOf(() => store.write(numberedKeys(1200), ts) + store.ingest());
  assert.equal([ingest(20n), ingest(30n), ingest(30n), ingest(10n)], [1, 1, 0, 3]);
  for (const node of store.nodes) node.misses = ({ type }) => type === "ingest_chunk";
  assert.is(ingest(40n), 3);
  assert.equal(
    [15n, 25n, 35n, 45n].map((ts) => store.get("k0007", ts)),
    ["v10", "v20", "v30", "v40"],
  );
  store.run(5000);
  assert.equal(
    store.nodes.flatMap(({ state }) => state!.storage.tree.staged),
    [],
  );
});

test("pairs keep their own timestamps, in tables and through the log", () => {
  for (const store of [withTables(1), new Store(1)]) {
    const value = "long".repeat(100);
    store.write(["a"], 0n, "half_closed", { commitTs: 8n, value: bytes(value) });
    assert.is(store.ingest(), "");
    assert.equal([store.get("a", 7n), store.get("a", 8n)], ["none", value]);
  }
});

const A_TO_Z = { startKey: Key("a"), endKey: Key("z") };

function scanned(store: Store, version: bigint): readonly Key[] {
  const request = ScanRequest.make({ context: store.context(), ...A_TO_Z, limit: 9, version });
  const { response } = store.send({ method: "KvScan", request });
  return (response as ScanResponse).pairs.map(({ key }) => key);
}

test("a scan finds ingested keys in a range that it has found empty", () => {
  const store = new Store(1, {});
  assert.is(store.write(numberedKeys(400), 10n, "half_closed", { op: 1 }) + store.ingest(), "");
  assert.equal(scanned(store, 99n), []);
  assert.is(store.nodes[0]!.state!.emptyRanges.ranges.length, 1);
  assert.is(store.write(["k0050"], 20n) + store.ingest(), "");
  assert.equal(scanned(store, 99n), ["k0050"]);
});

test("a prewrite with a range is rejected while tables are ingested between its keys", () => {
  const store = new Store(3, { ingestBytes: 1 }, LATEST_LEVEL);
  assert.is(store.write(["a", "y"]) + store.ingest() + store.write(["m"], 20n), "");
  const [leader, context] = [store.leaderAt("").node, store.context()];
  leader.misses = (sent) => isRaft(sent, "append_response");
  const ingest = { context, sst: SSTMeta.make({ uuid }) };
  leader.inbox.push({ ...STREAM, event: "opened", call: { method: "Ingest", request: ingest } });
  store.run(200);
  assert.is(leader.state!.scheduler.ingesting.length, 1);
  const request = PrewriteRequest.make({
    context,
    mutations: [Mutation.make({ op: Op.Del, key: Key("a") })],
    range: A_TO_Z,
    primaryLock: Key("a"),
    startVersion: 30n,
    tryOnePc: true,
  });
  const deletion = store.ask(leader, { method: "KvPrewrite", request });
  store.run(100);
  leader.misses = () => false;
  assert.is(store.stream(), "");
  assert.equal(scanned(store, LATE), ["a", "m", "y"]);
  assert.match(said(store.replies.get(deletion)), "being ingested");
});

test("RawWrite's pairs are ingested as tables, or else through the log", () => {
  for (const takesLog of [false, true]) {
    const store = withTables(3);
    const keys = numberedKeys(1200);
    assert.match(store.rawWrite(["b", "a"]), /out of order/);
    assert.match(store.rawWrite(["a"], 10n), /enable-ttl/);
    assert.is(store.rawWrite(keys), "");
    assert.is(store.rawGet(keys[0]!), "");
    const { imports } = store.leaderAt("").node.state!;
    Object.assign(imports.uploads[0]!, { takesLog });
    assert.is(
      store.entriesOf(() => store.ingest()),
      takesLog ? 3 : 1,
    );
    for (const key of [keys[0]!, keys[600]!, keys.at(-1)!])
      assert.is(store.rawGet(key), `raw ${key}`);
  }
});

test.run();
