/** A transaction that lasts many times its lock TTL. */
import type { Mode } from "../library.ts";
import { between, chance, pick } from "../../base/random.ts";
import { nameIn, noteUse } from "./state.ts";
import { read, record, write, type Writer } from "./history-recorder.ts";

/** Lock TTLs without heartbeats. */
const SHORT_TTLS_MS: readonly number[] = [300, 1000];
/** Think time between accesses. */
const THOUGHT_MS = { least: 200, most: 4000 };

/**
 * A pessimistic transaction with long pauses between its locks. Contending transactions would
 * resolve the locks if they expired.
 */
export function runLongTransaction(writer: Writer, { options }: Mode): Promise<void> {
  const { workloadState, random, ports } = writer;
  const lockTtlMs = pick(random, SHORT_TTLS_MS);
  const mode = {
    how: "pessimistic, for long",
    options: { ...options, pessimistic: true, lockTtlMs },
  };
  const count = between(random, 2, 4);
  return record(writer, "vigil", mode, async (historyRecorder) => {
    for (let i = 0; i < count; i++) {
      if (i > 0) {
        const ms = between(random, THOUGHT_MS.least, THOUGHT_MS.most);
        await ports.clock.sleep(ms / writer.workloadState.speedup, undefined);
      }
      const key = nameIn(workloadState.longTransactions, random);
      if (chance(random, 500_000)) {
        noteUse(workloadState.longTransactions, key);
        await write(historyRecorder, key);
      } else await read(historyRecorder, key, true);
    }
  });
}
