/** The job that turns a backup's data files into tables. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { concatBytes, EMPTY_KEY, hex, inRange, Key } from "../../../engine/base/bytes.ts";
import { EVERYWHERE, isEmptyRange } from "../../../engine/base/range.ts";
import { composeTimestamp } from "../../../engine/base/timestamp.ts";
import { type Entry, withPrefix } from "../../../backup/core/entries.ts";
import { encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import { encodeValue } from "../../../engine/raw/value.ts";
import { DataFileWriter } from "../../../engine/storage/backup-file/writer.ts";
import { encodeDataFile, encodeSections } from "../../../engine/storage/lsm/jobs/staging-file.ts";
import type { RestoreRules } from "../../../engine/storage/lsm/restore-rules.ts";
import type { BuildJob, JobOutcome } from "../../../engine/storage/lsm/types.ts";
import { TableCache } from "../../../engine/storage/table/cache.ts";
import { tableFile } from "../../../engine/storage/table/file.ts";
import { runStoreJob } from "../../../engine/store/disk/jobs.ts";
import { encodeFrames } from "../../../engine/store/import/frames.ts";
import { entry } from "../../rig/backup/fixtures.ts";
import { suite } from "../../harness.ts";
import { MemoryDisk, OPTIONS } from "../../rig/storage/table/tables.ts";

const test = suite("store: tables from data files");

const NOW_MS = 1_700_000_000_000;
const RULES: RestoreRules = {
  ...EVERYWHERE,
  prefix: EMPTY_KEY,
  commitTs: composeTimestamp(NOW_MS, 7),
  dataBytes: 0,
  maxKeyBytes: 100,
  maxPairBytes: 1000,
};

/** The outcome of a job, and the records of its tables. */
function built(
  staged: Uint8Array,
  restore?: RestoreRules,
  onSlice?: () => void,
): [JobOutcome, string[]] {
  const disk = new MemoryDisk();
  disk.files.set(tableFile(1), staged);
  const sizes = { firstNumber: 2, numbers: 8, tableBytes: 600, sliceBytes: 300, bytesPerSecond: 0 };
  const source = { file: 1, bytes: staged.length, ...(restore && { restore }) };
  const job: BuildJob = { type: "build", options: OPTIONS, summarizes: true, ...sizes, ...source };
  const slices = runStoreJob(job, disk);
  let next = slices.next();
  for (; next.done !== true; next = slices.next()) {
    onSlice?.();
    for (const step of next.value) {
      if (step.type === "create") disk.files.set(step.file, new Uint8Array(0));
      if (step.type === "append")
        disk.files.set(step.file, concatBytes([disk.files.get(step.file)!, step.bytes]));
    }
  }
  const records: string[] = [];
  for (const table of next.value.ok ? next.value.result.tables : []) {
    const cursor = new TableCache(disk, 1 << 20).cursor(table);
    for (cursor.seek(EMPTY_KEY); cursor.valid; cursor.next())
      records.push(`${table.cf} ${hex(cursor.key)} ${hex(cursor.entry as Uint8Array)}`);
  }
  return [next.value, records];
}

function stagedFiles(files: readonly (readonly Entry[])[]): Uint8Array {
  let staged: Uint8Array = new Uint8Array(0);
  for (const [i, entries] of files.entries()) {
    const writer = new DataFileWriter(i % 2 === 0);
    for (const one of entries) writer.add(one);
    const { bytes } = writer.finishWithoutDigest("id", EVERYWHERE);
    staged = concatBytes([staged, ...encodeDataFile(bytes, staged.length)]);
  }
  return staged;
}

test("a build fails if a header that is corrupted while it runs hides a section", () => {
  const [first, second] = ["a", "b"].map((key) => ({
    cf: "write" as const,
    records: [{ key: Key(key), value: new Uint8Array(400) }],
  }));
  const staged = encodeSections([first!, second!], 0);
  assert.is(built(staged)[1].length, 2);
  // The second section now claims to be of the family whose pass is over.
  const [outcome] = built(staged, undefined, () => (staged[staged.length / 2] = 0));
  assert.is(outcome.ok || outcome.failure.reason, "corrupt");
});

