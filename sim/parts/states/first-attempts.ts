/**
 * Checks first attempts. Without faults, each request and each job succeeds at once, unless a
 * rival explains its failure. Retries hide a breach from all other checks. So PD gives each order
 * only once here, beside one client in each range (`clients.ts` judges their requests).
 */
import type { Peer, Region } from "../../../engine/protocol/gen/metapb.ts";
import { ConfChangeType } from "../../../engine/protocol/gen/eraftpb.ts";
import { containsKey, epochOf } from "../../../engine/region/descriptor.ts";
import type { StoreMessage } from "../../../engine/store/types.ts";
import { pickNamed } from "../../base/decisions/choices.ts";
import { below, pick, pickWeighted } from "../../base/random.ts";
import { show } from "../../checkers/protocol/match.ts";
import { passed, violated } from "../../checkers/verdict.ts";
import { STORE_STEPPED } from "../../kernel/events.ts";
import { on } from "../../kernel/run-state.ts";
import type { Operator } from "../raft/placement.ts";
import { FIRST_ATTEMPTS } from "./clients.ts";
import type { Cluster, Pending } from "./cluster.ts";
import { drawOperator, operate, OPERATORS, RANGES } from "./placement.ts";
import { recover, RECOVERY_US } from "./recovery.ts";
import { CLIENT_WEIGHTS, type ClientKind, minVotersOf, type Run, startClient } from "./run.ts";

type Order = NonNullable<ReturnType<Operator>>;

/** A job gets less than the five election timeouts after which a removed peer would ask PD. */
const JOB_US = 2_800_000;
/** Clients that close or change a whole region, or make the store throttle its writes. */
const RIVALS: readonly ClientKind[] = ["flashback", "split", "large write"];

/** The cluster must have recovered. Returns a description of the order. */
export function runWithoutFaults(run: Run): string {
  const { cluster, random, range } = run;
  const { region, peer } = range.replicaOn(range.leaderIn(cluster)!)!;
  const name = pickNamed(
    random,
    "operator",
    OPERATORS.map((one) => [1, one]),
  );
  const order = drawOperator(
    cluster,
    random,
    name,
    range,
    minVotersOf(run),
  )?.(cluster.pd, region, peer);
  // A peer ignores the news of its removal until it has flushed its last split or merge.
  const isUnflushed = cluster.nodes.some((node) => (range.replicaOn(node)?.splitAt ?? 0) > 0);
  const withinUs = order !== undefined && removesPeer(order) && isUnflushed ? RECOVERY_US : JOB_US;
  const stopWatching = watchRepetitions(cluster, order !== undefined && electsLeader(order, peer));
  if (order !== undefined) {
    operate(cluster, range, (pd) => {
      pd.operators = [];
      return order;
    });
    let steps = below(random, 12);
    const isOrder = ({ kind, isRoutine }: Pending): boolean =>
      kind === "PD RegionHeartbeat" && isRoutine !== true;
    cluster.runUntil(
      () => cluster.pd.operators.length === 0 && !cluster.pending.some(isOrder) && steps-- <= 0,
      JOB_US,
    );
  }
  const rivals = order === undefined ? [] : disturbedBy(order, region, peer);
  // Two clients of one kind could be rivals for a limit of the store.
  let kinds = CLIENT_WEIGHTS.filter(([, kind]) => !RIVALS.includes(kind));
  for (const own of RANGES) {
    const hasRivalJob = rivals.some((one) => containsKey(one, own.stored));
    const kind = pickWeighted(random, kinds);
    kinds = kinds.filter(([, other]) => other !== kind);
    startClient({ ...run, range: own, node: pick(random, cluster.nodes) }, kind, {
      isAlone: true,
      hasRivalJob,
    });
  }
  if (order !== undefined) {
    const isDone = cluster.runUntil(() => isCarriedOut(run, order, region), withinUs);
    report(cluster, isDone ? undefined : `region ${region.id} does not carry out ${show(order)}`);
  }
  recover(cluster, 0);
  stopWatching();
  return order === undefined
    ? "with clients only"
    : `with ${Object.keys(order).join()} in region ${region.id}`;
}

function report({ world }: Cluster, problem: string | undefined): void {
  if (problem === undefined) passed(world, FIRST_ATTEMPTS);
  else violated(world, FIRST_ATTEMPTS, `without a fault or a rival, ${problem}`, {});
}

const changesOf = ({
  changePeer,
  changePeerV2,
}: Order): readonly NonNullable<Order["changePeer"]>[] =>
  changePeerV2?.changes ?? (changePeer === undefined ? [] : [changePeer]);

const removesPeer = (order: Order): boolean =>
  changesOf(order).some(({ changeType }) => changeType === ConfChangeType.RemoveNode);

const electsLeader = (order: Order, leader: Peer): boolean =>
  (order.transferLeader ?? order.splitRegion) !== undefined ||
  changesOf(order).some(({ peer }) => peer?.id === leader.id);

/**
 * Returns the regions whose requests may fail. Adding a peer or changing a follower's role fails
 * none.
 */
function disturbedBy(order: Order, region: Region, leader: Peer): readonly Region[] {
  if (order.merge?.target !== undefined) return [region, order.merge.target];
  return removesPeer(order) || electsLeader(order, leader) ? [region] : [];
}

function isCarriedOut({ cluster, range }: Run, order: Order, before: Region): boolean {
  const leader = range.leaderIn(cluster);
  if (leader === undefined) return false;
  const { region, peer } = range.replicaOn(leader)!;
  if (order.transferLeader !== undefined) return peer.id === order.transferLeader.peer?.id;
  if (order.merge !== undefined) return region.id === order.merge.target?.id;
  if (cluster.nodes.filter((node) => range.replicaOn(node)).length !== region.peers.length)
    return false;
  if (order.splitRegion === undefined) return epochOf(region).confVer > epochOf(before).confVer;
  return order.splitRegion.keys.every((key) =>
    cluster.pd.regions.some(({ startKey }) => startKey === key),
  );
}

/** No piece of a snapshot is sent twice, and only the order causes an election. */
function watchRepetitions(cluster: Cluster, mayElect: boolean): () => void {
  const sent = new Set<string>();
  const once = (what: string): void => {
    report(cluster, sent.has(what) ? `${what} twice` : undefined);
    sent.add(what);
  };
  const check = (message: StoreMessage): void => {
    if (message.type === "snapshot_chunk")
      once(`peer ${message.to} gets piece ${message.sequence} of a snapshot`);
    if (message.type !== "raft" || message.message.type !== "vote_request" || message.message.pre)
      return;
    if (mayElect) once(`peer ${message.to} is asked for its vote`);
    else report(cluster, `peer ${message.from} of region ${message.region} starts an election`);
  };
  return on(cluster.world, STORE_STEPPED, (_, { effects }) => {
    for (const effect of effects) if (effect.type === "send") check(effect.message);
  });
}
