import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { EMPTY_KEY, inRange, Key } from "../../../../engine/base/bytes.ts";
import { renumbered } from "../../../../engine/region/transfer.ts";
import { readTable, tableToTuple } from "../../../../engine/storage/table-codec.ts";
import { TableCache } from "../../../../engine/storage/table/cache.ts";
import { tableFile } from "../../../../engine/storage/table/file.ts";
import { decodeFooter, FOOTER_BYTES } from "../../../../engine/storage/table/footer.ts";
import { rebuiltIndexes } from "../../../../engine/storage/table/rebuilt-index.ts";
import type { TableMeta } from "../../../../engine/storage/table/types.ts";
import { suite } from "../../../harness.ts";
import {
  anyContent,
  anyOptions,
  build,
  type Content,
  MemoryDisk,
  OPTIONS,
} from "../../../rig/storage/table/tables.ts";

const test = suite("storage/table: rebuilt indexes");
const FILE = tableFile(7);

/** Checks that each entry is right or lies in reported damage, and returns how many are right. */
function countReadable(disk: MemoryDisk, meta: TableMeta, { entries }: Content): number {
  const cache = new TableCache(disk, 1 << 20);
  cache.rebuilt = rebuiltIndexes();
  const cursor = cache.cursor(meta);
  let count = 0;
  for (cursor.seek(EMPTY_KEY); cursor.valid; cursor.next())
    assert.equal([cursor.key, cursor.entry], entries[count++]);
  cache.takeDamage();
  for (const [key, entry] of entries) {
    const found = cache.get(meta, key);
    const [damage] = cache.takeDamage();
    if (damage === undefined) assert.equal(found, entry);
    else assert.ok(inRange(key, damage.start, damage.end));
  }
  return count;
}

function dataSizeOf(bytes: Uint8Array): number {
  const read = decodeFooter(bytes.subarray(-FOOTER_BYTES), bytes.length);
  assert.ok(read.ok);
  return read.footer.dataSize;
}

test("damage behind the data blocks costs no entry, and a cut gives no wrong one", async () => {
  const property = fc.property(anyContent, anyOptions, fc.nat(), (content, options, choice) => {
    const disk = new MemoryDisk();
    const meta = build(disk, 7, content, options);
    const bytes = disk.files.get(FILE)!;
    const at = dataSizeOf(bytes) + (choice % (bytes.length - dataSizeOf(bytes)));
    for (const damaged of [bytes.with(at, bytes[at]! ^ 1), bytes.slice(0, at)]) {
      disk.files.set(FILE, damaged);
      assert.is(countReadable(disk, meta, content), content.entries.length);
    }
    disk.files.set(FILE, bytes.slice(0, choice % bytes.length));
    countReadable(disk, meta, content);
  });
  await fc.assert(property);
});

const large = (prefix: string): Content => ({
  cf: "default",
  entries: [0, 1, 2, 3].map((i) => [Key(prefix + i), new Uint8Array(100_000).fill(i)]),
  rangeTombstones: [],
});

test("a cut inside a large block costs that block and the later ones", () => {
  for (const compression of ["none", "lz4", "zstd"] as const) {
    const disk = new MemoryDisk();
    const meta = build(disk, 7, large("a"), { ...OPTIONS, compression });
    const bytes = disk.files.get(FILE)!;
    disk.files.set(FILE, bytes.slice(0, 0.6 * dataSizeOf(bytes)));
    assert.is(countReadable(disk, meta, large("a")), 2);
  }
});

test("the blocks of another table are not used", () => {
  const disk = new MemoryDisk();
  const meta = build(disk, 7, large("a"));
  const shorter = { ...large("a"), entries: large("a").entries.slice(0, 3) };
  for (const other of [large("b"), large("longer"), shorter]) {
    build(disk, 7, other);
    assert.is(countReadable(disk, meta, large("a")), 0);
  }
});

test("a table that was received twice needs no footer", () => {
  const disk = new MemoryDisk();
  const received = renumbered(renumbered(build(disk, 3, large("a")), 5), 7);
  disk.files.set(FILE, disk.files.get(tableFile(3))!.slice(0, -FOOTER_BYTES));
  assert.is(countReadable(disk, readTable(tableToTuple(received)), large("a")), 4);
});

test.run();
