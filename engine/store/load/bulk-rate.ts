/**
 * Gives snapshots and backups the processor and disk time that clients leave. Without clients they
 * have no limit. With clients their rate halves at each tick that finds the store busy, and
 * otherwise rises in steps. It has a minimum, so that they finish under any load.
 */
import { isBulkLimited } from "../../region/bulk-limit.ts";
import { DEFAULT_LOAD } from "../defaults.ts";
import type { FlowEvent } from "./state.ts";
import type { LoadTurn } from "./turn.ts";

/** The limit ends this long after the last request of a client. */
const IDLE_MS = 1000;
/** The minimum, and the increase at one tick, as fractions of the maximum. */
const [LEAST_FRACTION, STEP_FRACTION] = [1 / 6, 1 / 30];
/**
 * The minimum rises by this many bytes for each that clients write. Otherwise the Raft log could be
 * truncated before a snapshot has arrived, and its receiver would need another.
 */
const WRITTEN_FACTOR = 4;

/** Call at each tick, before the flow is summed. */
export function adjustBulkRate(turn: LoadTurn, isProcessorBusy: boolean): void {
  const { load = DEFAULT_LOAD, tickMs } = turn.storeConfig;
  const most = load.bulkBytesPerSecond;
  const { events, health } = turn.load;
  if (most === 0 || !hasRequest(events)) return;
  const least = LEAST_FRACTION * most + (WRITTEN_FACTOR * writtenBytes(events) * 1000) / tickMs;
  const isDiskSlow = (health.read?.ms ?? 0) + (health.write?.ms ?? 0) > 0;
  const before = isBulkLimited(turn) ? turn.bulk.bytesPerSecond : most;
  const wanted = isProcessorBusy || isDiskSlow ? before / 2 : before + STEP_FRACTION * most;
  turn.bulk = {
    bytesPerSecond: Math.max(least, Math.min(wanted, most)),
    untilMs: turn.now.monotonicMs + IDLE_MS,
    bucket: turn.bulk.bucket,
  };
}

/** Whether clients leave so little that the rate has fallen below half of its maximum. */
export const isBusyWithClients = (turn: Pick<LoadTurn, "now" | "bulk" | "storeConfig">): boolean =>
  isBulkLimited(turn) &&
  turn.bulk.bytesPerSecond < (turn.storeConfig.load ?? DEFAULT_LOAD).bulkBytesPerSecond / 2;

function hasRequest(newest: FlowEvent | undefined): boolean {
  for (let event = newest; event !== undefined; event = event.previous)
    if (event.requests > 0) return true;
  return false;
}

function writtenBytes(newest: FlowEvent | undefined): number {
  let bytes = 0;
  for (let event = newest; event !== undefined; event = event.previous)
    if (event.type === "write") bytes += event.bytes;
  return bytes;
}
