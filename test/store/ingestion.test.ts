import * as assert from "uvu/assert";
import { Key } from "../../engine/base/bytes.ts";
import { Ticket } from "../../engine/base/ids.ts";
import { createWire } from "../../engine/base/wire.ts";
import { encodeKey } from "../../engine/mvcc/keys.ts";
import { Pair, SSTMeta } from "../../engine/protocol/gen/import_sstpb.ts";
import { ScanRequest, type ScanResponse } from "../../engine/protocol/gen/kvrpcpb.ts";
import type { ImportCall } from "../../engine/protocol/services.ts";
import type { StreamInput } from "../../engine/protocol/stream.ts";
import { decodeEntry } from "../../engine/region/command.ts";
import { tableFile } from "../../engine/storage/table/file.ts";
import { storeId as idOf, view } from "../../engine/store/query.ts";
import { suite } from "../harness.ts";
import { bytes, getCall, prewriteCall, said } from "./calls.ts";
import { numberedKeys, RunningCluster } from "./clients.ts";

const test = suite("store: ingestion");

const ticket = Ticket(1);
const STREAM = { type: "stream", ticket } as const;
const uuid = Key("0123456789abcdef");

/** Calls return their error, or an empty string. */
class Store extends RunningCluster {
  stream(...inputs: readonly StreamInput<ImportCall>[]): string {
    for (const input of inputs) {
      this.leaderAt("").node.inbox.push(input);
      this.settle();
    }
    this.run(200);
    for (let i = 0; i < 100 && this.streamEffects.at(-1)?.action !== "end"; i++) this.run(200);
    const effects = this.streamEffects.splice(0);
    assert.is(effects.at(-1)?.action, "end");
    const errors = effects.map((effect) => {
      if (effect.action === "end") return effect.message;
      if (effect.action !== "send" || effect.reply.method !== "Ingest") return "";
      return effect.reply.response.error?.message;
    });
    return errors.join("");
  }

  write(
    keys: readonly string[],
    commitTs = 10n,
    last: "half_closed" | "cancelled" = "half_closed",
    fields: Partial<Pair> = {},
  ): string {
    const { regionId, regionEpoch } = this.context();
    const meta = { case: "meta", value: SSTMeta.make({ uuid, regionId, regionEpoch }) } as const;
    const pairs = keys.map((key) =>
      Pair.make({ key: Key(key), value: bytes(`v${commitTs}`), ...fields }),
    );
    const batch = { case: "batch", value: { commitTs, pairs } } as const;
    return this.stream(
      { ...STREAM, event: "opened", call: { method: "Write", request: { chunk: meta } } },
      { ...STREAM, event: "message", call: { method: "Write", request: { chunk: batch } } },
      { ...STREAM, event: last },
    );
  }

  ingest(): string {
    const request = { context: this.context(), sst: SSTMeta.make({ uuid }) };
    return this.stream({ ...STREAM, event: "opened", call: { method: "Ingest", request } });
  }

  get(key: string, ts = 100n): string {
    return said(this.send(getCall(this.context(), key, ts)));
  }

  /** How many entries with data the leader sends during `action`. */
  entriesOf(action: () => string): number {
    const { node, replica } = this.leaderAt("");
    const follower = this.nodes.find((other) => other !== node)!;
    const { misses } = follower;
    const indexes = new Set<number>();
    follower.misses = (envelope) => {
      if (envelope.type === "raft" && envelope.message.type === "append_request") {
        for (const { index, data } of envelope.message.entries) {
          const isNew = index > replica.raft.log.last && data.length > 0;
          if (isNew && decodeEntry(data, createWire()).type !== "gap_timestamp") indexes.add(index);
        }
      }
      return misses(envelope);
    };
    assert.is(action(), "");
    follower.misses = misses;
    return indexes.size;
  }

  /** Whether each store has a version of `key`. */
  copies(key: string): readonly boolean[] {
    return this.nodes.map(({ state, tables }) => {
      const first = view(state!, tables).first("write", encodeKey(Key(key)), Key(""));
      return first !== undefined;
    });
  }

  stagingFile(): string {
    return tableFile(this.nodes[0]!.state!.imports.uploads[0]!.file!);
  }
}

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
  assert.match(new Store(1, {}, 1).write(["a"]), "feature level 2");
});

const withTables = (stores: number): Store => new Store(stores, { ingestBytes: 1 }, 3);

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

test("a restarted store keeps the tables of a new peer until PD no longer lists it", () => {
  const store = withTables(3);
  const follower = store.nodes.find((node) => node !== store.leaderAt("").node)!;
  const { shunned } = store.placement;
  const staged = (): number => follower.state!.storage.tree.staged.length;
  shunned.set(store.context().regionId, idOf(follower.state!)!);
  store.run(15_000);
  follower.misses = ({ type }) => type === "snapshot_chunk";
  shunned.clear();
  store.run(15_000);
  assert.is(store.write(numberedKeys(1200)) + store.ingest(), "");
  follower.misses = () => true;
  store.crash(follower);
  store.start(follower);
  store.run(40_000);
  assert.equal([follower.state!.replicas.byId.size, staged()], [0, 1]);
  const { region } = store.leaderAt("").replica;
  const peers = region.peers.filter(({ storeId }) => storeId !== idOf(follower.state!));
  store.placement.newer.set(region.id, { ...region, peers });
  store.run(5000);
  assert.is(staged(), 0);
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

test("a scan finds ingested keys in a range that it has found empty", () => {
  const store = new Store(1, {}, 3);
  const scanned = (): readonly Key[] => {
    const bounds = { startKey: Key("a"), endKey: Key("z") };
    const request = ScanRequest.make({
      context: store.context(),
      ...bounds,
      limit: 9,
      version: 99n,
    });
    const { response } = store.send({ method: "KvScan", request });
    return (response as ScanResponse).pairs.map(({ key }) => key);
  };
  assert.is(store.write(numberedKeys(100), 10n, "half_closed", { op: 1 }) + store.ingest(), "");
  assert.equal(scanned(), []);
  assert.is(store.nodes[0]!.state!.emptyRanges.ranges.length, 1);
  assert.is(store.write(["k0050"], 20n) + store.ingest(), "");
  assert.equal(scanned(), ["k0050"]);
});

test.run();
