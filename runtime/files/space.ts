/** Measures the size and the free space of a file system. */
import { realpathSync, statfsSync } from "node:fs";
import { StoredBytes } from "../../engine/base/sizes.ts";
import { HAS_TWO_BLOCK_SIZES } from "../system.ts";
import { childProcess } from "../builtins.ts";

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

/** Elastic file systems report 8 EiB, which is not a safe integer. */
const MAX_BYTES = 2 ** 52;
const USUAL_BLOCK_BYTES = 4096;
const STAT_TIMEOUT_MS = 5000;
/** The answers of `stat`, one for each data directory that has needed it. */
const blockSizes = new Map<string, number>();

export function spaceAt(path: string, stats: FileSystemStats = statfsSync(path)): Space {
  // Some FUSE file systems report no size. Only a failed write shows that they are full.
  if (stats.blocks === 0) return { capacity: bounded(Infinity), free: bounded(Infinity) };
  const unit = stats.frsize || blockSize(path, stats);
  return { capacity: bounded(stats.blocks * unit), free: bounded(stats.bavail * unit) };
}

const bounded = (bytes: number): StoredBytes =>
  StoredBytes(Math.min(Math.max(bytes, 0), MAX_BYTES));

function blockSize(path: string, { type, bsize }: FileSystemStats): number {
  if (!HAS_TWO_BLOCK_SIZES || bsize <= USUAL_BLOCK_BYTES) return bsize;
  const key = `${type} ${bsize} ${path}`;
  if (!blockSizes.has(key)) blockSizes.set(key, askStat(path) ?? bsize);
  return blockSizes.get(key)!;
}

function askStat(path: string): number | undefined {
  try {
    // A path below /proc/self means something else to a child process.
    const args = ["-f", "-c", "%S", realpathSync(path)];
    const options = { encoding: "utf8", stdio: "pipe", timeout: STAT_TIMEOUT_MS } as const;
    const size = Number(childProcess().execFileSync("stat", args, options));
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
