/**
 * Convergence: once faults have stopped, every group has a leader that all its members follow to
 * the last entry, the regions cover the key space, every member has its replica, there is no
 * replica without a member, and the placement driver knows all that. Servers that were left out
 * (`liveness/core.ts`) need not have any of it; the others must have it without them.
 */
import type { Replica } from "../../engine/region/replica.ts";
import type { PlacementState } from "../../engine/placement/index.ts";
import { healthOf } from "../../engine/placement/schedule/cluster/health.ts";
import type { Leadership } from "../../engine/placement/leadership.ts";
import { isRearranging } from "../../engine/placement/admin/operators.ts";
import { byId } from "../../engine/placement/catalog/registry.ts";
import { type Peer, type Region, StoreState } from "../../engine/protocol/gen/metapb.ts";
import type { RaftState } from "../../engine/raft/state.ts";
import type { Machine, PlacementMachine, World } from "../kernel/world.ts";
import { EMPTY_KEY, escaped, type Key } from "../../engine/base/bytes.ts";
import { inForce, isJoint, isVoter } from "../../engine/raft/configuration.ts";
import { configurationOf, containsKey, isInitialized } from "../../engine/region/descriptor.ts";
import { isJoined } from "../../engine/store/query.ts";
import { readClock } from "../clock/clock.ts";
import { hostOf, RACK, RACKS } from "../cluster/configs.ts";
import { aboutMembers, groupOf, groupChecker } from "./group.ts";
import { misplaced } from "./placement.ts";
import { epochText, membersText, rangeText } from "../base/trace/region-text.ts";
import { type Applied, appliedOf, compareReplicas } from "./replicas.ts";
import { lacksLevel } from "./feature-level.ts";
import { takesPart, leftOutOf } from "../cluster/left-out.ts";
import { type Placed, placedReplicas } from "../cluster/replicas.ts";
import { clientState } from "../cluster/client-state.ts";
import type { Subject } from "../kernel/violation.ts";
import { type PerRun, perRun } from "../kernel/run-state.ts";
import { atEnd } from "./verdict.ts";
import { itemsAt } from "../../engine/placement/policy/range-index.ts";

interface ConvergenceGoal {
  /** PD's commit index at the last poll. */
  placementCommit: number;
  /**
   * The last index of each region at the last poll, if clients write while the cluster recovers.
   * Otherwise undefined: peers must then have every entry.
   */
  regionLogs: Map<number, number> | undefined;
}

export const convergenceGoal: PerRun<ConvergenceGoal> = perRun(() => ({
  placementCommit: 0,
  regionLogs: undefined,
}));

/** Something that has not converged. */
export interface Lack {
  /** A description for people to read. */
  readonly text: string;
  /** The part that has not converged. */
  readonly of:
    | { readonly type: "server"; readonly machine: Machine }
    /** A Raft group: 0 is the placement driver, others are regions. */
    | { readonly type: "group"; readonly group: number }
    /** A key range that no leader covers. */
    | { readonly type: "range"; readonly start: Key }
    | { readonly type: "clients" };
}

export function watchFinalReplicas(world: World): void {
  atEnd(world, compareAll);
}

/** The first thing that has not converged, or undefined. */
export const missing = (world: World): Lack | undefined => lacks(world).next().value ?? undefined;

/** Why PD or some key has no leader, which clients wait for; undefined if all have one. */
export function missingLeader(
  world: World,
  counts: (leader: Replica) => boolean = () => true,
): Lack | undefined {
  if (leaderOf(world, driversOf(world)) === undefined)
    return lackOf(0, "the placement driver has no leader");
  const regions = [...placedReplicas(world).values()].flatMap((placed) => {
    const leader = leaderOf(world, placed.filter(({ machine }) => machine.state).map(memberOf));
    return leader !== undefined && counts(leader.replica) ? leader.replica.region : [];
  });
  const start = [EMPTY_KEY, ...regions.map(({ endKey }) => endKey)].find(
    (key) => !regions.some((region) => containsKey(region, key)),
  );
  if (start === undefined) return undefined;
  return {
    text: `no region with a leader holds the key "${escaped(start)}"`,
    of: { type: "range", start },
  };
}

