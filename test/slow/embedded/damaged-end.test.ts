/** The export of a database whose process was killed, and whose log has a damaged end. */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { EVERYWHERE, type KeyRange } from "../../../engine/base/range.ts";
import { FRAME_BYTES, HEADER_BYTES, readFrame, seedOf } from "../../../engine/storage/frame.ts";
import { salvageDatabase } from "../../../embedded/salvage.ts";
import { suite } from "../../harness.ts";
import { put, scratch, text, using } from "../../rig/embedded/databases.ts";

const test = suite("embedded/damaged-end");
const PAGE = 4096;
const REFUSED = /no value is known to be current/;

interface Crashed {
  readonly path: string;
  readonly log: string;
  /** Where each batch begins, and where the last one ends. */
  readonly offsets: readonly number[];
}

/** A copy of an open database is what a kill leaves. The last batch sets `balance` to 100. */
async function crashed(): Promise<Crashed> {
  const [source, path] = [scratch(), scratch()];
  await using(source, (database) => put(database, "flushed", "x".repeat(300_000)));
  await using(source, async (database) => {
    for (let i = 1; i <= 100; i++) await put(database, "balance", String(i).padEnd(200));
    fs.cpSync(source, path, { recursive: true, filter: (file) => !file.includes("lock.") });
  });
  const store = join(path, "store");
  const log = join(
    store,
    fs
      .readdirSync(store)
      .sort()
      .findLast((file) => file.startsWith("log-"))!,
  );
  const bytes = fs.readFileSync(log);
  const offsets = [HEADER_BYTES];
  for (;;) {
    const frame = readFrame(seedOf(bytes), bytes, offsets.at(-1)!);
    if (frame.type !== "frame") return { path, log, offsets };
    offsets.push(frame.end);
  }
}

/** The balance and the lost ranges, or the refusal. */
async function exported(path: string): Promise<string> {
  let balance: string | undefined;
  let ranges: readonly KeyRange[] = [];
  const listener = { warn: () => undefined, lost: (all: typeof ranges) => (ranges = all) };
  try {
    for await (const { key, value } of salvageDatabase(path, EVERYWHERE, listener))
      if (key === "balance") balance = text(value)!.trim();
  } catch (error) {
    return String(error);
  }
  return `${balance} ${JSON.stringify(ranges)}`;
}

async function withBadSectors({ path, log }: Crashed, from: number, to: number): Promise<string> {
  const { readSync } = fs;
  const { ino } = fs.statSync(log);
  const failing = (fd: number, into: Uint8Array, at: number, length: number, position: number) => {
    if (position < to && position + length > from && fs.fstatSync(fd).ino === ino)
      throw Object.assign(new Error("i/o error"), { code: "EIO" });
    return readSync(fd, into, at, length, position);
  };
  Object.assign(fs, { readSync: failing });
  syncBuiltinESMExports();
  return exported(path).finally(() => {
    Object.assign(fs, { readSync });
    syncBuiltinESMExports();
  });
}

test("unreadable pages refuse the export if they may hold the last commits", async () => {
  const database = await crashed();
  const end = PAGE * Math.ceil((database.offsets.at(-1)! + FRAME_BYTES) / PAGE);
  for (const pages of [2, 3, 4])
    assert.match(await withBadSectors(database, end - pages * PAGE, end), REFUSED);
  assert.is(await withBadSectors(database, end, end + PAGE), "100 []");
});

test("damaged batches refuse it, and an unfinished one makes all keys uncertain", async () => {
  const { path, log, offsets } = await crashed();
  const bytes = fs.readFileSync(log);
  const filled = (byte: number, from: number): Promise<string> => {
    fs.writeFileSync(log, Buffer.from(bytes).fill(byte, from, offsets.at(-1)));
    return exported(path);
  };
  assert.match(await filled(0xaa, offsets.at(-10)! + FRAME_BYTES), REFUSED);
  for (const from of [offsets.at(-10)!, offsets.at(-1)! - 5])
    assert.match(await filled(0xaa, from), REFUSED);
  const torn = await filled(0, offsets.at(-2)! + FRAME_BYTES);
  assert.is(torn.split(" ")[1], JSON.stringify([EVERYWHERE]));
});

test.run();
