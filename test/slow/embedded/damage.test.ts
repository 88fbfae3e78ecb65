/** An embedded database whose tables are damaged, for a while or for good. */
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import fs, { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { inRange, type Key } from "../../../engine/base/bytes.ts";
import { EVERYWHERE, type KeyRange } from "../../../engine/base/range.ts";
import { HEADER_BYTES, readFrame, seedOf } from "../../../engine/storage/frame.ts";
import { type Database, open } from "../../../embedded/index.ts";
import { salvageDatabase } from "../../../embedded/salvage.ts";
import { suite } from "../../harness.ts";
import { failureOf, get, scratch, text, using } from "../../rig/embedded/databases.ts";
import { inspect } from "node:util";

const test = suite("embedded/damage");
const CLI = fileURLToPath(new URL("../../../cli/main.js", import.meta.url));
const KEYS = 1200;
const directory = scratch();
const store = join(directory, "store");
const current = new Map<string, string>();

const tables = (): string[] =>
  readdirSync(store).flatMap((file) => (file.startsWith("table-") ? join(store, file) : []));

/** Three generations of short and long values, and deletes. The last is only in the log. */
async function fill(): Promise<void> {
  if (current.size > 0) return;
  for (const step of [1, 2, 97]) {
    await using(directory, ({ client }) =>
      client.transaction(async (t) => {
        for (let i = 0; i < KEYS; i += step) {
          const key = `key ${String(i).padStart(4, "0")}`;
          const value = createHash("shake256", { outputLength: i % 3 === 0 ? 20 : 500 })
            .update(`${key} ${step}`)
            .digest("hex");
          const deletes = step > 1 && i % 5 === 0;
          await (deletes ? t.delete(key) : t.put(key, value));
          if (deletes) current.delete(key);
          else current.set(key, value);
        }
      }),
    );
  }
}

function flip(path: string, fraction: number): void {
  const bytes = readFileSync(path);
  bytes[Math.floor(fraction * (bytes.length - 1))]! ^= 1;
  writeFileSync(path, bytes);
}

/** Checks that each saved value is current, and each other key named. Returns how many are lost. */
async function lostKeys(): Promise<number> {
  let ranges: readonly KeyRange[] = [];
  const listener = { warn: assert.unreachable, lost: (all: typeof ranges) => (ranges = all) };
  const missing = new Set(current.keys());
  for await (const { key, value } of salvageDatabase(directory, EVERYWHERE, listener)) {
    assert.is(text(value), current.get(key), key);
    missing.delete(key);
  }
  for (const key of missing)
    assert.ok(
      ranges.some(({ start, end }) => inRange(key as Key, start, end)),
      key,
    );
  return missing.size;
}

test("whatever is damaged, only current values are saved, and a block costs only its keys", async () => {
  await fill();
  assert.is(await lostKeys(), 0);
  let total = 0;
  for (const path of tables()) {
    const bytes = readFileSync(path);
    for (const fraction of [0, 0.3, 0.7, 1]) {
      flip(path, fraction);
      const lost = await lostKeys();
      if (fraction < 1 && bytes.length > 10_000) assert.ok(lost < KEYS / 8, `${lost} keys`);
      if (fraction === 1) assert.is(lost, 0, "a footer holds no key");
      total += lost;
      writeFileSync(path, bytes);
    }
    rmSync(path);
    await lostKeys();
    writeFileSync(path, bytes);
  }
  assert.ok(total > 0);
});

test("open names the export, which changes no file, and succeeds when the damage has passed", async () => {
  await fill();
  const readAll = async (database: Database): Promise<void> => {
    for (const [key, value] of current) assert.is(await get(database, key), value);
  };
  const damaged = tables();
  for (const path of damaged) flip(path, 0.5);
  assert.match(await failureOf(using(directory, readAll)), "its data is corrupt");
  const [, command] = (await failureOf(open(directory))).split("run: rutile ");
  const contents = (): string[] =>
    readdirSync(store).map((file) => file + readFileSync(join(store, file), "base64"));
  const before = contents();
  const file = join(scratch(), "keys.jsonl");
  const words = command!.replace("FILE", file).split(" ");
  const { status, stdout } = spawnSync(process.execPath, [CLI, ...words], { encoding: "utf8" });
  assert.is(status, 1);
  const saved = current.size - (await lostKeys());
  assert.match(stdout, /^exported [\d,]+ keys\nkeys may be lost from key/);
  const lines = readFileSync(file, "utf8").split("\n");
  assert.is(lines.length - 2, saved);
  assert.match(lines.at(-2)!, /^{"sha256":"\w+"}$/, "no range is whole");
  assert.ok(contents().join() === before.join());
  for (const path of damaged) flip(path, 0.5);
  await using(directory, readAll, { readOnly: true });
  await using(directory, readAll);
});

test("an export is refused if it may not read a table, the manifest or the log", async () => {
  await fill();
  const { openSync } = fs;
  for (const kind of ["table-", "manifest-", "log-"]) {
    // Root may read every file, so `chmod` would not do.
    fs.openSync = (path, ...rest) => {
      if (String(path).includes(kind)) throw Object.assign(new Error("denied"), { code: "EACCES" });
      return openSync(path, ...rest);
    };
    syncBuiltinESMExports();
    try {
      assert.match(await failureOf(lostKeys()), /^refused: .*permission denied. Run as the owner/);
    } finally {
      fs.openSync = openSync;
      syncBuiltinESMExports();
    }
  }
});

test("without the end of its log or its manifest, a database is neither opened nor exported", async () => {
  await fill();
  const newest = (kind: string): string =>
    join(
      store,
      readdirSync(store)
        .sort()
        .findLast((file) => file.startsWith(kind))!,
    );
  const harms = [
    ["manifest", (path: string) => rmSync(path)],
    ["log", (path: string) => rmSync(path)],
    ["log", (path: string) => writeFileSync(path, readFileSync(path).fill(0, HEADER_BYTES))],
  ] as const;
  for (const [kind, harm] of harms) {
    const path = newest(kind);
    const bytes = readFileSync(path);
    harm(path);
    assert.match(await failureOf(lostKeys()), "no value is known to be current");
    assert.match(await failureOf(open(directory)), /is missing|needs batch|has no log/);
    writeFileSync(path, bytes);
    assert.is(await lostKeys(), 0);
  }
});

test("a copy that is put back over a database's files opens with a warning", async () => {
  for (const [state, puts] of [
    ["earlier", 0],
    ["later", 12],
  ] as const) {
    const own = scratch();
    const copy = scratch();
    await using(own, ({ client }) => client.put("k", "earlier"));
    cpSync(own, copy, { recursive: true });
    await using(own, async ({ client }) => {
      for (let i = 0; i < puts; i++) await client.put(`large ${i}`, new Uint8Array(500_000));
      await client.put("k", "later");
    });
    cpSync(copy, own, { recursive: true });
    const lines: unknown[] = [];
    const log = (...line: unknown[]): void => void lines.push(line);
    assert.is(await using(own, (database) => get(database, "k"), { log }), state);
    assert.match(inspect(lines), `The ${state} state is used`);
  }
});

test("the later of two states is read whole, although the clock is behind its commits", async () => {
  const own = scratch();
  const copy = scratch();
  const { now } = Date;
  await using(own, ({ client }) => client.put("k", "earlier"));
  cpSync(own, copy, { recursive: true });
  await using(own, async ({ client }) => {
    for (let i = 0; i < 12; i++) await client.put(`large ${i}`, new Uint8Array(500_000));
    Date.now = (): number => now() + 48 * 3_600_000;
    await client.put("k", "later");
  }).finally(() => (Date.now = now));
  cpSync(copy, own, { recursive: true });
  for (const readOnly of [true, false, true])
    assert.is(await using(own, (database) => get(database, "k"), { readOnly }), "later");
});

test("damage to the log costs nothing where it is flushed, and never gives an older value", async () => {
  await fill();
  const outcomes = new Set<string>();
  for (const file of readdirSync(store).filter((name) => name.startsWith("log-"))) {
    const path = join(store, file);
    const bytes = readFileSync(path);
    const offsets = [7, 20, HEADER_BYTES - 1];
    for (let at = HEADER_BYTES; ;) {
      const frame = readFrame(seedOf(bytes), bytes, at);
      if (frame.type !== "frame") break;
      offsets.push(offsets.length % 2 === 0 ? at : frame.end - 1);
      at = frame.end;
    }
    // Damage to the last batch looks like a torn write.
    for (const at of offsets.slice(0, -1)) {
      writeFileSync(path, bytes.with(at, bytes[at]! ^ 1));
      const outcome = await lostKeys().then(String, String);
      assert.match(
        outcome,
        at < HEADER_BYTES ? /^0$/ : /^0$|no value is known to be current/,
        `${file} at ${at}: ${outcome}`,
      );
      if (at >= HEADER_BYTES) outcomes.add(outcome === "0" ? "saved" : "refused");
    }
    writeFileSync(path, bytes);
  }
  assert.is(outcomes.size, 2);
});

test.run();
