/** The calls `backup` and `restore`, compared with a model and with the commands. */
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { restore as restoreCommand } from "../../../cli/backup/commands.ts";
import { Key } from "../../../engine/base/bytes.ts";
import { composeTimestamp, Timestamp } from "../../../engine/base/timestamp.ts";
import { DataFileWriter } from "../../../backup/core/data-file.ts";
import { timestampKey, writeSegment } from "../../../backup/core/log-segment.ts";
import { writeClusterFile } from "../../../backup/node/cluster-file.ts";
import { BackupDirectory, sha256 } from "../../../backup/node/directory.ts";
import { codecs, subspace } from "../../../client/index.ts";
import { restore } from "../../../embedded/index.ts";
import { entry, pairsOf, writeBackup } from "../../rig/backup/fixtures.ts";
import { suite } from "../../harness.ts";
import { homeWith, isolated } from "../../rig/objects/aws-mocks.ts";
import { FakeS3 } from "../../rig/objects/fake-s3.ts";
import { failureOf, put, scratch, using } from "../../rig/embedded/databases.ts";

const test = suite("embedded: backup calls");

const [HOUR, DAY] = [3_600_000, 86_400_000];
const runs = (numRuns: number) => ({ numRuns, endOnFailure: true });
const contentsOf = (path: string): Promise<string[]> =>
  using(path, async ({ client }) => pairsOf((await client.snapshot()).scan({})));

/** The warnings of a call or of a command, without the way in which they spell an option. */
async function warningsOf(work: () => Promise<unknown>): Promise<string[]> {
  const { log, error } = console;
  const emitWarning = Reflect.get(process, "emitWarning");
  const lines: string[] = [];
  console.log = () => undefined;
  console.error = process.emitWarning = (line: unknown): void => void lines.push(String(line));
  await work().finally(
    () => Object.assign(console, { log, error }) && Object.assign(process, { emitWarning }),
  );
  // The client's own warning of the clock.
  return lines
    .filter((line) => !line.startsWith("the database's time"))
    .map((line) => line.replace(/^warning: /, "").replace("the option at", "--at"))
    .map((line) => line.replace(/; a subspace needs --encoding.*/, ""));
}

test("the call restores what the command does, with the same warnings", async () => {
  const change = fc.tuple(fc.constantFrom("a", "ab", "b"), fc.constantFrom("1", "2", undefined));
  const setup = fc.record({
    commits: fc.array(change, { maxLength: 4 }),
    at: fc.oneof(fc.constantFrom(undefined, "latest" as const), fc.nat(4)),
    leadMs: fc.constantFrom(-DAY, 30 * DAY),
    state: fc.constantFrom("none", "missing", "left out", "labels"),
    keys: fc.record(
      { prefix: fc.constant("a"), addPrefix: fc.constant("x/") },
      { requiredKeys: [] },
    ),
  });
  const property = fc.property(setup, async ({ commits, at, leadMs, state, keys }) => {
    const path = scratch();
    const from = composeTimestamp(Date.now() + leadMs, 0);
    const after = (count: number): Timestamp => Timestamp(from + BigInt(count));
    const model = new Map<string, string | undefined>([
      ["a", "0"],
      ["b", "0"],
    ]);
    const entries = [...model].map(([key, value]) => entry(key, value));
    const backup = await writeBackup(new BackupDirectory(path), entries, { timestamp: from });
    const labelRules = state === "labels" ? [{ id: "a", labels: [] }] : [];
    const leftOut = state === "left out" ? ["1 etcd key"] : [];
    if (state !== "missing")
      await writeClusterFile(backup, { resourceGroups: [], ruleGroups: [], labelRules, leftOut });
    const count = Math.min(typeof at === "number" ? at : Infinity, commits.length);
    for (const [i, [key, value]] of commits.entries()) {
      const writer = new DataFileWriter();
      writer.add({ ...entry(key, value), key: Key(timestampKey(after(i + 1)) + key) });
      const segment = { number: i + 1, from: after(i), to: after(i + 1), gaps: [], parts: [] };
      await writeSegment(backup, { ...segment, lastWithFiles: 0 }, writer, sha256);
      if (i < count) model.set(key, value);
    }
    const time = at === undefined ? {} : { at: at === "latest" ? at : after(count) };
    const [byCall, dataDir] = [scratch(), scratch()];
    const flags = { concurrency: 2, quiet: true, timeout: 60_000, encoding: "escaped" } as const;
    const warnings = await warningsOf(() => restore(path, byCall, { ...keys, ...time }));
    const command = () =>
      restoreCommand(path, { ...flags, ...keys, ...time, pd: "127.0.0.1:1", dataDir });
    assert.equal(warnings, await warningsOf(command));
    const causes = [
      leadMs > 0,
      state !== "none",
      state === "missing",
      keys.prefix !== undefined && (model.get("a") ?? model.get("ab")) === undefined,
    ];
    assert.is(warnings.length, causes.filter(Boolean).length, warnings.join("\n"));
    const expected = [...model]
      .filter(([key, value]) => value !== undefined && key.startsWith(keys.prefix ?? ""))
      .map(([key, value]) => `${keys.addPrefix ?? ""}${key}=${value}`)
      .sort((a, b) => (a.split("=")[0]! < b.split("=")[0]! ? -1 : 1));
    assert.equal([await contentsOf(byCall), await contentsOf(dataDir)], [expected, expected]);
  });
  await fc.assert(property, runs(8));
});

