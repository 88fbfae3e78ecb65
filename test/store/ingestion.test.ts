import * as assert from "uvu/assert";
import { Key } from "../../engine/base/bytes.ts";
import { Ticket } from "../../engine/base/ids.ts";
import { Pair, SSTMeta } from "../../engine/protocol/gen/import_sstpb.ts";
import type { ImportCall } from "../../engine/protocol/services.ts";
import type { StreamInput } from "../../engine/protocol/stream.ts";
import { tableFile } from "../../engine/storage/table/file.ts";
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
  ): string {
    const { regionId, regionEpoch } = this.context();
    const meta = { case: "meta", value: SSTMeta.make({ uuid, regionId, regionEpoch }) } as const;
    const pairs = keys.map((key) => Pair.make({ key: Key(key), value: bytes(`v${commitTs}`) }));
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

test.run();
