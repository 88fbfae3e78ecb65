/** What the host of a node needs of its disk: real files (`FileDisk`) or memory (`MemoryDisk`). */
import type { DiskReader } from "../../engine/storage/disk.ts";
import type { PinnedDirectory } from "./directory.ts";
import type { FileDisk } from "./disk.ts";
import type { FileCheck } from "./file-check.ts";

type Writes = "perform" | "performSlice" | "lastWritten" | "reserveSpace";
type Reads = "performRead" | "lastReadUs" | "keys";

export interface NodeDisk
  extends DiskReader, Pick<FileDisk, Writes | Reads | "directory" | "close" | "closeSome"> {
  /** Undefined if the files are in memory, where no other thread reaches them. */
  readonly pinned: PinnedDirectory | undefined;
  /** Set for files that the node writes and that others can remove. */
  readonly check?: FileCheck;
}
