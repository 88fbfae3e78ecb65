/**
 * An operator is a list of steps for one region. Operators are soft state: every step leaves a
 * region that the checkers can repair, so a new leader may forget them.
 */
import { unreachable } from "../../../base/assert.ts";
import type { Key } from "../../../base/bytes.ts";
import type { Region } from "../../../protocol/gen/metapb.ts";
import { isLearner } from "../../catalog/peer.ts";
import { type RegionInfo, sizeOf } from "../../catalog/registry.ts";
import { type Order, peerOn } from "./order.ts";
import { isLive } from "../cluster/health.ts";

/** The stores of a region's voters and learners. */
export interface Arrangement {
  readonly voters: readonly number[];
  readonly learners: readonly number[];
}

export type OperatorStep =
  /** `catch_up` orders nothing: it ends when the peer has its data. */
  | {
      readonly type: "add_learner" | "catch_up" | "remove" | "transfer_leader";
      readonly store: number;
    }
  /** The same change demotes the nearest of the `outgoing` voters, and any on the same node. */
  | { readonly type: "promote"; readonly store: number; readonly outgoing?: readonly number[] }
  /** Promotes and demotes at once, by joint consensus. Learners that are not named are removed. */
  | ({ readonly type: "change_roles" } & Arrangement)
  /** Without keys, in half. */
  | { readonly type: "split"; readonly keys: readonly Key[] }
  /** The source merges into `target`. The target's own step is passive, and orders nothing. */
  | { readonly type: "merge"; readonly target: Region; readonly passive: boolean }
  /** Replaced by moves at the first heartbeat at which region and store limits allow them. */
  | { readonly type: "scatter"; readonly group: string };

/** Says which schedule limit an operator counts against. */
export type OperatorKind =
  "admin" | "replica" | "region" | "leader" | "hot-region" | "merge" | "split";
export type OperatorStatus = "running" | "success" | "timeout" | "cancel" | "replace";

/** An operator replaces a running one of a lower priority. */
export const PRIORITY = { low: 0, medium: 1, high: 2, urgent: 3 } as const;

/** What a checker, a scheduler or an administrator asks for. */
export interface OperatorPlan {
  /** PD's name for the cause, such as `balance-region`. */
  readonly description: string;
  readonly kind: OperatorKind;
  readonly priority: keyof typeof PRIORITY;
  readonly steps: readonly OperatorStep[];
  /** The other region of a merge: the two operators end together. */
  readonly partner?: number;
  /** The caller has judged the steps: they are not checked against the peers' health again. */
  readonly unchecked?: boolean;
}

export interface Operator {
  readonly region: number;
  readonly plan: OperatorPlan;
  readonly status: OperatorStatus;
  /** The index of the step in progress. */
  readonly current: number;
  /** What that step has ordered. It is repeated unchanged until the region reports the result. */
  readonly order: Order | undefined;
  /** The region's epoch when the step began. */
  readonly confVer: number;
  readonly version: number;
  /** Monotonic times: of creation, and of the start of the step or the end of the operator. */
  readonly createdMs: number;
  readonly sinceMs: number;
  /** When the leader last reported a slow snapshot for which the operator waits. */
  readonly snapshotSeenMs?: number | undefined;
  readonly influence: readonly Influence[];
  /** Unless this one is an administrator's: the region's last such operator, which has ended. */
  readonly lastAdmin: Operator | undefined;
}

/** What the remaining steps will change on a store. Sizes are MiB. */
export interface Influence {
  readonly store: number;
  readonly size: number;
  readonly leaders: number;
  readonly leaderSize: number;
  /** Snapshots that the store has yet to receive. */
  readonly snapshots: number;
  readonly snapshotSize: number;
}

