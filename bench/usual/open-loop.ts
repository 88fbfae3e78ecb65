/**
 * A load whose operations start at random times, whether or not earlier ones have ended. Latency
 * counts from the planned start, so a stall shows in every operation that it delays.
 */
import { setTimeout as sleep } from "node:timers/promises";

/** Each chooses its own key. An update reads its key and writes it in a transaction. */
export type Operations = Readonly<Record<"get" | "update", () => Promise<unknown>>>;

export interface Window {
  readonly seconds: number;
  /** Latencies in milliseconds. */
  readonly get: readonly number[];
  readonly update: readonly number[];
  readonly errors: readonly unknown[];
}

/** How soon a load with few operations notices its end. */
const MAX_SLEEP_MS = 100;

/** Starts `rate` operations a second, half of each kind, until `work` has ended. */
export async function openLoop(
  operations: Operations,
  rate: number,
  work: Promise<unknown>,
): Promise<Window> {
  const result = { get: [] as number[], update: [] as number[], errors: [] as unknown[] };
  const calls: Promise<unknown>[] = [];
  const gapMs = (): number => (-1000 * Math.log(Math.random())) / rate;
  const startMs = performance.now();
  const ended = new AbortController();
  void Promise.allSettled([work]).then(() => ended.abort());
  for (let dueMs = startMs + gapMs(); !ended.signal.aborted;) {
    for (; dueMs < performance.now() + 1; dueMs += gapMs()) {
      const kind = Math.random() < 0.5 ? "get" : "update";
      const begunMs = Math.min(dueMs, performance.now());
      const call = operations[kind]().catch((error: unknown) => result.errors.push(error));
      calls.push(call.then(() => result[kind].push(performance.now() - begunMs)));
    }
    await sleep(Math.min(MAX_SLEEP_MS, Math.max(1, dueMs - performance.now())));
  }
  await Promise.all([work, ...calls]);
  return { ...result, seconds: (performance.now() - startMs) / 1000 };
}

/** NaN without values. */
export const quantile = (values: readonly number[], share: number): number =>
  values.toSorted((a, b) => a - b)[Math.ceil(share * values.length) - 1] ?? Number.NaN;
