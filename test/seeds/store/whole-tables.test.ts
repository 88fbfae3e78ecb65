import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { DEFAULT_LSM } from "../../../engine/storage/lsm/config.ts";
import { tableFile } from "../../../engine/storage/table/file.ts";
import type { TableMeta } from "../../../engine/storage/table/types.ts";
import { view } from "../../../engine/store/query.ts";
import { suite } from "../../harness.ts";
import { bytes } from "../../rig/store/calls.ts";
import { numberedKeys, RunningCluster } from "../../rig/store/clients.ts";
import { type Node, testConfig } from "../../rig/store/harness.ts";

const test = suite("store: whole tables");

const TABLE_BYTES = 4096;

class Stores extends RunningCluster {
  constructor(count: number) {
    const { storage } = testConfig(1);
    const table = { ...DEFAULT_LSM.table, zstdBlockBytes: TABLE_BYTES };
    const lsm = { ...DEFAULT_LSM, table, tableBytes: TABLE_BYTES };
    super(count, { storage: { ...storage, lsm } });
  }

  get follower(): Node {
    return this.nodes.find((node) => node !== this.leaderAt("").node)!;
  }

  /** Returns the error of one chunk of a raw upload. */
  chunk(keys: readonly Key[], offset: number, last: boolean): string {
    const pairs = keys.map((key) => kv.KvPair.make({ key, value: bytes("uploaded") }));
    const upload = { uuid: "0123456789abcdef", offset, last };
    const request = kv.RawBatchPutRequest.make({ context: this.context(), pairs, upload });
    const reply = this.send({ method: "RawBatchPut", request });
    assert.ok(reply.method === "RawBatchPut" && reply.response.staged);
    return reply.response.error;
  }
}

const tablesOf = ({ state }: Node): readonly TableMeta[] =>
  state!.storage.tree.version.levels.default.flat();

function pairsOf({ state, tables }: Node): readonly string[] {
  const cursor = view(state!, tables).cursor("default", { lower: Key(""), upper: Key("") });
  const pairs: string[] = [];
  for (cursor.seek(Key("")); cursor.valid; cursor.next()) {
    pairs.push(`${cursor.key}=${String.fromCharCode(...cursor.value)}`);
  }
  return pairs;
}

test("the chunks of an upload appear with the last one, and must follow each other", () => {
  const stores = new Stores(3);
  const [first, second] = [numberedKeys(20).slice(0, 10), numberedKeys(20).slice(10)];
  assert.match(stores.chunk(second, 10, true), "does not continue at pair 10");
  assert.match(stores.chunk(second, 0, false) + stores.chunk(first, 10, true), "out of order");
  assert.is(stores.chunk(first, 0, false), "");
  assert.equal(pairsOf(stores.leaderAt("").node), []);
  assert.is(stores.chunk(second, 10, true), "");
  stores.run(500);
  assert.equal(
    stores.nodes.map((node) => pairsOf(node).length),
    [20, 20, 20],
  );
});

/**
 * The follower has missed an upload, later writes over it, and the deletion of a key that it has.
 */
function withLaggingFollower(): [Stores, Node] {
  const stores = new Stores(3);
  const { follower } = stores;
  stores.put(["z"]);
  stores.run(500);
  stores.crash(follower);
  stores.run(1500);
  assert.is(stores.chunk(numberedKeys(1000), 0, true), "");
  stores.put(["k0001"], "newer");
  stores.delete(["k0002", "z"]);
  return [stores, follower];
}

test("a snapshot sends the oldest tables as they are, several pieces at a time", () => {
  const [stores, follower] = withLaggingFollower();
  const leader = stores.leaderAt("").node;
  let [sent, acknowledged, window] = [0, 0, 0];
  follower.misses = (message) => {
    if (message.type === "snapshot_chunk") sent = message.sequence + 1;
    window = Math.max(window, sent - acknowledged);
    return false;
  };
  leader.misses = (message) => {
    if (message.type === "snapshot_ack") acknowledged = message.next;
    return false;
  };
  stores.start(follower);
  stores.run(1500);
  assert.is(window, 8);
  // A table's checksums depend on the number with which it was written.
  const uploaded = tablesOf(leader).filter(
    ({ crc32, smallest }) => crc32 !== 0 && smallest > "k0002",
  );
  assert.ok(uploaded.length > 1);
  for (const table of uploaded)
    assert.ok(tablesOf(follower).some(({ crc32 }) => crc32 === table.crc32));
  for (const restarts of [false, true]) {
    if (restarts) {
      stores.crash(follower);
      stores.start(follower);
    }
    const pairs = pairsOf(follower);
    assert.equal(pairs.slice(0, 3), ["k0000=uploaded", "k0001=newer", "k0003=uploaded"]);
    assert.is(pairs.length, 999);
  }
});

test("a snapshot does not pass on a corrupt table", () => {
  const [stores, follower] = withLaggingFollower();
  const leader = stores.leaderAt("").node;
  const { number, size } = tablesOf(leader).find(({ smallest }) => smallest > "k0002")!;
  const file = tableFile(number);
  leader.disk.perform({ type: "truncate", file, size: size - 10 }, () => 0.5);
  leader.disk.perform({ type: "append", file, bytes: new Uint8Array(10) }, () => 0.5);
  stores.start(follower);
  stores.run(15_000);
  assert.equal(
    stores.nodes.map((node) => pairsOf(node).length),
    [999, 999, 999],
  );
});

test("compactions end their tables at region borders", () => {
  const stores = new Stores(1);
  const borders = ["k0333", "k0666"];
  stores.split(borders);
  for (let round = 0; round < 6; round++) {
    const keys = numberedKeys(1000).filter((_, i) => i % 6 === round);
    for (const chunk of [0, 1, 2]) {
      const own = keys.filter((key) => borders.filter((border) => border <= key).length === chunk);
      stores.put(own, "v".repeat(4));
    }
  }
  stores.run(8000);
  const merged = stores.nodes[0]!.state!.storage.tree.version.levels.default.at(-1)!;
  assert.ok(merged.length > 2);
  const crossing = merged.filter(({ smallest, largest }) =>
    borders.some((border) => smallest < border && border <= largest),
  );
  assert.equal(crossing, []);
});

test.run();
