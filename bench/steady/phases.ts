/** Measures a load with a fixed rate during one phase of a cluster's operation. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Site } from "../size/moves.ts";
import { pidsOf } from "../size/usage.ts";
import { openLoop, type Operations, quantile } from "../usual/open-loop.ts";

export type Sample = Readonly<
  Record<"seconds" | "p50" | "p99" | "slowest" | "failed" | "cores", number>
>;

export const COLUMNS: readonly string[] = [
  "seconds",
  "p50 ms",
  "p99 ms",
  "slowest ms",
  "failed",
  "cores",
];
/** The stores share the disk of one machine. */
export const PD_CONFIG = "[schedule]\nhigh-space-ratio = 0.98\nlow-space-ratio = 0.99\n";
/** How often the CPU time of a store is read while it stops. */
const READING_MS = 500;

export async function measurePhase(
  { meter }: Site,
  operations: Operations,
  rate: number,
  phase: () => Promise<unknown>,
): Promise<Sample> {
  const before = meter.read().cpuSeconds;
  const { get, update, errors, seconds } = await openLoop(operations, rate, phase());
  const cores = (meter.read().cpuSeconds - before) / seconds;
  const at = (share: number): number => quantile(get.concat(update), share);
  if (errors.length > 0) console.error(`${errors.length} calls failed: ${String(errors[0])}`);
  return { seconds, p50: at(0.5), p99: at(0.99), slowest: at(1), failed: errors.length, cores };
}

/** A phase without calls has no latencies. */
export const cellOf = (value: number, digits: number): string =>
  Number.isNaN(value) ? "" : value.toFixed(digits);

export const cellsOf = ({ seconds, p50, p99, slowest, failed, cores }: Sample): string[] => [
  ...[seconds, p50, p99, slowest, failed].map((value) => cellOf(value, 0)),
  cellOf(cores, 2),
];

/** Stops a store cleanly, starts it again, and ends `ms` after that. */
export async function restartStore(
  { cluster, meter }: Site,
  cli: string,
  ms: number,
): Promise<void> {
  const store = cluster.stores[0]!;
  const pids = pidsOf(store);
  const timer = setInterval(() => meter.readEnding(pids), READING_MS);
  await store.stop().finally(() => clearInterval(timer));
  await Promise.all([store.start(cli), sleep(ms)]);
}
