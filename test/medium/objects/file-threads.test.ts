import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { closeSync, mkdtempSync, openSync, promises, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { StorageBackend } from "../../../engine/protocol/gen/brpb.ts";
import { openStorage } from "../../../server/br/storage.ts";
import { fileThreads, waitForFileCalls } from "../../../runtime/objects/file-threads.ts";
import { LocalStorage } from "../../../runtime/objects/local.ts";
import { afterRun, suite } from "../../harness.ts";
import { needsUnix } from "../../rig/systems/needs.ts";

const test = suite("objects: file threads");

const root = mkdtempSync(join(tmpdir(), "rutile-file-threads-"));
afterRun(() => rmSync(root, { recursive: true }));
const files = fileThreads();

test("files of any chunks are written and read at once, and failures name their cause", async () => {
  const storage = new LocalStorage(join(root, "chunks"), files);
  const size = fc.oneof(fc.nat(100), fc.constant(1 << 20), fc.nat(2 << 20));
  const file = fc.record({ sizes: fc.array(size, { maxLength: 3 }), offset: size, most: size });
  const roundTrip = fc.property(fc.array(file, { maxLength: 6 }), async (all) => {
    const checks = all.map(async ({ sizes, offset, most }, i) => {
      const chunks = sizes.map((length) => randomBytes(length));
      const whole = Buffer.concat(chunks);
      await storage.write(`a/${i}`, chunks);
      assert.ok(whole.equals(readFileSync(join(root, `chunks/a/${i}`))));
      const read = await storage.read(`a/${i}`, most, offset);
      assert.ok(whole.subarray(offset, offset + most).equals(read!));
    });
    await Promise.all(checks);
  });
  await fc.assert(roundTrip, { numRuns: 8 });
  assert.is(await storage.read("absent", 1), undefined);
  await storage.write("file", []);
  assert.match(await storage.list("file").then(String, String), "not a directory");
});

/** Opening a FIFO keeps its thread until a writer comes. */
async function whileHung(open: typeof files.open, work: () => Promise<unknown>): Promise<void> {
  needsUnix("FIFOs");
  const fifo = join(mkdtempSync(join(root, "hung-")), "fifo");
  execFileSync("mkfifo", [fifo]);
  const hung = Array.from({ length: 8 }, () => open(fifo, "r"));
  try {
    await work();
  } finally {
    const writer = openSync(fifo, "r+");
    for (const file of hung) await (await file).close();
    closeSync(writer);
  }
}

test("calls that hang leave Node's pool free", () =>
  whileHung(
    (path, flags) => files.open(path, flags),
    async () => {
      await promises.writeFile(join(root, "log"), "entry");
      assert.is(await promises.readFile(join(root, "log"), "utf8"), "entry");
    },
  ));

test("an exit waits for calls that return, and notices one that hangs", async () => {
  const stat = files.stat(root);
  assert.is(waitForFileCalls(60_000), true);
  await stat;
  await whileHung(
    (path, flags) => files.open(path, flags),
    () => Promise.resolve(assert.is(waitForFileCalls(50), false)),
  );
  assert.is(waitForFileCalls(0), true);
});

test("an embedded database in Deno passes no file descriptor between threads", () => {
  const module = new URL("../../../embedded/backup-files.js", import.meta.url);
  const typeAfter = (setup: string) => {
    const input = `${setup}; import("${module.href}").then((m) => console.log(typeof m.BACKUP_FILES))`;
    return String(execFileSync(process.execPath, { input })).trim();
  };
  assert.equal(["", "process.versions.deno = '2.9.0'"].map(typeAfter), ["object", "undefined"]);
});

test("a store's backup storage needs no thread of Node's pool", () =>
  whileHung(promises.open, async () => {
    const backend = StorageBackend.make({ backend: { case: "local", value: { path: root } } });
    const { signal } = new AbortController();
    const storage = openStorage([{ type: "local", path: root }], backend, signal);
    await storage.write("new/a", Uint8Array.of(7));
    assert.equal(await storage.read("new/a", 9), Uint8Array.of(7));
    assert.is(await storage.size("new/a"), 1);
  }));

test.run();
