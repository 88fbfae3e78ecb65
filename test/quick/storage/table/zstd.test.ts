/** Blocks of zstd: their frames, their sizes, and their parts in the cache. */
import { createHash } from "node:crypto";
import { zstdDecompressSync } from "node:zlib";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { ZSTD_MOST_BYTES } from "zstd-sync";
import { idKey, writeU32 } from "../../../../engine/base/big-endian.ts";
import { type Key, keyAfter } from "../../../../engine/base/bytes.ts";
import { DEFAULT_LSM } from "../../../../engine/storage/lsm/config.ts";
import { TableCache } from "../../../../engine/storage/table/cache.ts";
import { optionsAt } from "../../../../engine/storage/table/compression.ts";
import { compressByZstd, SEAL_BYTES, seal } from "../../../../engine/storage/table/seal.ts";
import { sealBound, unseal } from "../../../../engine/storage/table/seal.ts";
import type { Entry, TableMeta } from "../../../../engine/storage/table/types.ts";
import { verifyTable } from "../../../../engine/storage/table/verify.ts";
import { suite } from "../../../harness.ts";
import { generator } from "../../../rig/disk/random.ts";
import { anyContent, anyKey, build, MemoryDisk } from "../../../rig/storage/table/tables.ts";

const test = suite("zstd in tables");

const LAST_LEVEL = optionsAt(DEFAULT_LSM, 6);

function textOf(length: number, seed: number, symbols = 10): Uint8Array {
  const random = generator(seed);
  return Uint8Array.from({ length }, () => symbols * random());
}

function compressed(block: Uint8Array): Uint8Array {
  const target = new Uint8Array(sealBound(block.length));
  return target.subarray(0, compressByZstd(block, target) ?? 0);
}

function sealed(body: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(body.length + SEAL_BYTES);
  bytes.set(body);
  seal(bytes, 0, body.length, "zstd", 1, 0);
  return bytes;
}

function tableOf(values: readonly Uint8Array[]): { disk: MemoryDisk; meta: TableMeta } {
  const disk = new MemoryDisk();
  const entries = values.map((value, i) => [idKey(i), value] as const);
  const meta = build(disk, 1, { cf: "default", entries, rangeTombstones: [] }, LAST_LEVEL);
  return { disk, meta };
}

const anyText = fc
  .tuple(fc.integer({ min: 200, max: 20_000 }), fc.nat(), fc.integer({ min: 1, max: 40 }))
  .map(([length, seed, symbols]) => textOf(length, seed, symbols));

test("Node's zstd reads each frame, and no frame depends on earlier calls", async () => {
  const holds = fc.property(anyText, anyText, (text, other) => {
    const first = compressed(text);
    compressed(other);
    unseal(sealed(compressed(other).reverse()), 1, 0, undefined);
    assert.equal(compressed(text), first);
    if (first.length > 0) assert.equal(new Uint8Array(zstdDecompressSync(first.subarray(8))), text);
  });
  await fc.assert(holds, { numRuns: 30 });
});

test("a frame has the same bytes on every Node, because traces depend on them", () => {
  const text = new TextEncoder().encode(Array.from({ length: 2000 }, (_, i) => i ** 2).join());
  assert.is(
    createHash("sha1").update(compressed(text)).digest("hex"),
    "95c0b5c1ea8c7680e542911e4427a3a5b83205b5",
  );
});

test("a changed block with a fitting checksum takes bounded memory, and is whole or refused", async () => {
  const changes = fc.array(fc.tuple(fc.oneof(fc.nat(20), fc.nat()), fc.nat(255)), { minLength: 1 });
  const text = textOf(5000, 1);
  const take = (size: number): Uint8Array => {
    assert.ok(size <= ZSTD_MOST_BYTES);
    return new Uint8Array(size);
  };
  await fc.assert(
    fc.property(changes, (places) => {
      const body = compressed(text);
      for (const [at, byte] of places) body[at % body.length] = byte;
      const bytes = sealed(body);
      const read = unseal(bytes, 1, 0, undefined, bytes.length, { take });
      if (read.ok) assert.equal(read.bytes, new Uint8Array(zstdDecompressSync(body.subarray(8))));
    }),
  );
  for (const size of [0, 4999, 5001, ZSTD_MOST_BYTES, ZSTD_MOST_BYTES + 1, 2 ** 32 - 1]) {
    const body = compressed(text);
    writeU32(size, body, 0);
    assert.not(unseal(sealed(body), 1, 0, undefined, body.length + SEAL_BYTES, { take }).ok);
  }
});

