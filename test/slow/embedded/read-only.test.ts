/** Reading changes nothing: `open` with `readOnly`, and the commands that read a directory. */
import { createHash } from "node:crypto";
import { cpSync, existsSync, lstatSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { stoppedStore } from "../../../cli/ctl/commands/store-inventories.ts";
import { type Release } from "../../../bench/released.ts";
import { EMPTY_KEY, Key } from "../../../engine/base/bytes.ts";
import { Backoff } from "../../../client/core/calls/backoff.ts";
import { REPEATABLE } from "../../../client/core/routing/cluster.ts";
import { Mutation, Op, PrewriteRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { openDatabase, type OpenDatabase } from "../../../embedded/database.ts";
import { type Database, open, restore, type TxnClient } from "../../../embedded/index.ts";
import { suite } from "../../harness.ts";
import { ctlWith } from "../../rig/cli/ctl-command.ts";
import { fixtureOf, KINDS } from "../../rig/upgrade/fixture.ts";
import { failureOf, get, put, scratch, text, using } from "../../rig/embedded/databases.ts";

const test = suite("embedded read-only");
const READ_ONLY = { readOnly: true };
const HOUR = 3_600_000;
const ctl = ctlWith();

/** Every entry with its time of change, which shows even a file that was made and removed. */
function stateOf(path: string): unknown {
  const entry = lstatSync(path);
  if (entry.isDirectory())
    return [entry.ctimeMs, readdirSync(path).map((name) => [name, stateOf(join(path, name))])];
  return [entry.ctimeMs, createHash("sha256").update(readFileSync(path)).digest("hex")];
}

/**
 * A copy of an open database is what a kill leaves, with the claims of a process that has ended.
 */
function copyOf(directory: string): string {
  const copy = scratch();
  cpSync(directory, copy, {
    recursive: true,
    filter: (path) => !basename(path).startsWith("lock."),
  });
  for (const half of ["pd", "store"]) writeFileSync(join(copy, half, "lock.ended.1.1"), "");
  return copy;
}

async function contentOf({ client }: Database): Promise<unknown[]> {
  const pairs: unknown[] = [];
  for await (const { key, value, expiresAtMs } of client.scan())
    pairs.push([text(key), text(value), expiresAtMs]);
  return pairs;
}

/** Runs `body` with a wall clock that is `stepMs` off, and without the warnings about that. */
async function withClock<T>(stepMs: number, body: () => Promise<T>): Promise<T> {
  const [now, emitWarning] = [Date.now, process.emitWarning.bind(process)];
  Date.now = () => now() + stepMs;
  process.emitWarning = () => undefined;
  return body().finally(() => {
    Date.now = now;
    process.emitWarning = emitWarning;
  });
}

const anyKey = fc.constantFrom("a", "b", "c", "d");
const anyStep = fc.oneof(
  fc.record({
    type: fc.constant("put" as const),
    key: anyKey,
    bytes: fc.constantFrom(1, 300, 300_000),
    expireInMs: fc.constantFrom(undefined, 1, HOUR / 2, 9 * HOUR),
  }),
  fc.record({ type: fc.constant("delete" as const), key: anyKey }),
  fc.record({ type: fc.constant("abandon" as const), useAsyncCommit: fc.boolean() }),
);
type Step = typeof anyStep extends fc.Arbitrary<infer T> ? T : never;

/** `abandon` leaves the lock of a prewrite. With async commit, that is a committed value. */
async function perform({ database: { client }, cluster }: OpenDatabase, step: Step): Promise<void> {
  if (step.type === "delete") return client.delete(step.key);
  if (step.type === "put")
    return client.put(step.key, "v".repeat(step.bytes), { expireInMs: step.expireInMs });
  const startVersion = await client.timestamp();
  const key = Key(`locked/${startVersion}`);
  const backoff = new Backoff(cluster.ports, 10_000, undefined);
  const { errors } = await cluster.send(backoff, key, REPEATABLE, (context) => ({
    method: "KvPrewrite",
    request: PrewriteRequest.make({
      context,
      mutations: [Mutation.make({ op: Op.Put, key, value: Uint8Array.of(65) })],
      primaryLock: key,
      startVersion,
      lockTtl: 1,
      useAsyncCommit: step.useAsyncCommit,
    }),
  }));
  return assert.equal(errors, []);
}

test("after any history, a reader changes nothing, reads what the owner would, and precedes its commits", async () => {
  const anyCase = fc.record({
    steps: fc.array(anyStep, { minLength: 3, maxLength: 8 }),
    isKilled: fc.boolean(),
    readerMs: fc.constantFrom(0, HOUR, -HOUR),
    setBackMs: fc.constantFrom(0, 3 * HOUR),
  });
  const property = fc.property(anyCase, async ({ steps, isKilled, readerMs, setBackMs }) => {
    const written = scratch();
    const owner = await openDatabase(written, {});
    for (const step of steps) await perform(owner, step);
    const directory = isKilled ? copyOf(written) : written;
    await owner.database.close();
    const [before, backup] = [stateOf(directory), scratch()];
    const quiet = { log: () => undefined };
    const read = async (database: Database) => ({
      content: await contentOf(database),
      backupTs: (await database.backup(backup)).timestamp,
      readTs: await database.client.timestamp(),
    });
    const { content, backupTs, readTs } = await withClock(readerMs, async () => {
      const seen = await using(directory, read, { ...quiet, ...READ_ONLY });
      assert.equal(stateOf(directory), before);
      assert.equal(seen.content, await using(copyOf(directory), contentOf, quiet));
      return seen;
    });
    const commit = async ({ client }: Database): Promise<void> => {
      const { commitTs = 0n } = await client.transactionWithCommitTs((t) => t.put("later", "1"));
      assert.ok(commitTs > backupTs, "a later commit is above the backup");
      if (setBackMs === 0) assert.ok(commitTs > readTs, "a later commit is above the reader");
    };
    await withClock(readerMs - setBackMs, () => using(directory, commit, quiet));
    if (readerMs !== 0) return;
    const restored = scratch();
    await restore(backup, restored);
    assert.equal(await using(restored, contentOf, READ_ONLY), content);
  });
  await fc.assert(property, { numRuns: 8 });
});

for (const release of Object.keys(KINDS) as Release[]) {
  test(`${release}: no command that reads changes a directory`, async () => {
    const embedded = ["closed", "killed"].map((name) => join(fixtureOf(release, "embedded"), name));
    const clusters = KINDS[release].map((kind) => fixtureOf(release, kind));
    for (const fixture of [...embedded.filter((path) => existsSync(path)), ...clusters]) {
      const directory = copyOf(fixture);
      const [before, store] = [stateOf(directory), join(directory, "store")];
      const isEncrypted = basename(fixture) === "encrypted";
      const masterKey = isEncrypted ? join(fixture, "../../master.key") : undefined;
      const key = masterKey === undefined ? "" : ` --master-key ${masterKey}`;
      const outcome = (options: object, path: string): Promise<unknown> =>
        using(path, contentOf, { ...options, log: () => undefined }).catch((error: Error) =>
          error.message.replaceAll(path, "DIR"),
        );
      const content = await outcome(READ_ONLY, directory);
      assert.equal(content, await outcome({}, copyOf(fixture)), fixture);
      if (embedded.includes(fixture)) {
        await ctl.says(`get key/1158 --data-dir ${directory}`, /^0 value 158/);
        await ctl.says(`scan --limit 1 --data-dir ${directory}`, /^0 .*key\/1010/s);
        await ctl.says(`export ${scratch()}/all --data-dir ${directory}`, /^0 exported 150 keys/);
      }
      await ctl.says(`verify --data-dir ${store}${key}`, /^0 .*no damage/s);
      await ctl.says(`encryption --data-dir ${directory}`, /^0 /);
      const inventory = stoppedStore(store, masterKey);
      await inventory.page(EMPTY_KEY).finally(() => inventory.close());
      assert.equal(stateOf(directory), before, fixture);
    }
  });
}

const WRITES: readonly ((client: TxnClient) => Promise<unknown>)[] = [
  (client) => client.put("k", "new"),
  (client) => client.delete("k"),
  (client) => client.deleteRange({ prefix: "k" }),
  (client) => client.transaction((t) => t.insert("other", "new"), { isolation: "serializable" }),
  (client) => client.transaction((t) => t.put("k", "new"), { asyncCommit: false, onePC: false }),
  (client) => client.transaction((t) => t.getForUpdate("k"), { pessimistic: true }),
];

test("readers refuse writes, share a directory, and stop when it is opened for writing", async () => {
  const directory = scratch();
  await using(directory, async (owner) => {
    await put(owner, "k", "old");
    assert.match(await failureOf(open(directory, READ_ONLY)), /^refused: .* is in use by/);
  });
  const [one, other] = await Promise.all([open(directory, READ_ONLY), open(directory, READ_ONLY)]);
  try {
    for (const write of WRITES)
      assert.match(await failureOf(write(one.client)), /^refused: .* is read-only/);
    writeFileSync(join(directory, "store", ".DS_Store"), "");
    assert.equal([await get(one, "k"), await get(other, "k")], ["old", "old"]);
    for await (const { changes } of one.client.watch({ snapshot: true })) {
      assert.is(changes.length, 1);
      break;
    }
    await using(directory, (owner) => put(owner, "k", "new"));
    assert.match(await failureOf(one.client.get("k")), /^refused: .* was opened for writing/);
    assert.match(await failureOf(get(other, "k")), /^refused: .* was opened for writing/);
  } finally {
    await Promise.all([one.close(), other.close()]);
  }
  assert.is(await using(directory, (reader) => get(reader, "k"), READ_ONLY), "new");
});

test("a reader creates no database", async () => {
  const empty = scratch();
  for (const path of [empty, join(empty, "missing")])
    assert.match(await failureOf(open(path, READ_ONLY)), /^refused: .* holds no embedded database/);
  assert.match(await failureOf(open(":memory:", READ_ONLY)), /^misuse: .* read-only/);
  assert.match(await failureOf(open(empty, { readonly: true } as object)), /use readOnly/);
  assert.equal(readdirSync(empty), []);
});

test.run();
