/** Runs the rule checker on one region, in a cluster whose stores have a given state. */
import { Member } from "./member.ts";
import { fail, unreachable } from "../../../engine/base/assert.ts";
import { LATEST_LEVEL } from "../../../engine/base/features.ts";
import * as idMap from "../../../engine/base/id-map.ts";
import { NODE_LABEL } from "../../../engine/base/node-labels.ts";
import type { RegionInfo } from "../../../engine/placement/catalog/registry.ts";
import type { Settings } from "../../../engine/placement/policy/settings.ts";
import { checkRegion } from "../../../engine/placement/schedule/checkers/check-region.ts";
import type { StoreHealth } from "../../../engine/placement/schedule/cluster/health.ts";
import { runningOperator } from "../../../engine/placement/schedule/operators/controller.ts";
import type { OperatorPlan } from "../../../engine/placement/schedule/operators/operator.ts";
import { type Order, peerOn } from "../../../engine/placement/schedule/operators/order.ts";
import { updateActivity } from "../../../engine/placement/schedule/operators/state.ts";
import {
  initialScheduling,
  type ScheduleContext,
} from "../../../engine/placement/schedule/state.ts";
import { type Peer, StoreState } from "../../../engine/protocol/gen/metapb.ts";
import { StoreStats } from "../../../engine/protocol/gen/pdpb.ts";
import { learner, storeOf, voter } from "./region-kit.ts";
import { isVoter } from "../../../engine/placement/catalog/peer.ts";
import { dispatch } from "../../../engine/placement/schedule/dispatch.ts";

/** Stores are numbered from 1. By default a store is up, empty and without labels. */
export interface StoreShape {
  readonly health?: StoreHealth;
  /** MiB. */
  readonly size?: number;
  readonly isFull?: boolean;
  /** The zone and the host. */
  readonly location?: readonly string[];
  readonly node?: string;
}

export type CheckerStep =
  | { readonly type: "add_learner"; readonly store: number }
  | { readonly type: "promote"; readonly peer: Peer }
  | { readonly type: "joint"; readonly voters: readonly number[] }
  | { readonly type: "remove"; readonly peer: Peer }
  | { readonly type: "transfer_leader"; readonly peer: Peer };

const EMPTY = new Member({}).context;

export function contextOf(
  shapes: readonly StoreShape[],
  maxReplicas: number,
  schedule: Partial<Settings> = {},
): ScheduleContext {
  const { config, catalog, leadership, now, problems } = EMPTY;
  let lastContact: ScheduleContext["leadership"]["lastContact"] = idMap.empty();
  const stores = shapes.map(
    ({ health, isFull, location: [zone = "", host = ""] = [], node = "" }, i) => {
      const silentMs =
        health === "down"
          ? config.storeDownMs
          : health === "disconnected"
            ? config.storeDisconnectedMs
            : 0;
      const stats = StoreStats.make({
        capacity: 2 ** 40,
        available: isFull === true ? 0 : 2 ** 40,
      });
      lastContact = idMap.set(lastContact, i + 1, { atMs: now.monotonicMs - silentMs, stats });
      return storeOf(i + 1, {
        address: `${host}:${i + 1}`,
        labels: [
          { key: "zone", value: zone },
          { key: NODE_LABEL, value: node },
        ],
        state: health === "offline" ? StoreState.Offline : StoreState.Up,
      });
    },
  );
  const context: ScheduleContext = {
    now,
    problems,
    effects: [],
    config: { ...config, maxReplicas, locationLabels: ["zone"], schedule },
    catalog: { ...catalog, level: LATEST_LEVEL, stores },
    leadership: { ...leadership, lastContact },
    scheduling: initialScheduling(),
  };
  for (const [i, { size = 0 }] of shapes.entries()) updateActivity(context, i + 1, { size });
  return context;
}

/** The operator that a heartbeat starts. */
export function planOf(context: ScheduleContext, info: RegionInfo): OperatorPlan | undefined {
  checkRegion(context, info);
  return runningOperator(context, info.region.id)?.plan;
}

/** The first order of that operator. */
export function nextStep(
  info: RegionInfo,
  shapes: readonly StoreShape[],
  maxReplicas: number,
  schedule: Partial<Settings> = {},
): CheckerStep | undefined {
  return stepOf(
    info,
    dispatch(contextOf(shapes, maxReplicas, schedule), info, () => 99),
  );
}

export function stepOf(
  info: RegionInfo,
  order: Order | "later" | undefined,
): CheckerStep | undefined {
  if (order === undefined) return undefined;
  if (order === "later" || order.type === "split" || order.type === "merge")
    return fail("a move changes only peers");
  if (order.type === "rearrange") {
    const peers = info.region.peers.map(
      (old) => order.changes.find(({ peer }) => peer!.id === old.id)?.peer ?? old,
    );
    return { type: "joint", voters: peers.filter(isVoter).map(({ storeId }) => storeId) };
  }
  const {
    type,
    peer: { storeId: store },
  } = order;
  return type === "add_learner" ? { type, store } : { type, peer: peerOn(info, store)! };
}

/** The region after the step. A new peer gets `id`. */
export function carriedOut(info: RegionInfo, step: CheckerStep, id: number): RegionInfo {
  const { peers } = info.region;
  const changed = (next: readonly Peer[]): RegionInfo => ({
    ...info,
    region: { ...info.region, peers: next },
  });
  switch (step.type) {
    case "add_learner":
      return changed([...peers, learner(id, step.store)]);
    case "promote":
      return changed(peers.map((p) => (p.id === step.peer.id ? voter(p.id, p.storeId) : p)));
    case "joint": {
      const next = changed(
        peers.map((p) => (step.voters.includes(p.storeId) ? voter : learner)(p.id, p.storeId)),
      );
      return step.voters.includes(info.leader!.storeId)
        ? next
        : { ...next, leader: peerOn(next, step.voters[0]!) };
    }
    case "remove":
      return changed(peers.filter((p) => p.id !== step.peer.id));
    case "transfer_leader":
      return { ...info, leader: step.peer };
    default:
      return unreachable(step);
  }
}
