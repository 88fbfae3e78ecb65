/**
 * Transactions that begin together and append to many lists. They share timestamp requests, steps,
 * Raft messages and log writes, as those of a busy service do.
 */
import { decide } from "../../base/decisions/choices.ts";
import { below, between, chance, pick } from "../../base/random.ts";
import { failureOf, type Mode, PATIENCE } from "../library.ts";
import { append, read, record, type Writer } from "./history-recorder.ts";
import { noteUse } from "./state.ts";

const MOST_TRANSACTIONS = 48;
/** With a short TTL, transactions that wait for a leader would send mostly heartbeats. */
const LOCK_TTL_MS = 3000;
/** In millionths. The other transactions commit as the library does by default. */
const DRAWN_MODES = 250_000;
const DEFAULT_MODE: Mode = {
  how: "optimistic async or one-phase",
  options: {
    pessimistic: false,
    asyncCommit: true,
    onePC: true,
    lockTtlMs: LOCK_TTL_MS,
    isolation: "snapshot",
  },
};

/** Each appends to a list of its own. Half of them first read or append to any other list. */
export async function runAppends(writer: Writer, drawn: Mode): Promise<void> {
  const { random, workloadState, txn } = writer;
  const { logs, lists } = workloadState;
  const count = decide(random, "count", between(random, 16, MOST_TRANSACTIONS));
  const first = below(random, logs.active.length);
  const { how, options } = chance(random, DRAWN_MODES) ? drawn : DEFAULT_MODE;
  const mode = { how, options: { ...options, lockTtlMs: LOCK_TTL_MS } };
  const run = (_: unknown, i: number): Promise<void> => {
    const key = logs.active[(first + i) % logs.active.length]!.name;
    const other = pick(random, (chance(random, 50_000) ? lists : logs).active).name;
    const extra = below(random, 4);
    noteUse(logs, key);
    return record(writer, "appends", mode, async (recorder) => {
      if (extra === 0) await append(recorder, other);
      else if (extra === 1) await read(recorder, other, false);
      await append(recorder, key);
    });
  };
  // Otherwise each transaction would wait for the cluster by itself.
  if (await failureOf(txn.get(logs.active[first]!.name, PATIENCE))) return;
  await Promise.all(Array.from({ length: count }, run));
}
