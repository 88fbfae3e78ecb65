/** Transactions of many keys, which fill a memtable far enough for it to save work on them. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { EMPTY_KEY, type Key } from "../../../engine/base/bytes.ts";
import * as tree from "../../../engine/base/tree.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { MANY_ENTRIES } from "../../../engine/storage/lsm/memtable/memtable.ts";
import { stackOf } from "../../../engine/storage/state.ts";
import { view } from "../../../engine/store/query.ts";
import { suite } from "../../harness.ts";
import { contextOf } from "../../rig/store/calls.ts";
import type { Node } from "../../rig/store/harness.ts";
import { keys, KIB, SpaceCluster } from "../../rig/store/space-kit.ts";

const test = suite("store: large batches");

const BATCHES = 6;
const BATCH_KEYS = MANY_ENTRIES / 2;
const ALL_KEYS = keys(BATCHES * BATCH_KEYS);
/** Each batch spans the whole range. */
const keysOf = (batch: number): Key[] => ALL_KEYS.filter((_, i) => i % BATCHES === batch);
const VALUE = new Uint8Array(8);

class Load {
  readonly cluster: SpaceCluster;
  readonly node: Node;
  /** The start timestamp of each batch that is prewritten. */
  readonly open = new Map<number, bigint>();
  #timestamp = 100n;

  constructor(memtableBytes: number) {
    const space = { checkMs: 0, logBytes: 1 << 24, gcSpeedup: 1 };
    this.cluster = new SpaceCluster(1, false, { memtableBytes, freezeLogBytes: 1 << 24, space });
    this.node = this.cluster.nodes[0]!;
  }

  /** Prewrites the batch, or commits it if it is prewritten. */
  advance(batch: number): void {
    const startVersion = this.open.get(batch);
    const now = ++this.#timestamp;
    if (startVersion === undefined) {
      assert.equal(this.prewrite(keysOf(batch), now), []);
      this.open.set(batch, now);
      return;
    }
    const request = { keys: keysOf(batch), startVersion, commitVersion: now };
    this.cluster.send("", (context) => ({
      method: "KvCommit",
      request: kv.CommitRequest.make({ context, ...request }),
    }));
    this.open.delete(batch);
  }

  prewrite(batch: readonly Key[], startVersion: bigint): readonly kv.KeyError[] {
    const mutations = batch.map((key) => kv.Mutation.make({ op: kv.Op.Put, key, value: VALUE }));
    const context = contextOf(this.cluster.leaderAt("").replica);
    const own = { context, mutations, primaryLock: batch[0]!, startVersion };
    const call = { method: "KvPrewrite", request: kv.PrewriteRequest.make(own) } as const;
    const response = this.cluster.call(this.node, call).response as kv.PrewriteResponse;
    assert.is(response.regionError, undefined);
    return response.errors;
  }

  get locked(): readonly Key[] {
    const bounds = { lower: EMPTY_KEY, upper: EMPTY_KEY };
    const cursor = view(this.node.state!, this.node.tables).cursor("lock", bounds);
    const found: Key[] = [];
    for (cursor.seek(EMPTY_KEY); cursor.valid; cursor.next()) found.push(cursor.key);
    return found;
  }
}

test("exactly the locks of open transactions exist, wherever flushes have put them", async () => {
  const anyStep = fc.oneof(
    { weight: 12, arbitrary: fc.nat(BATCHES - 1) },
    fc.constantFrom("restart" as const, "no cache" as const),
  );
  const anySteps = fc.array(anyStep, { minLength: 12, maxLength: 16 });
  await fc.assert(
    fc.property(fc.integer({ min: 250, max: 400 }), anySteps, (kib, steps) => {
      const load = new Load(kib * KIB);
      const { cluster, node } = load;
      for (const step of steps) {
        if (step === "no cache") cluster.slowDown(node, 0);
        else if (step === "restart") {
          cluster.crash(node);
          cluster.start(node);
          cluster.run(3000);
        } else load.advance(step);
        const expected = [...load.open.keys()].flatMap(keysOf).sort().map(encodeKey);
        assert.ok(load.locked.join() === expected.join(), `after ${step}`);
      }
    }),
    {
      numRuns: 3,
      // The first batch is flushed, and is committed when the next memtable has many locks.
      examples: [
        [250, [0, 1, 2, 3, 4, 5, 0, 4, 1]],
        [250, [0, 1, 2, 3, 4, 5, "no cache", 0, 1]],
      ],
    },
  );
});

test("a lock that no flush has written leaves no tombstone", () => {
  const load = new Load(250 * KIB);
  for (const batch of [0, 1, 2, 3]) load.advance(batch);
  const stack = () => stackOf(load.node.state!.storage);
  assert.is(stack().memtable.entries.lock.size, 0);
  for (const batch of [4, 5, 4]) load.advance(batch);
  const tombstones = [...tree.entries(stack().memtable.entries.lock)].filter(([, at]) => at === 0);
  // Bloom filters have false positives.
  assert.ok(tombstones.length < BATCH_KEYS / 16, `${tombstones.length} tombstones`);
  assert.is(load.locked.length, 5 * BATCH_KEYS);
});

test("a prewrite of many keys finds a conflict in a large memtable", () => {
  const load = new Load(1 << 20);
  for (const batch of [0, 0, 1, 1]) load.advance(batch);
  assert.ok(load.prewrite(keysOf(1), 50n)[0]?.conflict);
  assert.equal(load.prewrite(keysOf(2), 51n), []);
});

test.run();
