/** What a system reads from the disk, and how the systems get equal use of the page cache. */
import { closeSync, openSync, readdirSync, readFileSync, readSync, statSync } from "node:fs";
import { join } from "node:path";

const buffer = Buffer.allocUnsafe(1 << 20);

/** Some machines drop the pages of one system's files while the other system takes its turn. */
export function fillPageCache(directory: string): void {
  for (const name of readdirSync(directory, { recursive: true, encoding: "utf8" })) {
    try {
      const path = join(directory, name);
      if (statSync(path).isFile()) readWhole(path);
    } catch (error) {
      // A compaction has removed it.
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    }
  }
}

function readWhole(path: string): void {
  const descriptor = openSync(path, "r");
  try {
    while (readSync(descriptor, buffer) > 0);
  } finally {
    closeSync(descriptor);
  }
}

/** The bytes that these processes have read from files and sockets, and from the disk itself. */
export function bytesRead(pids: readonly number[]): { all: number; disk: number } {
  const texts = pids.map((pid) => readFileSync(`/proc/${pid}/io`, "latin1"));
  const sumOf = (field: RegExp): number =>
    texts.reduce((sum, text) => sum + Number(field.exec(text)?.[1]), 0);
  return { all: sumOf(/^rchar: (\d+)/m), disk: sumOf(/^read_bytes: (\d+)/m) };
}
