/**
 * Every Raft group that has a quorum elects a leader in bounded time, although no request wakes
 * it: after one server fails, and after all of them restart.
 */
import { inForce } from "../../../engine/raft/configuration.ts";
import type { RaftState } from "../../../engine/raft/state.ts";
import { type CheckName, passed, violated } from "../../checkers/verdict.ts";
import { restartAll } from "../../faults/processors.ts";
import { crash } from "../../kernel/machines/process.ts";
import type { Machine, World } from "../../kernel/world.ts";
import { chance, pick, type Random } from "../../base/random.ts";
import { narrateNow, seconds } from "../../base/trace/trace.ts";
import { isOver, pollUntil, runUntil } from "../../kernel/loop.ts";
import { placedReplicas, replicasOf } from "../../cluster/replicas.ts";
import { leaderOf } from "../../cluster/admin.ts";
import { precondition } from "../../checkers/preconditions.ts";

const POLL_US = 100_000;

/**
 * In election timeouts: one to notice a silent store, up to two until the first campaign, and two
 * for each of two split votes.
 */
const ELECTION_TIMEOUTS = 7;

/** A store with few slots elects in rounds: a region keeps its slot until it hibernates again. */
function allowedTimeouts({ stores }: World): number {
  const rounds = stores.map((store) =>
    Math.ceil(replicasOf(store).length / (store.config.maxElections ?? Infinity)),
  );
  return ELECTION_TIMEOUTS + Math.max(1, ...rounds) - 1;
}

/** A leader loses power. Its regions may be hibernating. */
export async function testFailover(world: World, random: Random): Promise<void> {
  const stores = world.stores.filter((store) =>
    replicasOf(store).some(({ raft }) => raft.role === "leader"),
  );
  const failed =
    chance(random, 750_000) && stores.length > 0 ? pick(random, stores) : leaderOf(world);
  precondition(world, "failover", "there is a leader", failed !== undefined);
  if (failed === undefined) return;
  narrateNow(world, "phase", `recovery test: ${failed.name} loses power`);
  crash(world, failed, "power");
  await awaitLeaders(world, "failover time", `${failed.name} failed`, allowedTimeouts(world));
}

export const testRestart = (world: World): Promise<void> =>
  restartAndAwaitLeaders(world, allowedTimeouts(world));

export async function restartAndAwaitLeaders(world: World, timeouts: number): Promise<void> {
  narrateNow(world, "phase", "recovery test: all servers restart");
  restartAll(world, world.servers);
  await pollUntil(world, () => world.servers.every(isRunning), POLL_US);
  await awaitLeaders(world, "restart time", "all servers restarted", timeouts);
}

/** A reconfigured server may have a longer timeout than the seed. */
export const electionUs = ({ stores, members }: World): number =>
  1000 *
  Math.max(
    ...stores.map(({ config }) => config.region.raft.electionMs),
    ...members.map(({ config }) => config.raft.electionMs),
  );

async function awaitLeaders(
  world: World,
  check: CheckName,
  since: string,
  timeouts: number,
): Promise<void> {
  const fromUs = world.timeUs;
  while (!isOver(world)) {
    const [group] = leaderlessGroups(world);
    const tookUs = world.timeUs - fromUs;
    if (group === undefined) {
      narrateNow(world, "phase", `all groups have leaders after ${seconds(tookUs)}`);
      return passed(world, check);
    }
    if (tookUs >= timeouts * electionUs(world)) {
      const name = group === 0 ? "the placement driver" : `region ${group}`;
      return violated(world, check, `${seconds(tookUs)} after ${since} ${name} has no leader`, {
        group,
      });
    }
    await runUntil(world, world.timeUs + POLL_US);
  }
}

/** Groups that have a quorum of running voters and no leader; 0 is the placement driver. */
function* leaderlessGroups(world: World): Generator<number, void> {
  if (lacksLeader(world.members.flatMap(({ state }) => state?.raft ?? []))) yield 0;
  for (const [region, placed] of placedReplicas(world)) {
    const running = placed.filter(({ machine }) => isRunning(machine));
    if (lacksLeader(running.map(({ replica }) => replica.raft))) yield region;
  }
}

const isRunning = ({ state }: Machine): boolean => state !== undefined;

/** A leader counts once it has committed an entry of its term. */
function lacksLeader(members: readonly RaftState[]): boolean {
  if (members.some((raft) => raft.role === "leader" && raft.commit >= raft.termStart)) return false;
  const hasMajority = (voters: readonly number[]): boolean =>
    2 * members.filter(({ config, dataLost }) => !dataLost && voters.includes(config.id)).length >
    voters.length;
  return (
    members.length > 0 &&
    members.every(({ history }) => {
      const { voters, outgoing } = inForce(history).configuration;
      return hasMajority(voters) && (outgoing.length === 0 || hasMajority(outgoing));
    })
  );
}
