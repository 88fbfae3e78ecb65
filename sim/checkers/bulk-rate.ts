/** While a store's bulk work is limited, its snapshots keep to the rate, across ticks too. */
import { readClock } from "../clock/clock.ts";
import { STORE_STEPPED, type StoreTransition } from "../kernel/events.ts";
import { on, perRun } from "../kernel/run-state.ts";
import type { StoreMachine, World } from "../kernel/world.ts";
import { replicaIn, verify } from "./published-step.ts";
import { checkName } from "./verdict.ts";

const CHECK = checkName("bulk rate");
const BURST_MS = 100;
/** Sums of fractions depend on their order. */
const ROUNDING_BYTES = 1;

/** The most bytes that a store had left after its last piece, and its rates since then. */
interface Allowance {
  readonly bytes: number;
  readonly atMs: number;
  readonly least: number;
  readonly most: number;
}

const UNUSED: Allowance = { bytes: Infinity, atMs: 0, least: Infinity, most: 0 };
const allowancesOf = perRun(() => new Map<StoreMachine, Allowance>());

export function watchBulkRate(world: World): void {
  on(world, STORE_STEPPED, checkBulkRate);
}

export function checkBulkRate(world: World, step: StoreTransition): void {
  const { machine, before, after, inputs, effects } = step;
  const allowances = allowancesOf(world);
  const nowMs = readClock(machine.clock, world.timeUs).monotonicMs;
  if (nowMs >= before.bulk.untilMs) return void allowances.delete(machine);
  const ticks = inputs.filter(({ type }) => type === "tick").length;
  // The rate between two ticks of one step is unknown.
  if (ticks > 1) return void allowances.delete(machine);
  const rates = [before.bulk.bytesPerSecond, after.bulk.bytesPerSecond];
  let { bytes, atMs, least, most } = allowances.get(machine) ?? UNUSED;
  [least, most] = [Math.min(least, ...rates), Math.max(most, ...rates)];
  for (const effect of effects) {
    if (effect.type !== "send" || effect.message.type !== "snapshot_chunk") continue;
    if (effect.range === undefined) continue;
    // A store owes at most a second of its rate.
    const earned = Math.max(bytes, -least) + ((nowMs - atMs) * most) / 1000;
    bytes = Math.min(earned, (BURST_MS * most) / 1000);
    const { region, to } = effect.message;
    const sending = replicaIn(before, region)?.outgoing.find((one) => one.to === to)?.sending;
    const silentMs = nowMs - (sending?.sentAt ?? nowMs);
    // A piece that a timeout repeats does not wait, but later ones pay for it.
    if (ticks === 0 || silentMs <= before.config.region.chunkRetryMs) {
      const problem = `sends snapshots ${Math.round(-bytes)} bytes ahead of ${most} a second`;
      verify({ world, machine }, CHECK, bytes < -ROUNDING_BYTES ? problem : undefined);
    }
    [bytes, atMs] = [bytes - effect.range.length, nowMs];
    [least, most] = [Math.min(...rates), Math.max(...rates)];
  }
  allowances.set(machine, { bytes, atMs, least, most });
}
