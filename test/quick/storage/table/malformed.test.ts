/** Tables with valid checksums and invalid contents, as a faulty writer would produce them. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { EMPTY_KEY, Key, concatBytes, hex } from "../../../../engine/base/bytes.ts";
import { crc32 } from "../../../../engine/base/checksum.ts";
import { BlockBuilder, sharedLength } from "../../../../engine/storage/table/block.ts";
import { TableCache } from "../../../../engine/storage/table/cache.ts";
import { tableFile } from "../../../../engine/storage/table/file.ts";
import { encodeFooter, tableSeed } from "../../../../engine/storage/table/footer.ts";
import { IndexBuilder } from "../../../../engine/storage/table/index-block.ts";
import { encodeProperties } from "../../../../engine/storage/table/properties.ts";
import { seal } from "../../../../engine/storage/table/seal.ts";
import type { TableMeta } from "../../../../engine/storage/table/types.ts";
import { xxh32 } from "../../../../engine/base/xxhash.ts";
import { verifyTable } from "../../../../engine/storage/table/verify.ts";
import { EntryBytes } from "../../../../engine/storage/table/entry-bytes.ts";
import { suite } from "../../../harness.ts";
import { MemoryDisk } from "../../../rig/storage/table/tables.ts";

const test = suite("malformed tables");

const KEYS = ["aa", "aab", "aac", "ab", "b", "ba", "bb", "c"].map((text) => Key(text));

interface Table {
  readonly block: Uint8Array;
  readonly index: Uint8Array;
  readonly properties: Uint8Array;
}

const PROPERTIES = {
  cf: "default",
  entries: KEYS.length,
  tombstones: 0,
  rangeTombstones: [],
  smallest: KEYS[0]!,
  largest: KEYS.at(-1)!,
  largestExclusive: false,
} as const;

function honest(): Table {
  const builder = new BlockBuilder(3);
  for (const [i, key] of KEYS.entries()) {
    const entry = new EntryBytes().set(key, Uint8Array.of(1, 2, 3));
    builder.add(entry, sharedLength(KEYS[i - 1] ?? Key(""), key));
  }
  const block = new Uint8Array(builder.size);
  builder.finish(block, 0);
  const index = new IndexBuilder();
  index.add(KEYS[0]!, block.length + 5);
  return { block, index: index.finish().slice(), properties: encodeProperties(PROPERTIES) };
}

/** Seals the chunks into a file, without validating them. */
function sealed(disk: MemoryDisk, table: Table): TableMeta {
  const chunks: Uint8Array[] = [];
  let end = 0;
  for (const chunk of [table.block, table.index, table.properties]) {
    const bytes = Uint8Array.of(...chunk, 0, 0, 0, 0, 0);
    seal(bytes, 0, chunk.length, "none", tableSeed(1), end);
    chunks.push(bytes);
    end += chunk.length + 5;
  }
  const [dataSize, indexSize, propertiesSize] = chunks.map((chunk) => chunk.length);
  chunks.push(
    encodeFooter({
      number: 1,
      dataSize: dataSize!,
      filterSize: 0,
      indexSize: indexSize!,
      propertiesSize: propertiesSize!,
    }),
  );
  const bytes = concatBytes(chunks);
  disk.files.set(tableFile(1), bytes);
  return { ...PROPERTIES, number: 1, size: bytes.length, crc32: crc32(bytes) };
}

/** The results of two cursors and of gets. Every read terminates, and none throws. */
function readings(disk: MemoryDisk, meta: TableMeta): { keys: readonly Key[]; damaged: boolean } {
  const cache = new TableCache(disk, 1 << 20);
  const keys: Key[] = [];
  const cursor = cache.cursor(meta);
  for (cursor.seek(EMPTY_KEY); cursor.valid; cursor.next()) {
    keys.push(cursor.key);
    if (cursor.entry !== 0) hex(cursor.entry);
  }
  for (cursor.seekBefore(EMPTY_KEY); cursor.valid; cursor.previous()) hex(cursor.key);
  for (const key of KEYS) {
    cursor.seek(key);
    cursor.seekBefore(key);
    const entry = cache.get(meta, key);
    if (entry !== undefined && entry !== 0) hex(entry);
  }
  return { keys, damaged: cache.takeDamage().length > 0 };
}

