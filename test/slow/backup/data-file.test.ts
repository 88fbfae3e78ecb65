import { createHash } from "node:crypto";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { hex, Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { EVERYWHERE, type KeyRange } from "../../../engine/base/range.ts";
import { DataFileReader, DataFileWriter } from "../../../backup/core/data-file.ts";
import type { Entry } from "../../../backup/core/entries.ts";
import { DataFileCursor } from "../../../engine/storage/backup-file/reader.ts";
import { sha256 } from "../../../backup/node/directory.ts";
import { Volume } from "../../../sim/workloads/backup/directory.ts";
import { suite } from "../../harness.ts";
import { entry } from "../../rig/backup/fixtures.ts";

const test = suite("backup: data files");

const noise = (seed: string, outputLength: number): Uint8Array =>
  new Uint8Array(createHash("shake128", { outputLength }).update(seed).digest());

function fileOf(
  entries: readonly Entry[],
  isCompressed: boolean,
  range: KeyRange = EVERYWHERE,
): ReturnType<DataFileWriter["finish"]> {
  const writer = new DataFileWriter(isCompressed);
  for (const [i, one] of entries.entries()) {
    const { key, value, expiresAt } = one;
    const keys = keyToBytes(Key(`<${key}>`));
    if (i % 2 === 0) writer.add(one);
    else writer.addBytes(keys, 1, keys.length - 1, value, 0, value?.length ?? 0, expiresAt);
  }
  return writer.finish("f", "id", range, sha256);
}

const shown = ({ key, value, expiresAt }: Entry): unknown => [
  key,
  value && hex(sha256(value)),
  expiresAt,
];

test("both forms read back as written, and describe themselves", async () => {
  const key = fc.string({ unit: fc.constantFrom("\0", "a", "\xff"), maxLength: 3 }).map(Key);
  const size = fc.constantFrom(undefined, 0, 3, 200, 30_000, 70_000);
  const one = fc
    .tuple(key, size, fc.boolean(), fc.constantFrom(0, 2 ** 40))
    .map(([name, bytes, isNoise, expiry]): Entry => {
      if (bytes === undefined) return { key: name, value: undefined, expiresAt: 0 };
      const value = isNoise ? noise(name, bytes) : new Uint8Array(bytes).fill(name.length);
      return { key: name, value, expiresAt: expiry };
    });
  const all = fc.uniqueArray(one, { selector: (found) => found.key, maxLength: 12 });
  await fc.assert(
    fc.property(all, fc.boolean(), (unsorted, isCompressed) => {
      const entries = unsorted.toSorted((a, b) => (a.key < b.key ? -1 : 1));
      const { info, bytes } = fileOf(entries, isCompressed);
      const reader = new DataFileReader(new Volume().directory("b"), "f", bytes, sha256);
      assert.equal([...reader.chunks(EVERYWHERE)].flat().map(shown), entries.map(shown));
      assert.equal(reader.inspect(), info);
    }),
  );
});

test("a compressed file shrinks if its rows do, and else hardly grows", () => {
  const sizeWith = (value: (i: number) => Uint8Array): number => {
    const row = (_: unknown, i: number): Entry => ({ ...entry(`${1000 + i}`), value: value(i) });
    const entries = Array.from({ length: 500 }, row);
    return fileOf(entries, true).bytes.length / fileOf(entries, false).bytes.length;
  };
  assert.ok(sizeWith((i) => new Uint8Array(1000).fill(i)) < 0.1);
  assert.ok(sizeWith((i) => noise(`${i}`, 1000)) < 1.001);
});

test("keys out of order or outside the range are malformed", () => {
  const range = { start: Key("b"), end: Key("d") };
  const isValid = (keys: string): boolean => {
    const entries = keys.split("").map((key) => entry(key, "x".repeat(40_000)));
    return new DataFileCursor(fileOf(entries, true, range).bytes).inspect() !== undefined;
  };
  assert.equal(["", "bc", "ab", "cd", "cb", "bb"].filter(isValid), ["", "bc"]);
});

test("the cursor ends on any bytes, and reports a file that is cut within a chunk", () => {
  const { bytes } = fileOf([entry("a", "x".repeat(99), 7), entry("b"), entry("c", "1")], true);
  const header = fileOf([], true).bytes.length;
  for (let i = 0; i < bytes.length; i++) {
    assert.is(new DataFileCursor(bytes.subarray(0, i)).inspect() !== undefined, i === header);
    for (const byte of [0, 3, 0x7f, 0xff]) {
      const cursor = new DataFileCursor(bytes.with(i, byte));
      assert.is(cursor.inspect() === undefined, cursor.malformedAt !== undefined);
    }
  }
});

test.run();
