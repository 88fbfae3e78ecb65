/** A slow disk for real processes, on Linux with a C compiler. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const SOURCE = fileURLToPath(new URL("../../../bench/disk/slow-read.c", import.meta.url));

/** The environment in which each read takes `readUs` more. Builds a library in `directory`. */
export function slowReads(directory: string, readUs: number): Readonly<Record<string, string>> {
  if (readUs === 0) return {};
  const library = join(directory, "slow-read.so");
  execFileSync("cc", ["-shared", "-fPIC", "-O2", "-o", library, SOURCE]);
  // Node's reads would bypass `pread` with io_uring.
  return { LD_PRELOAD: library, RUTILE_READ_US: String(readUs), UV_USE_IO_URING: "0" };
}