test("values on both sides of zstd's limit are compressed and read", () => {
  const values = [-100, 0].map((more) => new Uint8Array(ZSTD_MOST_BYTES + more).fill(7));
  const { disk, meta } = tableOf(values);
  assert.ok(meta.size < ZSTD_MOST_BYTES / 100);
  const cache = new TableCache(disk, 0);
  for (const [i, value] of values.entries())
    assert.is(Buffer.compare(cache.get(meta, idKey(i)) as Uint8Array, value), 0);
});

test("only blocks that shrink are large, and the largest have long values", () => {
  const blocksWith = (symbols: number, size = 1000): number => {
    const { disk, meta } = tableOf(Array.from({ length: 400 }, (_, i) => textOf(size, i, symbols)));
    assert.equal(verifyTable(disk, meta), []);
    return new TableCache(disk, 1 << 20).table(meta)!.index.count;
  };
  assert.equal([blocksWith(10), blocksWith(256), blocksWith(10, 250)], [24, 71, 13]);
});

test("lookups find the same in parts of blocks as in a sorted list", async () => {
  let parts = 0;
  const options = { ...LAST_LEVEL, blockBytes: 60, zstdBlockBytes: 400 };
  const cases = fc.tuple(anyContent, fc.array(anyKey), fc.integer({ min: 1, max: 4 }), fc.nat());
  const holds = fc.property(cases, ([drawn, others, restartInterval, seed]) => {
    const entries = Array.from({ length: 12 }, (_, i) =>
      drawn.entries.map(([key, entry]) => [(idKey(i) + key) as Key, entry] as const),
    ).flat();
    fc.pre(entries.length > 0);
    const disk = new MemoryDisk();
    const content = { cf: drawn.cf, entries, rangeTombstones: [] };
    const meta = build(disk, 1, content, { ...options, restartInterval });
    const cache = new TableCache(disk, 8000);
    const keys = entries.flatMap(([key]) => [key, keyAfter(key), key.slice(0, -1) as Key]);
    keys.push(...others.map((key) => (idKey(3) + key) as Key));
    const random = generator(seed);
    for (let i = 0; i < 400; i++) {
      const key = keys[Math.floor(random() * keys.length)]!;
      const next: readonly [Key, Entry] | undefined = entries.find(([one]) => one >= key);
      if (i % 2 === 0) assert.equal(cache.ceiling(meta, key), next);
      else assert.equal(cache.get(meta, key), next?.[0] === key ? next[1] : undefined);
      assert.ok(cache.usedBytes <= 8000);
    }
    parts += cache.table(meta)!.parts?.filter(Boolean).length ?? 0;
    cache.clear();
    assert.equal([cache.usedBytes, cache.takeDamage()], [0, []]);
  });
  await fc.assert(holds, { numRuns: 25 });
  assert.ok(parts > 0);
});

test("scattered rows take a part of their blocks, and rows in order read each block once", () => {
  const { disk, meta } = tableOf(Array.from({ length: 3000 }, (_, i) => textOf(1000, i)));
  // The hot rows lie in 100 blocks of 16 KiB.
  const cache = new TableCache(disk, 1 << 20);
  const missesOf = (count: number, step: number): number => {
    const before = cache.misses;
    for (let i = 0; i < count; i++) cache.get(meta, idKey(i * step));
    return cache.misses - before;
  };
  assert.ok(missesOf(3000, 1) <= Math.ceil(3000 / 17));
  const rounds = Array.from({ length: 12 }, () => missesOf(100, 30));
  assert.ok(rounds.at(-1)! < 10, rounds.join());
});

test.run();