test("data files become the records that their rows become", async () => {
  const text = fc.string({ unit: fc.constantFrom("\0", "a", "\xff"), maxLength: 18, size: "max" });
  const one = fc
    .tuple(text, fc.constantFrom(0, 3, 60, 255, 256), fc.constantFrom(0, 0, NOW_MS, NOW_MS + 1))
    .map(([key, size, expiry]) => entry(key, `${key}xy`.repeat(200).slice(0, size), expiry));
  const all = fc.uniqueArray(one, { selector: ({ key }) => key, maxLength: 14, size: "max" });
  const bound = fc.option(fc.nat(13), { freq: 2, nil: 99 });
  await fc.assert(
    fc.property(all, text.map(Key), bound, bound, fc.nat(14), (given, prefix, low, high, cut) => {
      const entries = given.toSorted((a, b) => (a.key < b.key ? -1 : 1));
      const range = { start: entries[low]?.key ?? EMPTY_KEY, end: entries[high]?.key ?? EMPTY_KEY };
      fc.pre(!isEmptyRange(range));
      const rules = { ...RULES, prefix, ...withPrefix(prefix, range) };
      const staged = stagedFiles([entries.slice(0, cut), entries.slice(cut)]);
      const [outcome, records] = built(staged, rules);
      const wanted = entries.filter(({ key }) => inRange(key, range.start, range.end));
      const versions = wanted.map(({ key, value, expiresAt: expiresAtMs }) => {
        return { key: Key(prefix + key), value, expiresAtMs, commitTs: RULES.commitTs };
      });
      assert.equal(records, built(encodeFrames(versions, 1000, 0))[1]);
      assert.equal(outcome.ok && outcome.result.restored, {
        puts: wanted.length,
        dataBytes: wanted.reduce((sum, { key, value }) => sum + key.length + value!.length, 0),
        expiring: wanted.filter(({ expiresAt }) => expiresAt > 0).length,
        expired: wanted.filter(({ expiresAt }) => expiresAt === NOW_MS).length,
      });
    }),
  );
});

test("raw data files become the records that their pairs become", async () => {
  const text = fc.string({ unit: fc.constantFrom("\0", "a", "\xff"), maxLength: 18, size: "max" });
  const pair = fc.tuple(text, fc.constantFrom(0, 3, 300), fc.constantFrom(0, 5, 2 ** 50));
  const pairs = fc.uniqueArray(pair, { selector: ([key]) => key, minLength: 1 });
  const modes = fc.record({ encodesKeys: fc.boolean(), ttlEnabled: fc.boolean() });
  await fc.assert(
    fc.property(pairs, text.map(Key), modes, fc.nat(9), (given, prefix, raw, cut) => {
      const entries = given
        .map(([key, size, expiry]) => entry(key, "v".repeat(size), raw.ttlEnabled ? expiry : 0))
        .sort((a, b) => (a.key < b.key ? -1 : 1));
      const rules = { ...RULES, raw, prefix, ...withPrefix(prefix, EVERYWHERE) };
      const [outcome, found] = built(
        stagedFiles([entries.slice(0, cut), entries.slice(cut)]),
        rules,
      );
      const records = entries.map(({ key, value, expiresAt }) => ({
        key: raw.encodesKeys ? encodeMemcomparable(Key(prefix + key)) : Key(prefix + key),
        value: encodeValue(value!, expiresAt, raw.ttlEnabled),
      }));
      assert.equal(found, built(encodeSections([{ cf: "default", records }], 0))[1]);
      const expired = entries.filter(({ expiresAt }) => expiresAt === 5).length;
      assert.is(outcome.ok && outcome.result.restored?.expired, expired);
    }),
  );
  const raw = { encodesKeys: false, ttlEnabled: false };
  assert.not.ok(built(stagedFiles([[entry("a", "", 5)]]), { ...RULES, raw })[0].ok);
});

test("files that no restore should send fail the job", () => {
  const good = stagedFiles([[entry("a", "1")]]);
  for (const [staged, detail] of [
    [stagedFiles([[entry("a")]]), "delete"],
    [stagedFiles([[entry("b", "")], [entry("b", "")]]), "do not ascend"],
    [stagedFiles([[entry("k".repeat(96), "")]]), "too large"],
    [stagedFiles([[entry("a", "v".repeat(990))]]), "too large"],
    [stagedFiles([[entry("a", "", 2 ** 46)]]), "expiry"],
    [concatBytes(encodeDataFile(new Uint8Array(99), 0)), "malformed"],
    [good.with(20, good[20]! ^ 1), "corrupt"],
  ] as const) {
    const [outcome] = built(staged, RULES);
    assert.match(outcome.ok ? "" : outcome.failure.detail, detail);
  }
});

test.run();
