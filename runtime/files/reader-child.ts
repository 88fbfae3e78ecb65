/** The child process of `async-reader.ts`. It reads one directory, and ends with its parent. */
import type { ChildRead, ChildResult } from "./async-reader.ts";
import { FilePool, MAX_OPEN } from "./pool.ts";
import { readOnPool } from "./pooled-read.ts";

/** A removed file keeps its disk space while it is open here. */
const REOPEN_MS = 2000;

const pool = new FilePool(process.argv[2]!, MAX_OPEN);
const results: ChildResult[] = [];
const flush = (): void => void process.send!(results.splice(0), () => undefined);

process.on("message", (reads: readonly ChildRead[]) => {
  for (const [id, file, offset, length] of reads) {
    readOnPool(pool, { file, offset, length }, (outcome, waitedUs) => {
      const sent = outcome instanceof Uint8Array ? outcome : (outcome.code ?? outcome.message);
      if (results.push([id, sent, waitedUs]) === 1) setImmediate(flush);
    });
  }
});
process.on("disconnect", () => process.kill(process.pid, "SIGKILL"));
// A signal to the process group stops the store, which reads until its leaders have moved.
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => undefined);
setInterval(() => pool.dropAll(), REOPEN_MS);
flush();
