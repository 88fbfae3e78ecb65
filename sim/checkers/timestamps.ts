/**
 * Timestamps are strictly increasing in real time: a grant is greater than every grant that was
 * answered before it was asked for, and no timestamp is granted twice. (Linearizability of a
 * counter, in a form that is cheap enough to check at every answer.)
 */
import { EPOCH_MS } from "../clock/clock.ts";
import { hasTrueClocks, keepsTime } from "../cluster/fault-log.ts";
import type { World } from "../kernel/world.ts";
import { passed, violated } from "./verdict.ts";
import type { Subject } from "../kernel/violation.ts";
import { PLACEMENT_CHANGED } from "../kernel/events.ts";
import { on, perRun } from "../kernel/run-state.ts";

const MAX_LAG_MS = 1000;
/** A second, and the errors with which the clocks of a run begin. */
const MAX_LEAD_MS = 1120;

/** `count` timestamps of one physical component, the last of them (physical, logical). */
export interface Grant {
  /** Who got them. */
  readonly client: string;
  readonly physical: number;
  readonly logical: number;
  readonly count: number;
}

const timestampChecker = perRun(() => ({
  /** All grants, in ascending order. */
  grants: [] as Grant[],
  /** When PD stored its first window. */
  firstUs: Infinity,
}));

/** Call before the run begins, if it uses `checkTime`. */
export function watchFirstWindow(world: World): void {
  const checker = timestampChecker(world);
  on(world, PLACEMENT_CHANGED, (_, __, { catalog }) => {
    if (catalog.windowEnd > 0) checker.firstUs = Math.min(checker.firstUs, world.timeUs);
  });
}

/** What a request made now must exceed. */
export const timestampsRequested = (world: World): Grant | undefined =>
  timestampChecker(world).grants.at(-1);

/** Checks an answer to a request that was made when `floor` was the greatest known. */
export function timestampsGranted(world: World, floor: Grant | undefined, grant: Grant): void {
  const { grants } = timestampChecker(world);
  const fail = (problem: string, ...others: readonly Grant[]): void =>
    violated(
      world,
      "timestamps",
      `${grant.client} got ${text(grant)}${problem}`,
      about(grant, ...others),
    );
  passed(world, "timestamps");
  if (grant.count < 1 || grant.logical - grant.count + 1 < 0)
    return fail(": the logical component is out of range");
  if (floor !== undefined && !before(floor, grant))
    return fail(`, but ${text(floor)} had been answered before it asked`, floor);
  const at = grants.findLastIndex((other) => !isLess(grant, other)) + 1;
  const other = [grants[at - 1], grants[at]].find(
    (one) => one && !before(one, grant) && !before(grant, one),
  );
  if (other !== undefined) return fail(`, which overlaps ${text(other)}`, other);
  grants.splice(at, 0, grant);
}

/**
 * Values expire by timestamps, so a grant must not lag behind the true time of its request. In a
 * run that `isBounded` nobody moves the oracle, so a grant must not be ahead of true time either.
 */
export function checkTime(world: World, askedUs: number, grant: Grant, isBounded: boolean): void {
  const lagMs = Math.floor(EPOCH_MS + askedUs / 1000 - grant.physical);
  const leadMs = Math.floor(grant.physical - EPOCH_MS - world.timeUs / 1000);
  if (lagMs <= MAX_LAG_MS && leadMs <= MAX_LEAD_MS) return;
  const isExact = isBounded && hasTrueClocks(world);
  if (!isExact && (leadMs > 0 || !keepsTime(world, timestampChecker(world).firstUs))) return;
  const error = leadMs > 0 ? `${leadMs} ms ahead of` : `${lagMs} ms behind`;
  const problem = `${grant.client} got ${text(grant)}, which is ${error} true time`;
  violated(world, "timestamps", problem, about(grant));
}

const about = (...grants: readonly Grant[]): Subject => ({
  nodes: grants.map(({ client }) => client),
  group: 0,
});

/** Whether all of `a` is less than all of `b`. */
const before = (a: Grant, b: Grant): boolean =>
  a.physical < b.physical || (a.physical === b.physical && a.logical < b.logical - b.count + 1);

const isLess = (a: Grant, b: Grant): boolean =>
  a.physical < b.physical || (a.physical === b.physical && a.logical < b.logical);

const text = (grant: Grant): string =>
  `timestamps (${grant.physical}, ${grant.logical - grant.count + 1} to ${grant.logical})`;
