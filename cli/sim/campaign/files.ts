/** Locks, reads and writes campaign directories. */
import {
  closeSync,
  existsSync,
  fdatasyncSync,
  mkdirSync,
  openSync,
  readSync,
  readdirSync,
  renameSync,
  truncateSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { dirname, join, resolve } from "node:path";
import type {
  CampaignFiles,
  CampaignHost,
  CampaignOpened,
} from "../../../sim/frontends/commands.ts";
import { CLAIM_PREFIX, lockDirectory } from "../../../runtime/files/lock.ts";
import { bundled, pageOf } from "../../../proptest/pages/page.ts";
import { problemOf } from "../../../runtime/problem.ts";
import { withInvocation } from "../invocation.ts";
import { build, origin } from "./build.ts";
import { isFileBrowserEntry } from "../../../runtime/system.ts";
import { syncName } from "../../../runtime/durable.ts";

const JOURNAL = "runs.jsonl";
/** Bytes per read. */
const CHUNK = 1 << 16;

export const CAMPAIGNS: CampaignHost = {
  build,
  origin,
  open: (directory) => refusing(directory, () => open(directory)),
  openReports: (directory) => refusing(directory, () => openReports(directory)),
  read(directory) {
    try {
      const fd = openSync(join(directory, JOURNAL), "r");
      return { ok: true, lines: closing(fd) };
    } catch (error) {
      return { ok: false, problem: `${directory} holds no campaign: ${problemOf(error)}` };
    }
  },
  page(title, body) {
    const [style, script] = [bundled("report.css"), bundled("report.js")];
    return pageOf({ title, style, script, body, hint: "", held: [], policy: [] });
  },
  every(periodMs, act) {
    const timer = setInterval(act, periodMs);
    return () => clearInterval(timer);
  },
  onInterrupt(act) {
    for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, act);
  },
};

function refusing(directory: string, body: () => CampaignOpened): CampaignOpened {
  try {
    return body();
  } catch (error) {
    return { ok: false, problem: `cannot use ${directory}: ${problemOf(error)}` };
  }
}

function open(directory: string): CampaignOpened {
  makeDirectory(directory);
  const stranger = readdirSync(directory).find(
    (name) => !name.startsWith(CLAIM_PREFIX) && !isFileBrowserEntry(name),
  );
  if (stranger !== undefined && !existsSync(join(directory, JOURNAL))) {
    const problem = `${directory} is not a campaign directory: it holds ${stranger}, no ${JOURNAL}`;
    return { ok: false, problem };
  }
  const locked = lockDirectory(directory);
  if (!locked.ok) {
    return { ok: false, problem: locked.detail.replace("the data directory ", "") };
  }
  try {
    const fd = openSync(join(directory, JOURNAL), "a+");
    // Windows does not truncate through a descriptor that appends.
    truncateSync(join(directory, JOURNAL), wholeLength(fd));
    return { ok: true, files: filesOf(directory, fd, () => locked.lock.release()) };
  } catch (error) {
    locked.lock.release();
    throw error;
  }
}

function openReports(directory: string): CampaignOpened {
  makeDirectory(directory);
  if (existsSync(join(directory, JOURNAL))) {
    return { ok: false, problem: `${directory} holds a campaign; choose another --out` };
  }
  return { ok: true, files: filesOf(directory, undefined, () => undefined) };
}

/** Node's recursive mkdir loops forever if mkdir fails with ENOENT, as in /proc. */
function makeDirectory(directory: string): void {
  const path = resolve(directory);
  if (existsSync(path)) return;
  if (dirname(path) !== path) makeDirectory(dirname(path));
  try {
    mkdirSync(path);
  } catch (error) {
    // Another campaign has just made the directory that both are in.
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
  }
}

/** `fd` is the open journal, if any. */
function filesOf(directory: string, fd: number | undefined, release: () => void): CampaignFiles {
  return {
    lines: fd === undefined ? [] : { [Symbol.iterator]: () => linesOf(fd) },
    append: (text) => trying(() => fd !== undefined && writeWhole(fd, Buffer.from(text))),
    sync: () => trying(() => fd !== undefined && fdatasyncSync(fd)),
    write: (name, text) =>
      trying(() => {
        const path = join(directory, name);
        writeFileSync(`${path}.new`, withInvocation(text), { flush: true });
        renameSync(`${path}.new`, path);
        syncName(path);
      }),
    close() {
      if (fd !== undefined) closeSync(fd);
      release();
    },
  };
}

/** Retries short writes: a nearly full disk reports the error only on the next write. */
function writeWhole(fd: number, bytes: Uint8Array): void {
  for (let at = 0; at < bytes.length;) at += writeSync(fd, bytes, at);
}

/** Where the last whole line ends. */
function wholeLength(fd: number): number {
  const chunk = Buffer.alloc(CHUNK);
  let [at, end] = [0, 0];
  for (;;) {
    const length = readSync(fd, chunk, 0, CHUNK, at);
    if (length === 0) return end;
    const last = chunk.subarray(0, length).lastIndexOf(10);
    if (last >= 0) end = at + last + 1;
    at += length;
  }
}

/** Streams complete lines. A journal may exceed the maximum string length. */
function* linesOf(fd: number): Generator<string, void> {
  const chunk = Buffer.alloc(CHUNK);
  let [at, rest] = [0, Buffer.alloc(0)];
  for (;;) {
    const length = readSync(fd, chunk, 0, CHUNK, at);
    if (length === 0) return;
    at += length;
    const bytes = Buffer.concat([rest, chunk.subarray(0, length)]);
    let begin = 0;
    for (let end = bytes.indexOf(10); end >= 0; end = bytes.indexOf(10, begin)) {
      yield bytes.toString("utf8", begin, end);
      begin = end + 1;
    }
    rest = bytes.subarray(begin);
  }
}

function* closing(fd: number): Generator<string, void> {
  try {
    yield* linesOf(fd);
  } finally {
    closeSync(fd);
  }
}

function trying(body: () => unknown): string | undefined {
  try {
    body();
    return undefined;
  } catch (error) {
    return problemOf(error);
  }
}