/** The nodes that a lack concerns: for a group, all its members. */
export function aboutLack(world: World, { of }: Lack): Subject {
  if (of.type === "server") return { nodes: [of.machine.name] };
  if (of.type !== "group") return {};
  const group = groupOf(groupChecker(world), of.group);
  const present = [...group.members.values()].filter(({ raft }) => raft !== undefined);
  return aboutMembers(group, ...present);
}

/** Everything that has not converged, causes before their consequences. */
export function* lacks(world: World): Generator<Lack, void> {
  for (const machine of world.servers) {
    const { name, status } = machine;
    if (leftOutOf(world).has(machine) || status === "up") continue;
    yield { text: `${name} is ${status}`, of: { type: "server", machine } };
  }
  const { operationsInFlight: open } = clientState(world);
  if (open > 0) yield { text: `${open} operations have no answer`, of: { type: "clients" } };
  const driver = leaderOf(world, driversOf(world));
  for (const text of missingDrivers(world, driver?.state.raft)) yield lackOf(0, text);
  for (const machine of world.stores) {
    if (leftOutOf(world).has(machine) || machine.status !== "up") continue;
    const text = missingStore(world, machine, driver);
    if (text !== undefined) yield { text, of: { type: "server", machine } };
  }
  yield* missingRegions(world, driver?.state);
}

/**
 * Records the log positions of groups that keep writing. A later check requires all their members
 * to have reached those.
 */
export function noteProgress(world: World): void {
  const driver = leaderOf(world, driversOf(world));
  if (driver !== undefined) convergenceGoal(world).placementCommit = driver.raft.commit;
  const { regionLogs } = convergenceGoal(world);
  if (regionLogs === undefined) return;
  for (const [region, placed] of placedReplicas(world)) {
    const leader = leaderOf(world, placed.map(memberOf));
    if (leader !== undefined) regionLogs.set(region, leader.raft.log.last);
  }
}

const lackOf = (group: number, text: string): Lack => ({ text, of: { type: "group", group } });

interface Driver {
  readonly machine: PlacementMachine;
  readonly state: PlacementState;
  readonly raft: RaftState;
}

const driversOf = (world: World): readonly Driver[] =>
  world.members.flatMap((machine) => {
    const { state } = machine;
    return state === undefined ? [] : { machine, state, raft: state.raft };
  });

/** The leader with the highest term among the members that are connected to the core. */
function leaderOf<Candidate extends { readonly machine: Machine; readonly raft: RaftState }>(
  world: World,
  members: readonly Candidate[],
): Candidate | undefined {
  let leader: Candidate | undefined;
  for (const member of members) {
    const { raft, machine } = member;
    if (raft.role !== "leader" || !takesPart(world, machine)) continue;
    if (leader === undefined || raft.term > leader.raft.term) leader = member;
  }
  return leader;
}

function* missingDrivers(world: World, leader: RaftState | undefined): Generator<string, void> {
  if (leader === undefined) {
    yield "the placement driver has no leader";
    return;
  }
  const behind = lacksLevel(world);
  if (behind !== undefined) yield `${behind.name} has not reached the new feature level`;
  // PD keeps storing timestamp windows, so its members need only the entries that were committed at
  // the last poll.
  const expected = convergenceGoal(world).placementCommit;
  for (const machine of world.members) {
    if (leftOutOf(world).has(machine)) continue;
    const { state, name } = machine;
    if (state === undefined) {
      yield `${name} has no state`;
      continue;
    }
    const { raft } = state;
    if (raft.term !== leader.term) yield `${name} is in term ${raft.term}, not ${leader.term}`;
    if (!isVoter(inForce(leader.history).configuration, raft.config.id)) {
      yield `${name} has no vote`;
    }
    if (raft.applied < expected) {
      yield `${name} has applied ${raft.applied} of ${expected} entries`;
    }
  }
}