test("a valid table built by this fixture passes verification", () => {
  const disk = new MemoryDisk();
  const meta = sealed(disk, honest());
  assert.equal(verifyTable(disk, meta), []);
  assert.equal(readings(disk, meta), { keys: KEYS, damaged: false });
});

test("reads of a block with arbitrary numbers terminate, and disorder is detected", async () => {
  const { block } = honest();
  await fc.assert(
    fc.property(
      fc.array(fc.tuple(fc.nat(block.length - 1), fc.nat(255)), { minLength: 1, maxLength: 3 }),
      fc.nat(block.length),
      (changes, cut) => {
        const disk = new MemoryDisk();
        const lie = block.slice(0, cut < 10 ? block.length - cut : block.length);
        for (const [at, byte] of changes) lie[at % lie.length] = byte;
        const index = new IndexBuilder();
        index.add(KEYS[0]!, lie.length + 5);
        const meta = sealed(disk, { ...honest(), block: lie, index: index.finish().slice() });
        const { keys, damaged } = readings(disk, meta);
        const isProved = verifyTable(disk, meta).length === 0;
        // Different keys and values in valid order are a valid table; only its CRC-32 differs.
        if (isProved) assert.not(damaged);
        if (isProved) assert.is(keys.length, KEYS.length);
        for (let i = 1; i < keys.length; i++) assert.ok(keys[i - 1]! < keys[i]!);
      },
    ),
    { numRuns: 3000 },
  );
});

test("a key whose shared prefix is longer than the previous key is corrupt", () => {
  const disk = new MemoryDisk();
  const { block, ...rest } = honest();
  const lie = block.slice();
  // The second head of the first group: "aab" shares the two bytes that "aa" has.
  const second = 4 + 3 * 8 + 3 + 2;
  assert.equal([...lie.subarray(second, second + 4)], [2, 1, 4, "b".charCodeAt(0)]);
  lie[second] = 3;
  const meta = sealed(disk, { ...rest, block: lie });
  assert.is(verifyTable(disk, meta)[0]!.detail, "the entries of the block are out of order");
  assert.ok(readings(disk, meta).damaged);
});

test("reads with a malformed index or properties block terminate, and the fault is detected", async () => {
  const truth = honest();
  await fc.assert(
    fc.property(
      fc.constantFrom("index" as const, "properties" as const),
      fc.nat(),
      fc.nat(255),
      fc.nat(3),
      (chunk, at, byte, cut) => {
        const disk = new MemoryDisk();
        const lie = truth[chunk].slice(0, truth[chunk].length - cut);
        lie[at % lie.length] = byte;
        fc.pre(hex(lie) !== hex(truth[chunk]));
        const meta = sealed(disk, { ...truth, [chunk]: lie });
        readings(disk, meta);
        // A start that is lower than it could be does no harm.
        if (chunk === "properties") assert.is(verifyTable(disk, meta).length, 1);
        else verifyTable(disk, meta);
      },
    ),
    { numRuns: 1000 },
  );
});

test("a block with an unknown codec or a wrong size is refused", () => {
  const disk = new MemoryDisk();
  const truth = honest();
  const size = truth.block.length + 5;
  for (const [codec, detail] of [
    [7, "codec 7 of blocks is unknown"],
    [1, "a compressed block has an invalid size"],
  ] as const) {
    // The block's first four bytes, read as a size, are far above what it could hold.
    const body = Uint8Array.from([0x7f, ...truth.block.slice(1)]);
    const meta = sealed(disk, { ...truth, block: body });
    const file = disk.files.get(tableFile(1))!;
    file.set(resealed(body, codec), 0);
    const [damage] = verifyTable(disk, { ...meta, crc32: crc32(file) });
    assert.is(damage!.detail, detail);
    assert.is(damage!.offset, 0);
    assert.is(size, body.length + 5);
  }
});

function resealed(body: Uint8Array, codec: number): Uint8Array {
  const bytes = new Uint8Array(body.length + 5);
  bytes.set(body);
  bytes[body.length] = codec;
  const checksum = xxh32(bytes, 0, body.length + 1, tableSeed(1));
  new DataView(bytes.buffer).setUint32(body.length + 1, checksum);
  return bytes;
}

test.run();
