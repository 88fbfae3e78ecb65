/** Measures the size and the free space of a file system. */
import { execFileSync } from "node:child_process";
import { realpathSync, statfsSync } from "node:fs";
import { StoredBytes } from "../../engine/base/sizes.ts";

export interface Space {
  readonly capacity: StoredBytes;
  /** What this process may still fill. */
  readonly free: StoredBytes;
}

export interface FileSystemStats {
  readonly type: number;
  readonly blocks: number;
  readonly bavail: number;
  /** On Linux the preferred size of a transfer: 256 blocks on Docker Desktop's bind mounts. */
  readonly bsize: number;
  /** The unit of the counts. Older versions of Node leave it out. */
  readonly frsize?: number;
}

const USUAL_BLOCK_BYTES = 4096;
const STAT_TIMEOUT_MS = 5000;
/** The answers of `stat`, one for each data directory that has needed it. */
const blockSizes = new Map<string, number>();

export function spaceAt(path: string, stats: FileSystemStats = statfsSync(path)): Space {
  const unit = stats.frsize || blockSize(path, stats);
  return { capacity: StoredBytes(stats.blocks * unit), free: StoredBytes(stats.bavail * unit) };
}

function blockSize(path: string, { type, bsize }: FileSystemStats): number {
  if (process.platform !== "linux" || bsize <= USUAL_BLOCK_BYTES) return bsize;
  const key = `${type} ${bsize} ${path}`;
  if (!blockSizes.has(key)) blockSizes.set(key, askStat(path) ?? bsize);
  return blockSizes.get(key)!;
}

function askStat(path: string): number | undefined {
  try {
    // A path below /proc/self means something else to a child process.
    const args = ["-f", "-c", "%S", realpathSync(path)];
    const options = { encoding: "utf8", stdio: "pipe", timeout: STAT_TIMEOUT_MS } as const;
    const size = Number(execFileSync("stat", args, options));
    if (size > 0) return size;
  } catch {
    // The warning covers every cause.
  }
  process.emitWarning(
    "cannot read the block size of the data directory, so its free space may be overstated: " +
      "install the program stat, or use Node 26",
  );
  return undefined;
}
