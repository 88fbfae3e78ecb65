/** States in which only a bare quorum has some data, so that no copy of it may be given up. */
import { isJoint } from "../../../engine/raft/configuration.ts";
import { configuration } from "../../../engine/raft/query.ts";
import { below, pick, shuffled } from "../../base/random.ts";
import { regionAt } from "../raft/placement.ts";
import type { Node } from "../raft/stores.ts";
import { runningClients } from "./clients.ts";
import { needsTables } from "../../../engine/region/ingest.ts";
import {
  APPENDS,
  restart,
  split,
  type Generator,
  ELECTION_US,
  JOB_US,
  awaitOperators,
  changeVoters,
  merge,
  removePeer,
  truncateLog,
} from "./generators.ts";
import { RANGES } from "./placement.ts";
import { endFaults } from "./recovery.ts";
import { type Run, startClient } from "./run.ts";
import type { Hold } from "./cluster.ts";

/** Returns the leader and the two followers, after making them the region's only peers. */
export function threeVoters(run: Run): readonly [Node, Node, Node] | undefined {
  const { cluster, range, random } = run;
  if (cluster.nodes.length < 3) return undefined;
  // Reaching a bare quorum takes many steps, which an earlier state's holds would mostly prevent.
  endFaults(cluster);
  const lacksRange = (node: Node): number => Number(range.replicaOn(node) === undefined);
  const nodes = shuffled(random, cluster.nodes)
    .toSorted((a, b) => lacksRange(a) - lacksRange(b))
    .slice(0, 3);
  if (!changeVoters(run, (node) => nodes.includes(node)) || !awaitOperators(run)) return undefined;
  const leader = range.leaderIn(cluster);
  const [first, second] = nodes.filter((node) => node !== leader);
  return leader && [leader, first!, second!];
}

/** Drops the messages to `node` for which `matches` holds at the time. */
export function drop({ cluster }: Run, node: Node, matches: Hold["matches"]): void {
  cluster.holds.push({
    matches: (one) => one.to === node && one.from !== undefined && matches(one),
    drops: true,
  });
}

/**
 * One follower misses a split. The other logs it, but does not hear of the commit until the parent
 * has truncated its log or removed it. Neither hears of the new region.
 */
export const loggedSplit: Generator = (outer) => {
  // The last range stays in the parent.
  const run = { ...outer, range: RANGES.at(-1)! };
  const { cluster, range, random } = run;
  endFaults(cluster);
  const isNarrow = regionAt(cluster.pd, range.stored)?.startKey === range.stored;
  if (isNarrow && !(merge(run) && awaitOperators(run))) return false;
  const voters = threeVoters(run);
  if (voters === undefined) return false;
  const [leader, absent, logging] = voters;
  const { id, startKey } = range.replicaOn(leader)!.region;
  const isSplit = (node: Node): boolean => range.replicaOn(node)?.region.startKey !== startKey;
  let isBack = false;
  drop(run, absent, ({ region = id }) => region !== id || !isSplit(leader));
  drop(run, logging, ({ region = id }) => isSplit(leader) && (region !== id || !isBack));
  outer.node = run.node = logging;
  if (!truncateLog({ ...run, node: absent }) || !split(run)) return false;
  if (!cluster.runUntil((isIdle) => isIdle && isSplit(absent), ELECTION_US)) return false;
  const isRemoved = below(random, 2) === 0 && removePeer(run);
  if (!(isRemoved ? awaitOperators(run) : truncateLog(run))) return false;
  if (below(random, 3) === 0) restart(run);
  isBack = true;
  return cluster.runUntil((isIdle) => isIdle && isSplit(logging), 2 * ELECTION_US);
};

/** During a joint change, the followers of only the old or only the new voters get its entries. */
export const dividedChange: Generator = (run) => {
  const { cluster, range, random } = run;
  const voters = threeVoters(run);
  if (voters === undefined) return false;
  const [leader, staying] = voters;
  const joining = cluster.nodes.find((node) => !voters.includes(node));
  const isChanging = (): boolean => {
    const replica = range.replicaOn(leader);
    return replica !== undefined && isJoint(configuration(replica.raft));
  };
  const wanted = joining === undefined ? [leader] : [leader, staying, joining];
  if (!changeVoters(run, (node) => wanted.includes(node))) return false;
  for (const node of pick(random, [voters, wanted]))
    if (node !== leader) drop(run, node, isChanging);
  if (!cluster.runUntil(isChanging, JOB_US)) return false;
  run.node = leader;
  startClient(run, "raw write");
  cluster.runUntil(() => false, 0);
  return true;
};

/** One follower gets only the tables of an ingestion, and the other only its entry. */
export const dividedIngestion: Generator = (run) => {
  const voters = threeVoters(run);
  if (voters === undefined) return false;
  const [leader, staging, logging] = voters;
  const isProposed = (): boolean =>
    leader.machine.state?.imports.jobs.some(
      (job) => job.type === "ingest" && job.tables?.phase === "proposed",
    ) === true;
  drop(run, staging, ({ kind }) => kind === "append_request" && isProposed());
  drop(run, logging, ({ kind }) => kind.startsWith("ingest") || !isProposed());
  run.node = pick(run.random, voters);
  const [client, running] = [startClient(run, "upload"), runningClients(run.cluster.world)];
  run.cluster.runUntil(() => isProposed() || !running.has(client), ELECTION_US);
  if (!isProposed()) return false;
  run.cluster.runUntil(() => !isProposed(), JOB_US);
  return true;
};

/**
 * One follower misses an ingestion. The other logs it, and then hears of no commit, while time
 * passes, it restarts or a new term begins.
 */
export const loggedIngestion: Generator = (run) => {
  const { cluster, range, random } = run;
  const voters = threeVoters(run);
  if (voters === undefined) return false;
  const [leader, absent, logging] = voters;
  const isLogged = (): boolean => {
    const [replica, staged] = [
      range.replicaOn(logging),
      logging.machine.state?.storage.tree.staged,
    ];
    return (
      !!replica && !!staged?.some((tables) => needsTables(replica, tables, cluster.world.wire))
    );
  };
  drop(run, absent, () => true);
  drop(run, logging, ({ kind }) => APPENDS.test(kind) && isLogged());
  run.node = logging;
  const [client, running] = [startClient(run, "upload"), runningClients(cluster.world)];
  cluster.runUntil((isIdle) => isIdle && !running.has(client), ELECTION_US);
  if (!isLogged()) return false;
  if (below(random, 2) === 0) restart({ ...run, node: pick(random, [logging, leader]) });
  cluster.runUntil(() => false, JOB_US);
  cluster.advance(pick(random, [1e6, 70e6, 700e6]));
  cluster.runUntil(() => false, JOB_US);
  return true;
};
