/** Merging and comparing data files as bytes, against a model of their rows. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { EMPTY_KEY, inRange, Key } from "../../../engine/base/bytes.ts";
import { EVERYWHERE, isEmptyRange, type KeyRange } from "../../../engine/base/range.ts";
import { chainFiles } from "../../../backup/core/chain-files.ts";
import { type Chain, openFile } from "../../../backup/core/chain.ts";
import { joinFiles } from "../../../backup/core/comparison.ts";
import type { Entries, Entry } from "../../../backup/core/entries.ts";
import { DEFAULT_SIZES, type Run } from "../../../backup/core/ports.ts";
import { DataFileCursor, RangeCursor } from "../../../engine/storage/backup-file/reader.ts";
import { DataFileWriter } from "../../../engine/storage/backup-file/writer.ts";
import { sha256 } from "../../../backup/node/directory.ts";
import { readChain, Volume } from "../../../sim/workloads/backup/directory.ts";
import { suite } from "../../harness.ts";
import { entry, writeBackup } from "../../rig/backup/fixtures.ts";

const test = suite("backup: data files as bytes");

const KEY = fc.string({ unit: fc.constantFrom("\0", "a", "\xff"), maxLength: 2 });
const VALUES = ["", "\x01", "abcde", "abcdf", "xbcde", "v".repeat(200)];

const entriesOf = (values: readonly (string | undefined)[]): fc.Arbitrary<Entry[]> =>
  fc
    .uniqueArray(fc.tuple(KEY, fc.constantFrom(...values), fc.constantFrom(0, 0, 1, 300)), {
      selector: ([key]) => key,
    })
    .map((rows) => rows.toSorted(([a], [b]) => (a < b ? -1 : 1)))
    .map((rows) =>
      rows.map(([key, value, expiry]) => entry(key, value, value === undefined ? 0 : expiry)),
    );

const describe = (one: Entry | undefined): string =>
  JSON.stringify(one && [one.key, [...one.value!], one.expiresAt]);

async function listed(entries: Entries): Promise<string[]> {
  const rows: string[] = [];
  for await (const chunk of entries) rows.push(...chunk.map(describe));
  return rows;
}

test("the files of a chain hold the entries that its rows give", async () => {
  const changes = fc.array(entriesOf([...VALUES, undefined, undefined]), { maxLength: 3 });
  const ranges = fc.record({ start: KEY.map(Key), end: KEY.map(Key) });
  const check = async (
    full: Entry[],
    later: Entry[][],
    range: KeyRange,
    fileBytes: number,
  ): Promise<void> => {
    fc.pre(!isEmptyRange(range));
    const volume = new Volume();
    const written = [...later, full].map((one, i) => writeBackup(volume.directory(`${i}`), one));
    const chain = (await Promise.all(written)) as unknown as Chain;
    const run = { digest: sha256, sizes: { ...DEFAULT_SIZES, fileBytes } } as Run;
    const rows: string[] = [];
    for await (const file of chainFiles(run, chain, range)) {
      const cursor =
        file.type === "built"
          ? new DataFileCursor(file.bytes)
          : (await openFile(chain.at(-1)!, file.info, sha256)).within(range);
      if (file.type === "built") assert.ok(new DataFileCursor(file.bytes).inspect()!.puts > 0);
      while (cursor.next()) {
        const value = cursor.bytes.subarray(cursor.valueStart, cursor.valueEnd);
        rows.push(describe({ key: cursor.key, value, expiresAt: cursor.expiresAt }));
      }
    }
    const newest = new Map([full, ...later.toReversed()].flat().map((one) => [one.key, one]));
    const expected = [...newest.values()]
      .filter(({ key, value }) => value !== undefined && inRange(key, range.start, range.end))
      .sort((a, b) => (a.key < b.key ? -1 : 1));
    assert.equal(rows, expected.map(describe));
    assert.equal(rows, await listed(readChain(chain, range, sha256)));
  };
  const sizes = fc.constantFrom(1, 20, 1000);
  await fc.assert(fc.property(entriesOf(VALUES), changes, ranges, sizes, check));
});

async function* once<T>(items: readonly T[]): AsyncGenerator<T, void, undefined> {
  for (const item of items) yield await Promise.resolve(item);
}

function fileOf(entries: readonly Entry[], isCompressed: boolean): Uint8Array {
  const writer = new DataFileWriter(isCompressed);
  for (const one of entries) writer.add(one);
  return writer.finishWithoutDigest("id", EVERYWHERE).bytes;
}

test("a comparison of files decodes exactly the entries that differ", async () => {
  const check = async (left: Entry[], others: Entry[], cuts: number[]): Promise<void> => {
    const byKey = new Map([...left.slice(cuts[2]! % 3), ...others].map((one) => [one.key, one]));
    const right = [...byKey.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
    const [expected, actual]: [string[], string[]] = [[], []];
    const noting = (pairs: string[]) => (a: Entry | undefined, b: Entry | undefined) => {
      pairs.push(`${describe(a)} ${describe(b)}`);
      return a ?? b;
    };
    const keys = [...new Set([...left, ...right].map(({ key }) => key))].sort();
    const differing = keys.flatMap((key) => {
      const [a, b] = [left.find((one) => one.key === key), byKey.get(key)];
      return describe(a) === describe(b) ? [] : [describe(noting(expected)(a, b))];
    });
    const files = (
      entries: Entry[],
      cut: number,
    ): AsyncGenerator<DataFileCursor, void, undefined> =>
      once(
        [fileOf(entries.slice(0, cut), true), fileOf(entries.slice(cut), cut % 2 === 0)].map(
          (bytes) => new DataFileCursor(bytes),
        ),
      );
    const found = joinFiles(
      files(left, cuts[0]!),
      files(right, cuts[1]!),
      EMPTY_KEY,
      noting(actual),
    );
    assert.equal(await listed(found), differing);
    assert.equal(actual, expected);
  };
  const cuts = fc.array(fc.nat(8), { minLength: 3, maxLength: 3 });
  await fc.assert(fc.property(entriesOf(VALUES), entriesOf(VALUES), cuts, check), {
    numRuns: 300,
  });
});

test("a cursor over a range does not take a malformed entry for the end", () => {
  const bytes = fileOf([entry("a", "1"), entry("b", "2")], false);
  // The length of the last value.
  bytes[bytes.length - 34] = 9;
  const cursor = new RangeCursor(bytes, EVERYWHERE, () => {
    throw new Error("malformed");
  });
  assert.ok(cursor.next());
  assert.throws(() => cursor.next(), /malformed/);
});

test.run();