/** What a store lacks, and whether the placement driver knows that it is there. */
function missingStore(
  world: World,
  { state, name, id }: World["stores"][number],
  driver: Driver | undefined,
): string | undefined {
  if (state === undefined || !isJoined(state)) return `${name} has not joined the cluster`;
  const leadership = driver?.state.leadership;
  if (driver === undefined || leadership === undefined) return undefined;
  const { catalog, config } = driver.state;
  const known = catalog.stores.find((store) => store.id === id);
  if (known === undefined) return `the placement driver knows no ${name}`;
  const { monotonicMs } = readClock(driver.machine.clock, world.timeUs);
  const health = healthOf(leadership, known, config, monotonicMs);
  if (health === "up") return undefined;
  return `${name} is up, and ${health} for the placement driver`;
}

interface Member extends Placed {
  readonly raft: RaftState;
}

const memberOf = (placed: Placed): Member => ({ ...placed, raft: placed.replica.raft });

function* missingRegions(world: World, driver: PlacementState | undefined): Generator<Lack, void> {
  const leaders: Replica[] = [];
  for (const [region, placed] of placedReplicas(world)) {
    const living = placed.filter(({ machine }) => machine.state !== undefined);
    const members = living.map(memberOf);
    const leader = leaderOf(world, members)?.replica;
    if (leader === undefined) {
      // If only left-out servers have it, it is stale or has a leader elsewhere.
      const mattered = living.some(({ machine }) => !leftOutOf(world).has(machine));
      if (mattered) yield lackOf(region, `region ${region} has no leader`);
      continue;
    }
    leaders.push(leader);
    for (const text of missingReplicas(world, leader, living)) {
      yield lackOf(region, `region ${region}: ${text}`);
    }
    if (driver?.leadership === undefined) continue;
    const text =
      misunderstood(leader, driver.leadership) ?? misplaced(world, leader.region, driver);
    if (text !== undefined) yield lackOf(region, `region ${region}: ${text}`);
  }
  yield* missingRange(leaders);
}

function* missingReplicas(
  world: World,
  { region, raft }: Replica,
  placed: readonly Placed[],
): Generator<string, void> {
  // Lost stores count: their peers remain until they are replaced.
  const stores = world.stores.reduce((sum, { losses }) => sum + 1 + losses.length, 0);
  if (region.peers.length > stores) yield "it has more peers than there are stores";
  if (isJoint(configurationOf(region))) yield "it is still in a joint configuration";
  const expected = expectedOf(world, region.id, raft.log.last);
  for (const peer of region.peers) {
    const host = world.stores.find(({ id }) => id === peer.storeId);
    // A peer on a lost store cannot be replaced if every store already has one.
    if (host === undefined ? !hasRoom(world, region) : leftOutOf(world).has(host)) continue;
    const member = placed.find(({ replica }) => replica.peer.id === peer.id)?.replica;
    const text = missingMember(peer, member, raft, expected);
    if (text !== undefined) yield text;
  }
  const orphan = placed.find(
    ({ machine, replica }) =>
      !leftOutOf(world).has(machine) && !region.peers.some(({ id }) => id === replica.peer.id),
  );
  if (orphan !== undefined) {
    yield `peer ${orphan.replica.peer.id} on ${orphan.machine.name} was removed but not destroyed`;
  }
}

/**
 * Whether a host without a peer of this region has a store to which one could be added. If a rule
 * isolates racks, that takes a rack without a peer.
 */
