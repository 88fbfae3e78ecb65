/** How a database shares its thread, and that direct calls keep the guarantees of requests. */
import * as assert from "uvu/assert";
import type { ReadOptions, Snapshot } from "../../../client/core/reads/snapshot.ts";
import { withBlockingSyncs } from "../../../runtime/files/blocking-syncs.ts";
import { type FileCalls, ON_POOL } from "../../../runtime/files/operations.ts";
import { suite } from "../../harness.ts";
import { failureOf, text, using } from "../../rig/embedded/databases.ts";

const test = suite("embedded: thread");

test("a timer fires during a loop of any call", () =>
  using(":memory:", async ({ client }) => {
    const snapshot = await client.snapshot();
    const calls = [
      () => client.timestamp(),
      () => snapshot.get("a"),
      () => snapshot.scan().next(),
      () => client.put("a", "1"),
    ];
    for (const call of calls) {
      const timer = { hasFired: false };
      setTimeout(() => (timer.hasFired = true), 3);
      for (let count = 0; count < 100_000 && !timer.hasFired; count++) await call();
      assert.ok(timer.hasFired, String(call));
    }
  }));

test("a burst of gets is spread over turns of the event loop", () =>
  using(":memory:", async ({ client }) => {
    await client.put("a", "1");
    const values: (string | undefined)[] = [];
    const gets = Array.from({ length: 5000 }, async () => values.push(text(await client.get("a"))));
    for (let turn = 0; turn < 3; turn++) await new Promise(setImmediate);
    assert.ok(values.length < gets.length);
    await Promise.all(gets);
    assert.equal(new Set(values), new Set(["1"]));
  }));

const READS = {
  get: (from: Snapshot, options?: ReadOptions) => from.get("a", options),
  "batch get": async (from: Snapshot, options?: ReadOptions) =>
    (await from.batchGet(["b", "a"], options))[0]?.value,
  scan: async (from: Snapshot, options?: ReadOptions) =>
    (await from.scan({ ...options }).next()).value?.value,
};

for (const [name, read] of Object.entries(READS)) {
  test(`a ${name} is repeatable at whichever point of a commit it is made`, () =>
    using(":memory:", async ({ client }) => {
      for (let awaits = 0; awaits < 80; awaits++) {
        const writer = await client.begin();
        await writer.put("a", String(awaits));
        await new Promise(setImmediate);
        const commit = writer.commit();
        for (let i = 0; i < awaits >> 1; i++) await Promise.resolve();
        if (awaits % 2 === 1) await new Promise((resolve) => process.nextTick(resolve));
        const snapshot = await client.snapshot();
        const first = text(await read(snapshot));
        assert.is(first === String(awaits), (await commit)! <= snapshot.timestamp);
        assert.is(text(await read(snapshot)), first);
      }
    }));

  test(`a ${name} ends at its signal, and after the close`, () =>
    using(":memory:", async ({ client, close }) => {
      const snapshot = await client.snapshot();
      await read(snapshot);
      assert.match(await failureOf(read(snapshot, { signal: AbortSignal.abort() })), /^cancelled/);
      await close();
      assert.is(await failureOf(read(snapshot)), "cancelled: the database was closed");
    }));
}

test("reads of more than a step's work are complete, also in a burst", () =>
  using(":memory:", async ({ client }) => {
    const keys = Array.from({ length: 40 }, (_, i) => `key ${10 + i}`);
    for (const key of keys) await client.put(key, new Uint8Array(100_000));
    const scanned = async (reverse: boolean): Promise<unknown[]> => {
      const found = [];
      for await (const { key } of client.scan({ reverse })) found.push(text(key));
      return reverse ? found.reverse() : found;
    };
    assert.equal(await scanned(false), keys);
    assert.equal(await scanned(true), keys);
    assert.is((await client.batchGet(keys)).length, keys.length);
    const burst = await Promise.all(Array.from({ length: 8 }, (_, i) => scanned(i % 2 === 0)));
    for (const found of burst) assert.equal(found, keys);
  }));

test("the application shares no bytes with the database", () =>
  using(":memory:", async ({ client }) => {
    for (const size of [10, 100, 100_000]) {
      const given = new Uint8Array(size).fill(1);
      await client.put("a", given);
      const pairs = [...(await client.batchGet(["a"])), (await client.scan().next()).value!];
      for (const value of [given, (await client.get("a"))!, ...pairs.map((pair) => pair.value)])
        new Uint8Array(value.buffer).fill(0);
      assert.ok((await client.get("a"))!.every((byte) => byte === 1));
    }
  }));

test("a sync blocks only for a single call, and while syncs are fast", () => {
  const disk = { nowMs: 0, latencyMs: 0, isAlone: true, used: "" };
  const callsOf = (name: string): FileCalls => ({
    ...ON_POOL,
    fdatasync(_, after) {
      disk.used = name;
      disk.nowMs += disk.latencyMs;
      after(null);
    },
  });
  const calls = withBlockingSyncs(
    () => disk.isAlone,
    callsOf("pool"),
    callsOf("thread"),
    () => disk.nowMs,
  );
  const sync = (latencyMs: number): string => {
    disk.latencyMs = latencyMs;
    calls.fdatasync(0, () => undefined);
    return disk.used;
  };
  assert.equal([0.2, 0.2, 50, 0.2].map(sync), ["pool", "thread", "thread", "pool"]);
  assert.is(Array.from({ length: 40 }, () => sync(0.2)).at(-1), "thread");
  disk.isAlone = false;
  assert.is(sync(0.2), "pool");
});

test.run();
