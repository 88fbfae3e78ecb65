/** The faults that a run has had, and what the manual promises in spite of them. */
import type { StoredFaultEvent } from "../base/decisions/schedule.ts";
import { type PerRun, perRun } from "../kernel/run-state.ts";
import type { World } from "../kernel/world.ts";

interface LoggedFault {
  readonly event: StoredFaultEvent;
  readonly fromUs: number;
  readonly toUs: number;
}

export const faultLog: PerRun<LoggedFault[]> = perRun(() => []);

/** By type, the bound of a call in `docs/operate/operations.md#failover`. */
const FAILOVER_MS: Readonly<Record<string, number>> = {
  crash: 10_000,
  pause: 10_000,
  cut: 10_000,
  full_disk: 10_000,
  failing_disk: 10_000,
  hung_disk: 15_000,
  slow_disk: 15_000,
  sticking_disk: 15_000,
};

/** When the cluster has recovered from all faults so far. Infinite if one of them has no bound. */
export const recoveredUs = (world: World): number =>
  faultLog(world).reduce(
    (us, { event, toUs }) => Math.max(us, toUs + 1000 * (FAILOVER_MS[event.type] ?? Infinity)),
    -Infinity,
  );

/** The nodes of which each could be called the only one that the fault strikes. */
function targetsOf(event: StoredFaultEvent): readonly unknown[] {
  const { machine, links = [] } = event as { machine?: string; links?: readonly string[][] };
  const shared = links[0]?.filter((node) => links.every((link) => link.includes(node)));
  return shared ?? [machine];
}

/** The bound of a call, if all faults so far are of these kinds and have struck one server. */
export function failoverMs(world: World): number | undefined {
  const events = faultLog(world).map(({ event }) => event);
  const bounds = events.map(({ type }) => FAILOVER_MS[type] ?? Infinity);
  const spare = world.servers.filter(({ kind }) => kind === "store" || world.members.length >= 3);
  const isOne = spare.some(({ name }) => events.every((event) => targetsOf(event).includes(name)));
  return isOne && !bounds.includes(Infinity) ? Math.max(10_000, ...bounds) : undefined;
}

/** Timestamps follow the median of the members' clocks, so a minority of them may be wrong. */
export function hasTrueClocks(world: World): boolean {
  const clocks = faultLog(world).filter(({ event }) => event.type.startsWith("clock_"));
  const wrong = world.members.filter(({ name }) =>
    clocks.some(({ event }) => targetsOf(event).includes(name)),
  );
  return wrong.length * 2 < world.members.length;
}

/**
 * Whether timestamps must keep up with true time: no member's clock was touched, or the run's only
 * fault has set one back by more than the second for which timestamps stand still. That fault must
 * follow the first stored window, at `firstUs`: before it, PD has no time to go on from.
 */
export function keepsTime(world: World, firstUs: number): boolean {
  const events = faultLog(world).map(({ event }) => event);
  if (events.length === 1 && (Reflect.get(events[0]!, "us") as number) < -2_000_000)
    if (faultLog(world)[0]!.fromUs > firstUs) return true;
  return !events.some(
    (event) =>
      event.type.startsWith("clock_") &&
      world.members.some(({ name }) => targetsOf(event).includes(name)),
  );
}

export const pausedMs = (world: World, client: string, sinceUs: number): number =>
  faultLog(world)
    .filter(({ event, toUs }) => Reflect.get(event, "client") === client && toUs >= sinceUs)
    .reduce((sum, { fromUs, toUs }) => sum + (toUs - fromUs) / 1000, 0);