function hasRoom(world: World, { peers, startKey }: Region): boolean {
  const catalog = leaderOf(world, driversOf(world))?.state.catalog;
  const rules = catalog === undefined ? [] : itemsAt(catalog.policy.rules.index, startKey);
  const isByRack = rules.some(({ isolationLevel }) => isolationLevel === RACK);
  const locationOf = ({ node }: Machine): number =>
    isByRack ? hostOf(world.knobs, node) % RACKS : hostOf(world.knobs, node);
  const taken = world.stores
    .filter(({ id }) => peers.some(({ storeId }) => storeId === id))
    .map(locationOf);
  const known = catalog?.stores ?? [];
  // A tombstone that is left out is not replaced.
  const isTombstone = (id: number): boolean =>
    known.some((store) => store.id === id && store.state === StoreState.Tombstone);
  return world.stores.some(
    (store) =>
      takesPart(world, store) && !isTombstone(store.id) && !taken.includes(locationOf(store)),
  );
}

/** The last entry that a region's members must have applied, given that its leader has `last`. */
const expectedOf = (world: World, region: number, last: number): number =>
  Math.min(last, convergenceGoal(world).regionLogs?.get(region) ?? last);

function missingMember(
  peer: Peer,
  member: Replica | undefined,
  leader: RaftState,
  expected: number,
): string | undefined {
  if (member === undefined) return `peer ${peer.id} is not on store ${peer.storeId}`;
  if (!isInitialized(member.region)) return `peer ${peer.id} has no data yet`;
  if (member.merge !== undefined)
    return `peer ${peer.id} is still ${member.merge.phase} for a merge`;
  if (member.damaged !== undefined) {
    return `the data of peer ${peer.id} is damaged (${member.damaged.file}) and not replaced`;
  }
  if (member.raft.term !== leader.term) {
    return `peer ${peer.id} is in term ${member.raft.term}, its leader in ${leader.term}`;
  }
  if (member.applied < expected || member.applied > leader.log.last) {
    return `peer ${peer.id} has applied ${member.applied} of ${expected} entries`;
  }
  return undefined;
}

/** Describes how PD's view of a region differs from its leader's. */
function misunderstood({ region, peer }: Replica, leadership: Leadership): string | undefined {
  const known = byId(leadership.registry, region.id);
  if (known === undefined) return "the placement driver does not know it";
  if (describeRegion(known.region) !== describeRegion(region)) {
    const view = describeRegion(known.region);
    return `the placement driver knows ${view}, its leader ${describeRegion(region)}`;
  }
  if (isRearranging(leadership, region.id)) return "a requested membership change is unfinished";
  if (known.leader?.id !== peer.id) {
    const leader = known.leader === undefined ? "nobody" : `peer ${known.leader.id}`;
    return `it is led by peer ${peer.id}, for the placement driver by ${leader}`;
  }
  return undefined;
}

const describeRegion = (region: Region): string =>
  `version ${epochText(region)} of ${rangeText(region)} on ${membersText(region)}`;

/** Whether the regions cover the key space, each key once. */
function* missingRange(leaders: readonly Replica[]): Generator<Lack, void> {
  const regions = leaders
    .map(({ region }) => region)
    .sort((a, b) => (a.startKey < b.startKey ? -1 : a.startKey > b.startKey ? 1 : 0));
  let end: Key | undefined = EMPTY_KEY;
  for (const region of regions) {
    if (end === undefined || region.startKey !== end) {
      const text = `regions have a gap or overlap at key "${escaped(region.startKey)}"`;
      yield { text, of: { type: "range", start: end ?? region.startKey } };
    }
    end = region.endKey === EMPTY_KEY ? undefined : region.endKey;
  }
  if (end === undefined) return;
  const text = `no region holds the keys from "${end}" on`;
  yield { text, of: { type: "range", start: end } };
}

/**
 * After convergence, a region's replicas must hold the same data. A replica that was left out may
 * have applied less, and is compared only with those at the same index.
 */
export function compareAll(world: World): void {
  for (const placed of placedReplicas(world).values()) {
    const byIndex = new Map<number, Applied>();
    for (const one of placed) {
      const applied = appliedOf(one);
      if (applied === undefined) continue;
      const other = byIndex.get(applied.index);
      if (other === undefined) byIndex.set(applied.index, applied);
      else compareReplicas(world, other, applied);
    }
  }
}
