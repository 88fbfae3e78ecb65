import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { idKey } from "../../../../engine/base/big-endian.ts";
import { EMPTY_KEY, inRange, type Key, keyFromRange } from "../../../../engine/base/bytes.ts";
import { TableCache } from "../../../../engine/storage/table/cache.ts";
import { EntrySink } from "../../../../engine/storage/table/entry-sink.ts";
import { type Entry, type EntryCursor, TOMBSTONE } from "../../../../engine/storage/table/types.ts";
import { suite } from "../../../harness.ts";
import {
  anyContent,
  anyKey,
  anyOptions,
  build,
  MemoryDisk,
} from "../../../rig/storage/table/tables.ts";

const test = suite("table: draining");

function drained(cursor: EntryCursor, start: Key, end: Key, atOnce: number): [Key, Entry][] {
  const entries: [Key, Entry][] = [];
  const sink = new (class extends EntrySink {
    override accept(bytes: Uint8Array, from: number, to: number): boolean {
      const key = keyFromRange(this.key, 0, this.keyLength);
      return entries.push([key, to < 0 ? TOMBSTONE : bytes.subarray(from, to)]) % atOnce !== 0;
    }
  })();
  cursor.seek(start);
  while (cursor.valid && inRange(cursor.key, start, end)) cursor.drain!(sink, end);
  return entries;
}

test("draining gives the entries of a range, wherever it is interrupted", async () => {
  await fc.assert(
    fc.property(
      anyContent,
      anyOptions,
      anyKey,
      anyKey,
      fc.integer({ min: 1, max: 40 }),
      (content, options, start, end, atOnce) => {
        const disk = new MemoryDisk();
        const cursor = new TableCache(disk, 2000).scanCursor(build(disk, 1, content, options));
        assert.equal(
          drained(cursor, start, end, atOnce),
          content.entries.filter(([key]) => inRange(key, start, end)),
        );
      },
    ),
  );
});

test("a scan beyond the cache reads ahead, evicts nothing and keeps its values intact", () => {
  const disk = new MemoryDisk();
  const entries = Array.from({ length: 3000 }, (_, i): [Key, Entry] => [
    idKey(i),
    new Uint8Array(50).fill(i),
  ]);
  const table = build(disk, 1, { cf: "default", entries, rangeTombstones: [] });
  const cache = new TableCache(disk, 100_000);
  assert.equal(drained(cache.scanCursor(table), EMPTY_KEY, EMPTY_KEY, 100), entries);
  disk.reads = 0;
  assert.is(drained(cache.scanCursor(table), EMPTY_KEY, EMPTY_KEY, 100).length, 3000);
  assert.ok(disk.reads > 0 && disk.reads < 5, `${disk.reads} reads`);
});

test.run();
