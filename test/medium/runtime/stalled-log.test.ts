/** A log whose reader stops never blocks its process, and accounts for each line. */
import { execFileSync, spawn } from "node:child_process";
import * as fs from "node:fs";
import { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { LogQueue, MAX_QUEUED_BYTES } from "../../../runtime/log-queue.ts";
import { shellWord } from "../../../runtime/system.ts";
import { suite } from "../../harness.ts";
import { needsLinux } from "../../rig/systems/needs.ts";
import { eventually } from "../../rig/runtime/eventually.ts";

const test = suite("runtime/stalled log");

const WRITER = fileURLToPath(new URL("../../rig/runtime/log-writer.js", import.meta.url));
/** About three times what the queue holds. */
const LINES = 3000;

/** Each gives a shell command for the writer's. Only a socket and a terminal need no FIFO. */
const DESTINATIONS: Readonly<Record<string, (writer: string) => string>> = {
  "standard error on a socket": (writer) => `exec ${writer}`,
  "standard error on a pipe": (writer) => `exec ${writer} 2<>fifo`,
  "standard error on a terminal": (writer) => `exec script -qc "${writer}" /dev/null >&2`,
  "/dev/stdout on a pipe": (writer) => `exec ${writer} /dev/stdout 1<>fifo`,
  "a FIFO without a reader": (writer) => `exec ${writer} fifo`,
};

/** Runs `body` when the writer has logged all its lines, and then lets the writer end. */
async function whileStalled(name: string, body: (read: () => Readable) => Promise<void>) {
  needsLinux("/proc");
  const cwd = fs.mkdtempSync(join(tmpdir(), "rutile-log-"));
  const fifo = join(cwd, "fifo");
  execFileSync("mkfifo", [fifo]);
  const writer = [process.execPath, WRITER, cwd, `${LINES}`].map((word) => shellWord(word));
  const command = DESTINATIONS[name]!(writer.join(" "));
  const child = spawn("sh", ["-c", command], { cwd, stdio: ["pipe", "ignore", "pipe"] });
  let reader: Readable | undefined;
  const openFifo = () => new Socket({ fd: fs.openSync(fifo, "r+"), writable: false });
  try {
    await eventually("all lines are logged", () => fs.existsSync(join(cwd, "logged")));
    await body(() => (reader = command.includes("fifo") ? openFifo() : child.stderr));
    fs.writeFileSync(join(cwd, "stop"), "");
    await eventually("the log is closed", () => fs.existsSync(join(cwd, "closed")));
  } finally {
    child.kill("SIGKILL");
    for (const stream of [reader, child.stderr]) stream?.destroy();
    fs.rmSync(cwd, { recursive: true });
  }
}

for (const name of Object.keys(DESTINATIONS)) {
  test(`${name}: a reader that returns gets whole lines, and the count of the others`, () =>
    whileStalled(name, async (read) => {
      let text = "";
      read().on("data", (data) => (text += data));
      const isComplete = () => text.includes(`"number":${LINES - 1},`) && text.endsWith("\n");
      await eventually("the last line arrives", isComplete);
      let [next, dropped] = [0, 0];
      for (const line of text.trim().split("\n")) {
        const { number, count } = JSON.parse(line) as { number?: number; count?: number };
        if (count === undefined) assert.is(number, next);
        next += count ?? 1;
        dropped += count ?? 0;
      }
      assert.is(next, LINES);
      assert.ok(dropped > 0 && dropped < LINES - 900);
    }));
}

test("a log is closed although its reader never returns", () =>
  whileStalled("standard error on a pipe", () => Promise.resolve()));

function queueTo(take: (length: number) => number) {
  const taken = { text: "" };
  const writeSome = (bytes: Uint8Array): number => {
    const length = take(bytes.length);
    taken.text += Buffer.from(bytes.subarray(0, length)).toString();
    return length;
  };
  return { taken, queue: new LogQueue(writeSome, (count) => `${count} dropped\n`) };
}

test("the last line before a crash reaches a slow reader, even behind a full queue", () => {
  let refusals = 6;
  const { taken, queue } = queueTo((length) => (refusals-- > 0 ? 0 : length));
  for (const line of ["first\n", "a\n", "b\n", "c".repeat(MAX_QUEUED_BYTES), "crash\n"])
    queue.write(line);
  assert.is(taken.text, "");
  queue.drain();
  assert.is(taken.text, "first\n3 dropped\ncrash\n");
});

test("the lines that a full disk refuses are counted", () => {
  let isFull = true;
  const { taken, queue } = queueTo((length) => {
    if (isFull) throw new Error("ENOSPC");
    return length;
  });
  for (const line of ["a\n", "b\n", "c\n"]) queue.write(line);
  isFull = false;
  queue.write("d\n");
  assert.is(taken.text, "3 dropped\nd\n");
});

test.run();