export function influenceOf(
  { steps }: OperatorPlan,
  current: number,
  info: RegionInfo,
): readonly Influence[] {
  const size = sizeOf(info);
  const influence: Influence[] = [];
  const add = (store: number, peers: number, leaders: number, snapshots: number): void => {
    const sizes = {
      size: peers * size,
      leaderSize: leaders * size,
      snapshotSize: snapshots * size,
    };
    influence.push({ store, leaders, snapshots, ...sizes });
  };
  for (const [i, step] of steps.entries()) {
    if (step.type === "add_learner") {
      if (i >= current) add(step.store, 1, 0, 1);
      else if (info.pendingPeers.some(({ storeId }) => storeId === step.store))
        add(step.store, 0, 0, 1);
    } else if (step.type === "remove" && i >= current) {
      add(step.store, -1, 0, 0);
    } else if (step.type === "transfer_leader" && i >= current && info.leader !== undefined) {
      add(info.leader.storeId, 0, -1, 0);
      add(step.store, 0, 1, 0);
    }
  }
  return influence;
}

export const arrangementOf = ({ region: { peers } }: RegionInfo): Arrangement => ({
  voters: peers.filter((peer) => !isLearner(peer)).map(({ storeId }) => storeId),
  learners: peers.filter(isLearner).map(({ storeId }) => storeId),
});

/** The region's arrangement with the peer on `from` moved to `to`. */
export function withPeerMoved(info: RegionInfo, from: number, to: number): Arrangement {
  const { voters, learners } = arrangementOf(info);
  const move = (store: number): number => (store === from ? to : store);
  return { voters: voters.map(move), learners: learners.map(move) };
}

/**
 * The steps that give a region the arrangement `goal`, led from `leader`, which is one of its
 * voters. New peers are learners first, and the leader moves before it is demoted. Voters that join
 * and leave do so by joint consensus.
 */
export function stepsTo(
  info: RegionInfo,
  goal: Arrangement,
  leader: number,
): readonly OperatorStep[] {
  const stores = [...goal.voters, ...goal.learners];
  const steps: OperatorStep[] = [];
  for (const store of stores)
    if (peerOn(info, store) === undefined) steps.push({ type: "add_learner", store });
  const newLearners = goal.learners.filter((store) => peerOn(info, store) === undefined);
  for (const store of newLearners) steps.push({ type: "catch_up", store });
  const voters = [...arrangementOf(info).voters];
  const present = info.leader?.storeId ?? 0;
  const leaderStays = goal.voters.includes(present);
  const outgoing = voters.filter((store) => !goal.voters.includes(store));
  // A voter that stays leads during the change, until a new one can take over.
  const hasInterimLeader =
    !voters.includes(leader) &&
    voters.some((store) => goal.voters.includes(store) && isLive(info, peerOn(info, store)!));
  const transfersLast = leaderStays || hasInterimLeader;
  if (!transfersLast) {
    if (!voters.includes(leader)) {
      steps.push({ type: "promote", store: leader, outgoing });
      voters.push(leader);
    }
    steps.push({ type: "transfer_leader", store: leader });
  }
  const leaving = info.region.peers
    .map(({ storeId }) => storeId)
    .filter((store) => !stores.includes(store));
  const changed = stores.filter((store) => voters.includes(store) !== goal.voters.includes(store));
  if (changed.length === 1 && outgoing.length === 0)
    steps.push({ type: "promote", store: changed[0]! });
  else if (changed.length > 0 || outgoing.length > 1)
    steps.push({
      type: "change_roles",
      voters: goal.voters,
      learners: [...goal.learners, ...leaving],
    });
  for (const store of leaving) steps.push({ type: "remove", store });
  if (transfersLast && leader !== present) steps.push({ type: "transfer_leader", store: leader });
  return steps;
}

export function describeStep(step: OperatorStep): string {
  switch (step.type) {
    case "add_learner":
      return `add learner peer on store ${step.store}`;
    case "catch_up":
      return `wait for the peer on store ${step.store} to catch up`;
    case "promote":
      return `promote learner peer on store ${step.store} to voter`;
    case "remove":
      return `remove peer on store ${step.store}`;
    case "transfer_leader":
      return `transfer leader to store ${step.store}`;
    case "change_roles":
      return `change voters to stores [${step.voters.join(" ")}]`;
    case "split":
      return step.keys.length === 0
        ? "split region in half"
        : `split region into ${step.keys.length + 1}`;
    case "merge":
      return step.passive ? "wait for the merge" : `merge into region ${step.target.id}`;
    case "scatter":
      return "scatter region";
    default:
      return unreachable(step);
  }
}
