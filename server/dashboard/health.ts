/** Decides whether a cluster is healthy, degraded or unavailable, and says why. */
import type {
  Health,
  MemberRow,
  Overview,
  RegionProblem,
  StoreRow,
} from "../../engine/placement/admin/dashboard-types.ts";
import { plural } from "../../runtime/text.ts";
import { shortText } from "./text.ts";

const MAX_NAMED_STORES = 8;
const MAX_REPORTED = 16;
/** The other problems occur in normal operation, and leave the status alone. */
const DEGRADING: readonly (readonly [RegionProblem, string])[] = [
  ["no-quorum", "without a quorum"],
  ["no-leader", "without a known leader"],
  ["down-peer", "with a replica down"],
  ["miss-peer", "with too few replicas"],
];

const STILL_SERVING = new Set(["no heartbeat yet", "low space", "slow", "damaged replicas"]);

export const storeProblems = ({ state, warnings }: StoreRow): readonly string[] =>
  state === "Down" || state === "Disconnected" ? [state.toLowerCase()] : warnings;

/** True if the store cannot count towards a quorum. A new leader gives it time to report. */
export const isUnavailable = (store: StoreRow): boolean =>
  storeProblems(store).some((problem) => !STILL_SERVING.has(problem));

/** A new leader takes such a store for `Up`, but it may have long been dead. */
export const isUnheard = ({ heartbeatAgeMs }: StoreRow): boolean => heartbeatAgeMs === undefined;

export function healthOf(
  members: readonly MemberRow[],
  stores: readonly StoreRow[],
  regions: Overview["regions"],
  holes: number,
  reported: readonly string[] = [],
): Health {
  const problems = regions.count === 0 ? ["no store has bootstrapped the cluster yet"] : [];
  for (const { name, problem } of members) {
    if (problem !== undefined) problems.push(`placement member ${name} ${problem}`);
  }
  const unhealthy = stores.filter((store) => storeProblems(store).length > 0);
  for (const store of unhealthy.slice(0, MAX_NAMED_STORES)) {
    const causes = storeProblems(store).join(", ");
    problems.push(`store ${store.id} at ${shortText(store.address)}: ${causes}`);
  }
  if (unhealthy.length > MAX_NAMED_STORES) {
    problems.push(plural(unhealthy.length - MAX_NAMED_STORES, "more unhealthy store"));
  }
  for (const [problem, phrase] of DEGRADING) {
    const count = regions.problems[problem];
    if (count > 0) problems.push(`${plural(count, "region")} ${phrase}`);
  }
  if (holes > 0) problems.push(`${plural(holes, "key range")} without a known region`);
  problems.push(...reported.slice(0, MAX_REPORTED));
  if (reported.length > MAX_REPORTED)
    problems.push(plural(reported.length - MAX_REPORTED, "more problem"));
  if (regions.count === 0 || regions.problems["no-quorum"] > 0) {
    return { status: "unavailable", problems };
  }
  return { status: problems.length > 0 ? "degraded" : "healthy", problems };
}
