/**
 * States in which only the leader knows that a split or a step of a merge is committed. Each leaves
 * that leader in `run.node`, for a loss.
 */
import { SplitRegion } from "../../../engine/protocol/gen/pdpb.ts";
import { below, pick } from "../../base/random.ts";
import { regionAt } from "../raft/placement.ts";
import { type Node, replicasOf } from "../raft/stores.ts";
import { drop, threeVoters } from "./bare-quorums.ts";
import { awaitOperators, ELECTION_US, type Generator, merge, truncateLog } from "./generators.ts";
import { operate, type Range, RANGES } from "./placement.ts";
import { endFaults } from "./recovery.ts";
import type { Run } from "./run.ts";

const [FIRST, MIDDLE, LAST] = RANGES as readonly [Range, Range, Range];

/** Merges all regions, and returns the leader and the two followers of the result. */
function oneRegion(run: Run): ReturnType<typeof threeVoters> {
  const { cluster } = run;
  endFaults(cluster);
  const isDone = (isIdle: boolean): boolean =>
    isIdle && cluster.pd.operators.length === 0 && RANGES.every((range) => range.leaderIn(cluster));
  for (let i = 0; i < RANGES.length; i++) {
    if (!cluster.runUntil(isDone, 3 * ELECTION_US)) return undefined;
    if (cluster.pd.regions.length === 1) return threeVoters(run);
    merge(run);
  }
  return undefined;
}

function splitBefore(run: Run, range: Range): boolean {
  const splitRegion = SplitRegion.make({ keys: [range.stored] });
  operate(run.cluster, range, (_, { startKey }) =>
    startKey < range.stored ? { splitRegion } : undefined,
  );
  return awaitOperators(run);
}

const isSplitBefore = (range: Range, node: Node): boolean =>
  range.replicaOn(node)?.region.startKey === range.stored;

const reach = ({ cluster }: Run, isReached: () => boolean): boolean =>
  cluster.runUntil((isIdle) => isIdle && isReached(), ELECTION_US);

/**
 * One follower still lacks the first snapshot of a region, but has that of its new half. The other
 * has only logged the split.
 */
const unheardSplit: Generator = (run) => {
  const { cluster, random } = run;
  const voters = oneRegion(run);
  if (voters === undefined) return false;
  const [leader, empty, logging] = voters;
  let isAway = true;
  drop(run, empty, () => isAway);
  if (!splitBefore(run, LAST) || !truncateLog({ ...run, range: LAST, node: empty })) return false;
  if (!reach(run, () => regionAt(cluster.pd, MIDDLE.stored)?.endKey === LAST.stored)) return false;
  const parent = MIDDLE.replicaOn(leader)?.region.id;
  // Without any message, the store does not even have an uninitialized replica.
  const missed = pick(random, [/^snapshot/, /./]);
  drop(run, empty, ({ region, kind }) => region === parent && missed.test(kind));
  isAway = false;
  if (!reach(run, () => isSplitBefore(LAST, empty))) return false;
  drop(run, logging, () => isSplitBefore(MIDDLE, leader));
  if (below(random, 2) === 0) cluster.outdatedRegions = cluster.pd.regions;
  run.node = leader;
  return (
    splitBefore(run, MIDDLE) &&
    reach(run, () => FIRST.replicaOn(empty)?.region.endKey === MIDDLE.stored) &&
    !isSplitBefore(MIDDLE, logging)
  );
};

/**
 * One follower hears nothing after a step of a merge. The other stops at the same step or the next,
 * or helps the target to truncate its log and to split again.
 */
const unheardMerge: Generator = (run) => {
  const { cluster, random } = run;
  const voters = oneRegion(run);
  if (voters === undefined || !splitBefore(run, LAST)) return false;
  if (!reach(run, () => cluster.pd.regions.length === 2)) return false;
  const [leader, first, second] = voters;
  const phases = [undefined, "prepared", "reserved", "sealed"];
  let steps = 0;
  const hasApplied = (count: number): boolean => {
    const applied = replicasOf(leader).map((one) => phases.indexOf(one.merge?.phase));
    steps = Math.max(steps, isSplitBefore(LAST, leader) ? 0 : phases.length, ...applied);
    return steps >= count;
  };
  const last = 1 + below(random, phases.length);
  const isCommit = last === phases.length;
  const goesOn = isCommit && below(random, 2) === 0;
  const earlier = isCommit ? last - below(random, 2) : last;
  drop(run, first, () => hasApplied(earlier));
  if (!goesOn) drop(run, second, () => hasApplied(last));
  run.node = leader;
  if (!merge(run) || !reach(run, () => hasApplied(last))) return false;
  if (!goesOn) return true;
  drop(run, second, () => isSplitBefore(MIDDLE, leader));
  return awaitOperators(run) && truncateLog({ ...run, node: first }) && splitBefore(run, MIDDLE);
};

export const UNHEARD_COMMITS: Readonly<Record<string, Generator>> = {
  split: unheardSplit,
  merge: unheardMerge,
};
