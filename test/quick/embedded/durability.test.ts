/** An embedded database has no replica that could repair it. */
import { once } from "node:events";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { type LogEntry, open } from "../../../embedded/index.ts";
import { suite } from "../../harness.ts";
import { failureOf, get, put, scratch, using } from "../../rig/embedded/databases.ts";

const test = suite("embedded durability");

/** Flips a bit in the last segment of one half, and returns the segment's name. */
function damage(half: string, placeOf: (bytes: Buffer) => number): string {
  const file = readdirSync(half).findLast((name) => name.startsWith("log-"))!;
  const bytes = readFileSync(join(half, file));
  bytes[placeOf(bytes)]! ^= 2;
  writeFileSync(join(half, file), bytes);
  return file;
}

const lastByte = (bytes: Buffer): number => bytes.findLastIndex((byte) => byte !== 0);

async function closedDatabase(): Promise<string> {
  const directory = scratch();
  await using(directory, (database) => put(database, "key", "the last commit"));
  return directory;
}

test("after a close, damage to the last commit is refused", async () => {
  const directory = await closedDatabase();
  damage(join(directory, "store"), (bytes) => bytes.lastIndexOf("the last commit"));
  assert.match(await failureOf(open(directory)), /^refused: .*store[/\\]log-.* a batch is damaged/);
});

test("a tail that is cut is logged, and after a close it holds no commit", async () => {
  for (const half of ["pd", "store"]) {
    const directory = await closedDatabase();
    const file = damage(join(directory, half), lastByte);
    const warned: unknown[] = [];
    const log = ({ level, fields }: LogEntry): void => {
      if (level === "warn") warned.push(fields["file"]);
    };
    for (let run = 0; run < 2; run++)
      assert.is(await using(directory, (db) => get(db, "key"), { log }), "the last commit");
    assert.equal(warned, [file]);
  }
});

test("without a log, a tail that is cut is a warning of the process", async () => {
  const directory = await closedDatabase();
  const file = damage(join(directory, "store"), lastByte);
  const warning = once(process, "warning");
  await using(directory, (database) => get(database, "key"));
  const [{ name, message }] = (await warning) as [Error];
  assert.is(name, "RutileWarning");
  assert.match(message, `${join(directory, "store", file)}: the last write`);
});

test.run();
