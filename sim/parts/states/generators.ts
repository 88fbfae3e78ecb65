/**
 * Generators of rare states. Each starts some work, runs the stores until one of them is in the
 * state, and holds back the inputs that would end it. The next generator then adds its own state.
 * Only the engine's steps change a store, so every state is reachable.
 */
import { PeerRole } from "../../../engine/protocol/gen/metapb.ts";
import type { Replica, StoreState } from "../../../engine/store/index.ts";
import { below, between, pick, pickWeighted } from "../../base/random.ts";
import { moveTo, regionAt } from "../raft/placement.ts";
import { type Node, replicasOf } from "../raft/stores.ts";
import { runningClients } from "./clients.ts";
import type { Cluster, Hold, Pending } from "./cluster.ts";
import { crash } from "./faults.ts";
import { operate, type OperatorName } from "./placement.ts";
import {
  CLIENT_WEIGHTS,
  type ClientKind,
  followerOf,
  minVotersOf,
  type Run,
  startClient,
  startOperator,
} from "./run.ts";
import { advanceSafePoint } from "./services.ts";

/** Returns false if it has not reached its state, as when an earlier one excludes it. */
export type Generator = (run: Run) => boolean;
export type Test = (replica: Replica, state: StoreState) => boolean;

export const APPENDS: RegExp = /^(append|heartbeat_request)/;
const KEPT_TABLES_US = 10_100_000;
export const JOB_US = 600_000;
export const ELECTION_US = 4_500_000;

function hold(
  { cluster, random }: Run,
  matches: Hold["matches"],
  drops: boolean = below(random, 3) === 0,
): void {
  cluster.holds.push({ matches, drops });
}

/** Runs until a replica passes `test`, and holds one of `kinds` of inputs at its store. */
export const stopAt =
  (begin: Generator, test: Test, kinds: readonly RegExp[], withinUs: number = JOB_US): Generator =>
  (run) => {
    const { cluster, random } = run;
    const find = (node: Node): Replica | undefined =>
      replicasOf(node).find((one) => test(one, node.machine.state!));
    if (!begin(run) || !cluster.runUntil(() => cluster.nodes.some(find), withinUs)) return false;
    // The leader is usually the first in a state, so half of the runs wait for a second store.
    const first = cluster.nodes.find(find)!;
    const second = (): Node | undefined =>
      cluster.nodes.find((node) => node !== first && find(node));
    const isLater = kinds.includes(APPENDS) && below(random, 2) === 0;
    if (isLater) cluster.runUntil(() => second() !== undefined || !find(first), 0);
    const node = (run.node = second() ?? first);
    const [id, held] = [find(node)?.region.id, pick(random, kinds)];
    hold(run, ({ to, kind, region = id }) => to === node && region === id && held.test(kind));
    return true;
  };

/** Runs until an input of this kind is pending, and holds all such inputs. */
export const stopBefore =
  (begin: Generator, kinds: RegExp): Generator =>
  (run) => {
    const { cluster } = run;
    const matches = ({ kind }: Pending): boolean => kinds.test(kind);
    if (!begin(run) || !cluster.runUntil(() => cluster.pending.some(matches), JOB_US)) return false;
    const node = (run.node = cluster.pending.find(matches)!.to);
    hold(run, (one) => one.to === node && matches(one), false);
    return true;
  };

export const clients =
  (...kinds: ClientKind[]): Generator =>
  (run) => {
    for (const kind of kinds) startClient(run, kind);
    return true;
  };

/** Returns whether the client has ended by the time that all stores are idle. */
function runClient(run: Run, kind: ClientKind): boolean {
  const [client, running] = [startClient(run, kind), runningClients(run.cluster.world)];
  return run.cluster.runUntil((isIdle) => isIdle && !running.has(client), 0);
}

export const awaitOperators = ({ cluster }: Run): boolean =>
  cluster.runUntil(() => cluster.pd.operators.length === 0, JOB_US);

/** If the region allows no such operator, another one first gives it the shape that it needs. */
const operator =
  (name: OperatorName, before: OperatorName): Generator =>
  (run) =>
    startOperator(run, name) ||
    (startOperator(run, before) && awaitOperators(run) && startOperator(run, name));

export const split: Generator = operator("split", "merge");
export const merge: Generator = operator("merge", "split");
export const transfer: Generator = operator("transfer", "move");
export const move: Generator = operator("move", "move");

/** Changes the voters to those stores that `keeps` selects. */
export function changeVoters(run: Run, keeps: (node: Node) => boolean): boolean {
  const ids = run.cluster.nodes.filter(keeps).map(({ machine }) => machine.id);
  if (ids.length >= minVotersOf(run)) operate(run.cluster, run.range, moveTo(ids, [], true));
  return ids.length >= minVotersOf(run);
}

/** Returns whether the region can do without one voter, after adding some if necessary. */
function hasSpareVoter(run: Run): boolean {
  const peers = regionAt(run.cluster.pd, run.range.stored)?.peers ?? [];
  return (
    peers.filter(({ role }) => role === PeerRole.Voter).length >= 3 ||
    (changeVoters(run, () => true) && awaitOperators(run))
  );
}

export const removePeer: Generator = (run) => changeVoters(run, (node) => node !== run.node);

export const addPeer: Generator = (run) => {
  const isFull = run.cluster.nodes.every((node) => run.range.replicaOn(node));
  return (!isFull || (removePeer(run) && awaitOperators(run))) && changeVoters(run, () => true);
};

