/**
 * While all processes sleep, the servers' machines are suspended: their monotonic clocks stop, and
 * their wall clocks go on (docs/design/simulator.md#idle-time).
 */
import { missing, noteProgress } from "../../checkers/convergence.ts";
import { suspend } from "../../clock/clock.ts";
import { faultLimits } from "../../cluster/fault-limits.ts";
import { isGone } from "../../cluster/targets.ts";
import { runUntil } from "../../kernel/loop.ts";
import type { World } from "../../kernel/world.ts";

const MIN_IDLE_US = 20_000_000;
/** Faults go on for this long after the last call, and resume this long before the next. */
const FAULTS_US = 2_000_000;
const POLL_US = 250_000;
const MAX_POLLS = 40;

/** When code of a process may run next. Infinity if none waits for a call or a timer. */
export const nextWakeUs = (world: World): number =>
  Math.min(...world.clients.map((one) => (isGone(world, one) ? Infinity : (one.wakeUs?.() ?? 0))));

export async function skipIdleTime(world: World, deadlineUs: number): Promise<void> {
  const wakeUs = (): number => Math.min(nextWakeUs(world), deadlineUs);
  const untilUs = wakeUs();
  if (untilUs - world.timeUs < MIN_IDLE_US) return;
  const limits = faultLimits(world);
  const { allowedFaults } = limits;
  // A fault may crash a process, and so wake others.
  const run = async (us: number): Promise<boolean> => {
    const endUs = world.timeUs + us;
    while (world.timeUs < endUs && wakeUs() === untilUs && world.checks.violation === undefined)
      await runUntil(world, world.timeUs + POLL_US / 5);
    return world.timeUs >= endUs && wakeUs() === untilUs;
  };
  if (!(await run(FAULTS_US))) return;
  limits.allowedFaults = "none";
  for (let i = 0; i < MAX_POLLS && missing(world) !== undefined; i++) {
    noteProgress(world);
    await run(POLL_US);
  }
  // The members agree on the time, and the resolved ts follows it.
  const catchUpUs = (1000 + world.knobs.resolveMs) * 1000;
  const strikesUs = world.decisions.schedule.strikes.map(({ atUs }) => atUs);
  const faultsUs = Math.min(wakeUs() - FAULTS_US, ...strikesUs.filter((us) => us > world.timeUs));
  const us = faultsUs - catchUpUs - world.timeUs;
  if (us > 0 && world.checks.violation === undefined) {
    for (const { clock } of world.servers) suspend(clock, world.timeUs, us);
    world.timeUs += us;
    await run(catchUpUs);
  }
  limits.allowedFaults = allowedFaults;
}
