/** Measures the capacity of slowed servers, and then offers multiples of it. */
import { setTimeout as sleep } from "node:timers/promises";
import { slowServers } from "./cores.ts";
import { type Generate, successfulCalls } from "./generator.ts";
import type { Call, Load, Report } from "./protocol.ts";
import { type System, untilIdle } from "./systems.ts";

export interface SpikeOptions {
  readonly factors: readonly number[];
  readonly seconds: number;
  readonly warmUp: number;
  readonly recovery: number;
  readonly recoveryAfter: number;
  readonly deadline: number;
  readonly busyLoops: number;
}

/** One window. Rates are per second, and a share of no calls is NaN. */
export interface Figures {
  readonly offered: number;
  readonly successes: number;
  readonly undeterminedShare: number;
  readonly recoveredShare: number;
  readonly clientCores: number;
}

export interface Spikes {
  readonly capacity: number;
  readonly windows: readonly (Figures & { readonly factor: number })[];
}

/** Rates leave out this much of a window's start. */
export const SETTLING_SECONDS = 2;
const CALLERS = 128;
const RECOVERY_FACTOR = 0.5;

export async function measureSpikes(
  system: System,
  generate: Generate,
  load: Load,
  options: SpikeOptions,
): Promise<Spikes> {
  const { factors, seconds, warmUp, recovery, recoveryAfter, deadline, busyLoops } = options;
  await successfulCalls(generate, load, { callers: CALLERS, seconds: warmUp });
  await untilIdle(system);
  const saturating = successfulCalls(generate, load, { callers: CALLERS, seconds });
  await slowServers(busyLoops, saturating);
  const calls = await saturating;
  const capacity = (1000 * calls.length) / endOf(calls.at(-1)!);
  const windows = [];
  for (const factor of factors) {
    const periods = [{ rate: factor * capacity, seconds }];
    if (factor > 1 && recovery > 0)
      periods.push({ rate: RECOVERY_FACTOR * capacity, seconds: recoveryAfter + recovery });
    const slowSeconds = periods.reduce((sum, one) => sum + one.seconds, deadline / 1000);
    await untilIdle(system);
    const [report] = await Promise.all([
      generate({ load, deadlineMs: deadline, periods }),
      // Calls that outlast their deadline finish at full speed.
      slowServers(busyLoops, sleep(1000 * slowSeconds)),
    ]);
    windows.push({ factor, ...figuresOf(report, options) });
  }
  return { capacity, windows };
}

/** The window is the first `seconds` of the report. */
export function figuresOf(
  { calls, cpuSeconds }: Report,
  {
    seconds,
    recoveryAfter,
    deadline,
  }: Pick<SpikeOptions, "seconds" | "recoveryAfter" | "deadline">,
): Figures {
  const isSuccess = ({ outcome, tookMs }: Call): boolean => outcome === "ok" && tookMs <= deadline;
  const during = calls.filter(({ startMs }) => startMs < 1000 * seconds);
  const after = calls.filter(({ startMs }) => startMs >= 1000 * (seconds + recoveryAfter));
  const undetermined = during.filter(({ outcome }) => outcome === "undetermined");
  return {
    offered: rateOf(calls.map(startOf), seconds),
    successes: rateOf(calls.filter(isSuccess).map(endOf), seconds),
    undeterminedShare: undetermined.length / during.length,
    recoveredShare: after.filter(isSuccess).length / after.length,
    clientCores: cpuSeconds[0]! / seconds,
  };
}

const startOf = ({ startMs }: Call): number => startMs;
const endOf = ({ startMs, tookMs }: Call): number => startMs + tookMs;

function rateOf(timesMs: readonly number[], seconds: number): number {
  const counted = timesMs.filter((ms) => ms >= 1000 * SETTLING_SECONDS && ms < 1000 * seconds);
  return counted.length / (seconds - SETTLING_SECONDS);
}
