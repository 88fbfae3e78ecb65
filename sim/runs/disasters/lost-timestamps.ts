/**
 * The timestamps jump ahead, and the operator then puts back copies of PD's directories from before
 * the jump. No store may register while the oracle is below its commits, and stores that keep
 * running must bring the oracle back. Until then PD cannot know that it repeats timestamps, so the
 * clients are cut off from it. Afterwards all checks of timestamps and transactions apply again.
 */
import { EMPTY_KEY } from "../../../engine/base/bytes.ts";
import { Ticket } from "../../../engine/base/ids.ts";
import { physicalOf, Timestamp, ZERO_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import { timestampOfVersion } from "../../../engine/mvcc/keys.ts";
import * as pdpb from "../../../engine/protocol/gen/pdpb.ts";
import { isLeader } from "../../../engine/raft/query.ts";
import { stackView } from "../../../engine/storage/lsm/reading/view.ts";
import { ReadBudget } from "../../../engine/storage/read-budget.ts";
import { stackOf } from "../../../engine/storage/state.ts";
import { isJoined } from "../../../engine/store/query.ts";
import { isOracleBehind } from "../../../engine/store/timestamps/older-oracle.ts";
import { seededDraws, settle } from "../../base/decisions/decisions.ts";
import { between, chance, pick, pickWeighted, type Random } from "../../base/random.ts";
import { narrateNow } from "../../base/trace/trace.ts";
import { precondition } from "../../checkers/preconditions.ts";
import { publishedOf } from "../../checkers/published-state.ts";
import { passed } from "../../checkers/verdict.ts";
import { leaderOf } from "../../cluster/admin.ts";
import { reached } from "../../cluster/coverage-points.ts";
import { FAULTS_ENDED } from "../../cluster/phases.ts";
import { replicasOf } from "../../cluster/replicas.ts";
import { schedule } from "../../kernel/event-queue.ts";
import { STORE_STEPPED, WARNING_LOGGED } from "../../kernel/events.ts";
import { givePlacement } from "../../kernel/inbox.ts";
import { restart } from "../../kernel/machines/process.ts";
import { on } from "../../kernel/run-state.ts";
import type { StoreMachine, World } from "../../kernel/world.ts";
import { cut, mend } from "../../network/network.ts";
import { bothWays } from "../../network/topology.ts";
import { leaderCatalog, type Script, waitForCluster, waitMs, wronglyAdmitted } from "./disaster.ts";
import { copyOf, restoreMembers } from "./old-copies.ts";

const JUMPS_MS = [20_000, 3_600_000, 23 * 3_600_000];
/** PD does not follow a store's unconfirmed commits so far, and waits for another store. */
const LONG_JUMP_MS = 30 * 3_600_000;
/** The stores have synced the commit by then. */
const SYNC_MS = 150;
const LATE_START_US = 3_000_000;

/** Only a store that keeps running gets a timestamp before PD has caught up. */
const RESTORES = [
  [1, "any"],
  [2, "after a long jump"],
  [2, "under running stores"],
] as const;
type Restore = (typeof RESTORES)[number][1];

export function* loseTimestamps(world: World, random: Random): Script {
  yield* waitForCluster(world);
  yield* waitMs(between(random, 1000, 2000));
  const copies = world.members.map(copyOf);
  // A follower may not have seen the jump. Only a later mark then explains its commits.
  if (world.knobs.replicas > 1) yield* waitMs(5000);
  const drawn = pickWeighted<Restore>(seededDraws(world.decisions, "knob/restore"), RESTORES);
  const kind = settle<Restore>(world.decisions, "restore", drawn, "any");
  const isLong = kind === "after a long jump";
  const unaware = isLong ? yield* jumpFar(world) : undefined;
  if (!isLong) {
    yield* jump(world, pick(random, JUMPS_MS));
    yield* waitMs(pick(random, [0, 0, 500, 2000]));
  }
  const isInTime = world.phase === "safety";
  if (!precondition(world, "lost timestamps", "the run lasts until the restore", isInTime)) return;

  const published = publishedOf(world);
  const lostTs = published.issuedTs;
  const reconnect = cutClientsOff(world);
  watchWaits(world);
  restoreMembers(world, copies, random);
  published.issuedTs = 0n;
  published.lostTs = lostTs;
  if (isLong || (kind === "any" && chance(random, 700_000)))
    yield* restartStores(world, random, unaware);
  while (oracleMs(world) <= physicalOf(Timestamp(lostTs)))
    yield "the oracle to pass the timestamps that it has lost";
  if (published.issuedTs < lostTs) published.issuedTs = lostTs;
  reconnect();
  passed(world, "disaster recovery");
}

/**
 * Returns what mends their links to PD. The end of the faults heals all links, so they are cut
 * again.
 */
function cutClientsOff(world: World): () => void {
  const links = bothWays(
    world.clients.map(({ node }) => node),
    world.members.map(({ node }) => node),
  );
  let isCut = true;
  const run = (): void => cut(world.network, links);
  run();
  on(world, FAULTS_ENDED, () => {
    if (isCut) schedule(world.queue, world.timeUs, { type: "action", name: "operator", run });
  });
  return () => {
    isCut = false;
    mend(world.network, links);
  };
}

/** Returns the store that PD could not reach meanwhile, if another one can lead in its place. */
function* jumpFar(world: World): Generator<string, StoreMachine | undefined> {
  const unaware = world.stores.findLast(
    (store) => world.knobs.replicas > 1 && !replicasOf(store).every(({ raft }) => isLeader(raft)),
  );
  const links = bothWays(
    unaware === undefined ? [] : [unaware.node],
    world.members.map(({ node }) => node),
  );
  cut(world.network, links);
  yield* jump(world, LONG_JUMP_MS);
  yield* waitMs(SYNC_MS);
  if (world.phase === "safety") mend(world.network, links);
  return unaware;
}

/** Ends as soon as a store has a commit from after the jump. */
function* jump(world: World, byMs: number): Script {
  while (oracleMs(world) === 0) yield "a leader of PD";
  const physical = oracleMs(world) + byMs;
  narrateNow(world, "fault", `the timestamps are moved ahead by ${byMs / 1000} s`);
  while (world.phase === "safety" && world.stores.every((one) => newestCommitMs(one) < physical)) {
    const leader = leaderOf(world);
    const clusterId = leaderCatalog(world)?.clusterId;
    if (leader !== undefined && clusterId !== undefined && oracleMs(world) < physical) {
      const header = pdpb.RequestHeader.make({ clusterId });
      const maxTs = pdpb.Timestamp.make({ physical });
      const request = pdpb.SyncMaxTSRequest.make({
        header,
        maxTs,
        allowFarAhead: byMs === LONG_JUMP_MS,
      });
      const ticket = Ticket(leader.nextTicket++);
      givePlacement(world, leader, {
        type: "request",
        ticket,
        call: { method: "SyncMaxTS", request },
      });
    }
    yield "a commit after the jump";
  }
}

function watchWaits(world: World): void {
  on(world, STORE_STEPPED, (_, { before, after }) => {
    if (isOracleBehind(after) && !isOracleBehind(before)) reached(world, "oracle behind a store");
  });
  on(world, WARNING_LOGGED, (_, _machine, _effect, text) => {
    if (text.includes("more than a day ahead")) reached(world, "registration postponed");
  });
}

/** With `first`, the other stores start some seconds later. */
function* restartStores(world: World, random: Random, first: StoreMachine | undefined): Script {
  for (const machine of world.stores) {
    const isLate = first !== undefined && machine !== first;
    const kind = pick(random, ["process", "power"] as const);
    restart(world, machine, kind, between(random, 1, 2_000_000) + (isLate ? LATE_START_US : 0));
  }
  const waiting = new Set(world.stores);
  while (waiting.size > 0) {
    yield "all stores to register again";
    const nowMs = oracleMs(world);
    for (const machine of waiting) {
      if (nowMs === 0 || machine.state === undefined || !isJoined(machine.state)) continue;
      waiting.delete(machine);
      const behindMs = newestCommitMs(machine) - nowMs;
      if (behindMs > 0)
        wronglyAdmitted(
          world,
          machine,
          `has registered with an oracle that is ${behindMs} ms below its commits`,
        );
      else passed(world, "disaster recovery");
    }
  }
}

/** 0 without a leader. */
function oracleMs(world: World): number {
  const leadership = leaderOf(world)?.state?.leadership;
  return leadership?.ready === true ? leadership.oracle.allocator.physical : 0;
}

/** Reads every version, where the store relies on summaries. */
function newestCommitMs({ state, watched }: StoreMachine): number {
  if (state === undefined) return 0;
  const view = stackView(stackOf(state.storage), watched, new ReadBudget(Infinity));
  const cursor = view.cursor("write", { lower: EMPTY_KEY, upper: EMPTY_KEY });
  let newestMs = 0;
  for (cursor.seek(EMPTY_KEY); cursor.valid; cursor.next())
    newestMs = Math.max(newestMs, physicalOf(timestampOfVersion(cursor.key) ?? ZERO_TIMESTAMP));
  return newestMs;
}