test("a backup from a clock that was ahead warns, and is restored with its expiry", async () => {
  const lead = fc.integer({ min: 1, max: 100_000 }).map((days) => days * DAY + HOUR);
  const property = fc.property(lead, async (leadMs) => {
    const [source, path, target, now] = [scratch(), scratch(), scratch(), Date.now.bind(Date)];
    Date.now = () => now() + leadMs;
    await using(source, ({ client }) => client.put("a", "1", { expireInMs: HOUR })).finally(
      () => (Date.now = now),
    );
    const warnings = await warningsOf(async () => {
      await using(source, ({ backup }) => backup(path));
      await restore(path, target);
    });
    assert.match(warnings.join("\n"), /ahead of .* A restore moves .*\n.*the target's is too$/);
    await using(target, async ({ client }) => {
      const leftMs =
        (await client.getWithCommitTs("a"))!.expiresAtMs! -
        Number((await client.timestamp()) >> 18n);
      assert.ok(leftMs > HOUR / 2 && leftMs <= HOUR, `the value has ${leftMs} ms left`);
    });
  });
  await fc.assert(property, runs(2));
});

test("the calls take bases, ranges, a key and S3, and replace a range", async () => {
  const [s3, source, full, target] = [await FakeS3.start(), scratch(), scratch(), scratch()];
  const encryptionKey = join(scratch(), "key");
  writeFileSync(encryptionKey, "ab".repeat(32), { mode: 0o600 });
  const common = { encryptionKey, s3Endpoint: s3.endpoint, verify: true };
  const env = { HOME: homeWith({}), AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "secret" };
  await isolated(env, async () => {
    await using(source, async (database) => {
      for (const key of ["a1", "b1"]) await put(database, key, "old");
      assert.is((await database.backup(full, { ...common, prefix: "a" })).keys, 1);
      await put(database, "a2", "new");
      assert.is((await database.backup("s3://db/next", { ...common, base: full })).keys, 1);
    });
    assert.match(await failureOf(restore(full, target)), "its key with the option encryptionKey");
    assert.is((await restore("s3://db/next", target, common)).keys, 2);
  });
  assert.is((await restore(full, source, { ...common, replace: true, prefix: "a" })).deleted, 1);
  assert.equal(await contentsOf(source), ["a1=old", "b1=old"]);
});

test("an option that cannot be followed is misuse", async () => {
  for (const [options, message] of [
    [{ at: "yesterday" }, "at must be a timestamp"],
    [{ at: new Date(Number.NaN) }, "at must be a timestamp"],
    [{ timestamp: 1n }, "use at"],
    [{ replace: true, prefix: "" }, 'start: "" end: "" is all keys'],
    [{ keyspace: "a" }, "it needs a cluster"],
    [{ start: "b", end: "a" }, "the key range is empty"],
  ] as const) {
    const failure = await failureOf(restore(scratch(), scratch(), options as object));
    assert.ok(failure.startsWith("misuse") && failure.includes(message), failure);
  }
  await using(":memory:", async ({ backup }) =>
    assert.match(await failureOf(backup(scratch(), { follow: true } as object)), "rutile backup"),
  );
});

test("an incremental backup is exact with a base from another copy of the directory", async () => {
  const written = fc.subarray(["a", "b", "c"], { minLength: 1 });
  const check = async (undone: string[], later: string[], readOnly: boolean): Promise<void> => {
    const [original, copy, first, second] = [scratch(), scratch(), scratch(), scratch()];
    await using(original, async (database) => {
      await put(database, "a", "shared");
      await database.backup(first);
    });
    cpSync(original, copy, { recursive: true });
    await using(original, async (database) => {
      for (const key of [...undone, "d"]) await put(database, key, "undone");
    });
    const base = await using(original, ({ backup }) => backup(second, { base: first }), {
      readOnly,
    });
    await using(copy, async (database) => {
      for (const key of later) await put(database, key, "later");
      while ((await database.client.timestamp()) <= base.timestamp) await setTimeout(50);
      for (const one of [first, second])
        await database.backup(scratch(), { base: one, verify: true });
    });
  };
  const examples: Parameters<typeof check>[] = [[["a"], ["b"], false]];
  await fc.assert(fc.property(written, written, fc.boolean(), check), {
    ...runs(2),
    examples,
  });
});

test("a subspace as the prefix stands for exactly its keys", async () => {
  const types = { key: ["integer"], value: codecs.text } as const;
  const [prefix, longer] = [subspace("a", types), subspace("a\0b", types)];
  const all = scratch();
  await using(":memory:", async ({ client, backup }) => {
    await client.transaction(async (t) => {
      for (const one of [prefix, longer]) for (const id of [1, 2]) await one.put(t, [id], "v");
    });
    assert.is((await backup(scratch(), { prefix })).keys, 2);
    assert.is((await backup(scratch(), { prefix, start: prefix.pack([2]) })).keys, 1);
    assert.match(
      await failureOf(backup(scratch(), { prefix: {} } as object)),
      "a subspace or a collection",
    );
    await backup(all);
  });
  assert.is((await restore(all, scratch(), { prefix })).keys, 2);
});

test.run();
