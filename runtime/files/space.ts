/** Measures the size and the free space of a file system. */
import { statfsSync } from "node:fs";
import { StoredBytes } from "../../engine/base/sizes.ts";
import { HAS_TWO_BLOCK_SIZES } from "../system.ts";

export interface Space {
  readonly capacity: StoredBytes;
  /** What this process may still fill. */
  readonly free: StoredBytes;
}

export interface FileSystemStats {
  readonly blocks: number;
  readonly bavail: number;
  /** On Linux the preferred size of a transfer: 256 blocks on Docker Desktop's bind mounts. */
  readonly bsize: number;
  /** The unit of the counts. A runtime that imitates Node may leave it out. */
  readonly frsize?: number;
}

/** Elastic file systems report 8 EiB, which is not a safe integer. */
const MAX_BYTES = 2 ** 52;
const USUAL_BLOCK_BYTES = 4096;

export function spaceAt(path: string, stats: FileSystemStats = statfsSync(path)): Space {
  const unit = unitOf(stats);
  // Some FUSE file systems report no size. Without one, only a failed write shows a full disk.
  if (stats.blocks === 0 || unit === undefined)
    return { capacity: bounded(Infinity), free: bounded(Infinity) };
  return { capacity: bounded(stats.blocks * unit), free: bounded(stats.bavail * unit) };
}

const bounded = (bytes: number): StoredBytes =>
  StoredBytes(Math.min(Math.max(bytes, 0), MAX_BYTES));

const unitOf = ({ frsize, bsize }: FileSystemStats): number | undefined =>
  frsize || (HAS_TWO_BLOCK_SIZES && bsize > USUAL_BLOCK_BYTES ? undefined : bsize);
