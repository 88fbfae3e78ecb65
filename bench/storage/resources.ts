/** What a process has used, as Linux tells; 0 where it does not. */
import { lstatSync, readFileSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";

/** The most memory a process has held, in bytes, mapped files included. */
export const peakMemory = (pid: number): number =>
  1024 * numberIn(`/proc/${pid}/status`, /VmHWM:\s+(\d+)/);

/** The memory that a process holds now, in bytes. */
export const residentMemory = (pid: number): number =>
  1024 * numberIn(`/proc/${pid}/status`, /VmRSS:\s+(\d+)/);

/**
 * Bytes that all processes have written to the device of `path`. For small synced appends a
 * process's own count is far too high, as it includes the whole of each large page that they touch.
 */
export function deviceBytesWritten(path: string): number {
  const { dev } = statSync(path);
  const [major, minor] = [(dev >>> 8) & 0xfff, (dev & 0xff) | ((dev >>> 12) & 0xfff00)];
  // The seventh field counts sectors.
  return 512 * numberIn(`/sys/dev/block/${major}:${minor}/stat`, /^(?:\s*\d+\b){6}\s+(\d+)/);
}

function numberIn(file: string, pattern: RegExp): number {
  try {
    return Number(pattern.exec(readFileSync(file, "latin1"))?.[1] ?? 0);
  } catch {
    return 0;
  }
}

/** What the files of a directory occupy, in bytes. */
function spaceOf(directory: string): number {
  let total = 0;
  for (const file of readdirSync(directory)) {
    const stat = lstatSync(join(directory, file), { throwIfNoEntry: false });
    if (stat?.isFile() === true) total += stat.blocks * 512;
  }
  return total;
}

/** As `spaceOf`, with all directories below. */
export function spaceBelow(directory: string): number {
  const below = readdirSync(directory, { withFileTypes: true }).filter((entry) =>
    entry.isDirectory(),
  );
  const inner = below.map(({ name }) => spaceBelow(join(directory, name)));
  return inner.reduce((sum, bytes) => sum + bytes, spaceOf(directory));
}