/** Changes the roles of at least two peers, where the region has enough of them. */
export const swapRoles: Generator = (run) => {
  const { cluster, range } = run;
  const others = cluster.nodes.filter(
    (node) => range.replicaOn(node)?.peer.role !== PeerRole.Voter,
  );
  const leaving = followerOf(run) ?? range.leaderIn(cluster);
  if (others.length === 0) return changeVoters(run, (node) => node === run.node);
  return changeVoters(
    run,
    (node) => others.includes(node) || others.length > 1 || node !== leaving,
  );
};

/** While a leader keeps the tables of a snapshot, it neither truncates its log nor hibernates. */
export function expireSnapshots(cluster: Cluster): void {
  cluster.runUntil(() => false, 0);
  if (cluster.nodes.flatMap(replicasOf).some(({ generation }) => generation?.made))
    cluster.advance(KEPT_TABLES_US);
}

export const idle: Generator = ({ cluster }) => {
  expireSnapshots(cluster);
  return cluster.holds.length === 0;
};

export const truncateLog: Generator = (run) => {
  const { cluster, range, node } = run;
  const isTruncated = (): boolean => {
    const leader = range.leaderIn(cluster);
    return (
      leader !== undefined &&
      range.replicaOn(leader)!.raft.log.base > (range.replicaOn(node)?.raft.log.last ?? 0)
    );
  };
  expireSnapshots(cluster);
  for (let writes = 0; writes < 3 && !isTruncated(); writes++) {
    if (!runClient(run, "large write")) break;
  }
  return isTruncated();
};

/** A follower gets no messages, of one region or of all, while the others do `work`. */
export const missed =
  (...work: Generator[]): Generator =>
  (run) => {
    const node = hasSpareVoter(run) ? followerOf(run) : undefined;
    if (node === undefined) return false;
    const id = pick(run.random, [undefined, run.range.replicaOn(node)!.region.id]);
    const matches = ({ to, from, region }: Pending): boolean =>
      to === node && from !== undefined && (id ?? region) === region;
    hold(run, matches, work.includes(truncateLog) || below(run.random, 2) === 0);
    run.node = node;
    return work.every((begin) => begin(run) && (begin === truncateLog || awaitOperators(run)));
  };

export const snapshot: Generator = (run) => {
  if (below(run.random, 3) === 0 || followerOf(run) === undefined) return addPeer(run);
  const { holds } = run.cluster;
  const { length } = holds;
  const isBehind = missed(...pick(run.random, [[], [], [split]]), truncateLog)(run);
  holds.splice(length);
  return isBehind;
};

export const isolateLeader: Generator = (run) => {
  const node = hasSpareVoter(run) ? run.range.leaderIn(run.cluster) : undefined;
  if (node === undefined) return false;
  run.node = node;
  hold(run, ({ to, from }) => from === node || (to === node && from !== undefined));
  clients("raw write", "raw write", "transaction")(run);
  run.cluster.runUntil(() => false, 0);
  // A paused leader does not step down.
  if (below(run.random, 2) === 0) hold(run, ({ to, kind }) => to === node && kind === "tick");
  return true;
};

export const deposeLeader: Generator = (run) =>
  isolateLeader(run) &&
  run.cluster.runUntil(
    () => (run.range.leaderIn(run.cluster) ?? run.node) !== run.node,
    ELECTION_US,
  );

export const restart: Generator = (run) => {
  crash(run, 0);
  run.cluster.advance(1);
  return true;
};

/** The final audit makes an incremental backup, whatever has happened to these changes by then. */
export const changesAfterBackup: Generator = (run) => {
  const change = pick(run.random, [
    "transaction",
    "transaction",
    "upload",
    "range deletion",
  ] as const);
  const isDone = (["transaction", "backup", change] as const).every((kind) => runClient(run, kind));
  advanceSafePoint(run.cluster);
  return isDone;
};

export const fullRecord: Generator = (run) =>
  clients("repeated write", ...Array<ClientKind>(18).fill("fenced write"))(run);

/** Stops any work after a random number of steps, for the states that have no name below. */
export const anyWork: Generator = (run) => {
  const { cluster, random } = run;
  if (
    !pick(random, [
      split,
      merge,
      move,
      transfer,
      snapshot,
      restart,
      clients(pickWeighted(random, CLIENT_WEIGHTS)),
    ])(run)
  )
    return false;
  let steps = between(random, 2, 40);
  cluster.runUntil(() => steps-- <= 0 && cluster.ready().length > 0, JOB_US);
  if (cluster.ready().length === 0) return false;
  const { to, kind } = pick(random, cluster.ready());
  hold(run, (one) => one.to === to && one.kind === kind);
  run.node = to;
  return true;
};

/** A new peer hears of no leader until it asks PD, which does not know of it yet. */
export const unreportedPeer: Generator = (run) => {
  const { cluster, random, range, node } = run;
  const begin = pick(random, [addPeer, addPeer, split]);
  if (begin === addPeer && range.replicaOn(node) && !(removePeer(run) && awaitOperators(run)))
    return false;
  cluster.outdatedRegions = cluster.pd.regions;
  if (!begin(run) || !awaitOperators(run)) return false;
  cluster.runUntil(() => false, 0);
  hold(run, ({ to, from }) => to === node && from !== undefined, true);
  const asks = ({ to, kind }: Pending): boolean => to === node && kind === "PD GetRegionByID";
  return cluster.runUntil(() => cluster.pending.some(asks), 3 * ELECTION_US);
};
