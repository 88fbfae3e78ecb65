/**
 * Every quorum of a group's voters has a disk that can rebuild all acknowledged writes. This is
 * checked whenever an entry is first applied, and after each disk operation that takes something
 * away. Only a disk that a fault has erased, damaged or restored counts for more than it holds.
 */
import { PeerId } from "../../../engine/base/ids.ts";
import { memberOf } from "../../../engine/placement/catalog/peers.ts";
import type { Configuration, RaftMessage } from "../../../engine/raft/types.ts";
import { peerById } from "../../../engine/region/descriptor.ts";
import { INITIAL_INDEX } from "../../../engine/region/split.ts";
import type { DiskOperation } from "../../../engine/storage/disk.ts";
import { wasDamagedSince, isAbandoned } from "../../cluster/injected-damage.ts";
import {
  PLACEMENT_CHANGED,
  RAFT_MESSAGE_PRODUCED,
  REPLICAS_CHANGED,
  REPLICA_CHANGED,
  STORE_STEPPED,
} from "../../kernel/events.ts";
import { type PerRun, emit, eventType, on, perRun } from "../../kernel/run-state.ts";
import type { Machine, World } from "../../kernel/world.ts";
import { verify } from "../published-step.ts";
import { type CheckName, checkName, passed, skipped, violated } from "../verdict.ts";
import {
  type Acknowledged,
  groupName,
  historiesOf,
  noteMember,
  noteReplica,
} from "./acknowledged.ts";
import { hasDamagedAncestor, lackOfCopy } from "./copies.ts";
import { isNeeded, recoveryProblem } from "./recoverable.ts";
import { SyncedFiles } from "./synced-files.ts";
import { termIn } from "./synced-log.ts";

export const DURABLE_COPIES: CheckName = checkName("durable copies");

interface Disks {
  readonly present: Map<Machine, SyncedFiles>;
  /** What erased disks held at last. */
  lost: SyncedFiles[];
  /** The disks that a fault has restored from an older copy. */
  readonly restored: Set<SyncedFiles>;
  /** The groups with a quorum whose only copy a fault has destroyed. */
  readonly excused: Set<number>;
}

const disksOf: PerRun<Disks> = perRun(() => ({
  present: new Map(),
  lost: [],
  restored: new Set(),
  excused: new Set(),
}));

/** Whether the group has yet to make up for a copy that a fault has destroyed. */
export const lacksCopyByFault = (world: World, group: number): boolean =>
  disksOf(world).excused.has(group);

export function watchDurableCopies(world: World): void {
  const advanced: Acknowledged[] = [];
  const checkAdvanced = (): void => {
    while (advanced.length > 0) checkQuorums(world, advanced.pop()!);
  };
  on(world, REPLICAS_CHANGED, (_, machine) => watchDisk(world, machine));
  on(world, REPLICA_CHANGED, (_world, _machine, before, replica) => {
    const group = before?.applied === replica.applied ? undefined : noteReplica(world, replica);
    if (group !== undefined) advanced.push(group);
  });
  // A new region can be judged only when its parent's change in the same step is known.
  on(world, STORE_STEPPED, checkAdvanced);
  on(world, PLACEMENT_CHANGED, (_, machine, state) => {
    watchDisk(world, machine);
    const group = noteMember(world, state);
    if (group !== undefined) checkQuorums(world, group);
  });
  on(world, RAFT_MESSAGE_PRODUCED, checkResponse);
  on(world, DISK_CHANGED, checkOperation);
}

/** The operator has replaced the directories of all members, so PD begins another history. */
export function forgetPlacementCopies(world: World): void {
  const disks = disksOf(world);
  disks.lost = disks.lost.filter(({ machine }) => machine.kind === "store");
  historiesOf(world).groups.delete(0);
}

/** The operator has erased a store that PD calls a tombstone. That is no fault, and no excuse. */
export function forgetStoreCopies(world: World, store: number): void {
  const disks = disksOf(world);
  disks.lost = disks.lost.filter(
    ({ machine, owner }) => machine.kind !== "store" || owner !== store,
  );
  for (const group of historiesOf(world).groups.values()) checkQuorums(world, group);
}

const DISK_CHANGED = eventType<[files: SyncedFiles, operation: DiskOperation]>();

function watchDisk(world: World, machine: Machine): void {
  const disks = disksOf(world);
  if (disks.present.has(machine)) return;
  let files = new SyncedFiles(machine, world.wire);
  disks.present.set(machine, files);
  machine.disk.listener = {
    performed: (operation) => emit(world, DISK_CHANGED, files, operation),
    replaced() {
      disks.lost.push(files);
      disks.present.set(machine, (files = new SyncedFiles(machine, world.wire)));
      if (files.owner !== 0) disks.restored.add(files);
    },
  };
}

function checkOperation(world: World, files: SyncedFiles, operation: DiskOperation): void {
  const { machine } = files;
  const { type } = operation;
  const deletes = type === "remove" || type === "create" || type === "truncate";
  if (!files.update(operation) && !(deletes && isNeeded(files, operation.file, world.wire))) return;
  verify({ world, machine }, DURABLE_COPIES, recoveryProblem(files, world.wire));
  for (const group of historiesOf(world).groups.values())
    if ((group.group === 0) === (machine.kind === "placement")) checkQuorums(world, group);
}

/** A peer syncs a vote or an entry before it says that it has it. */
function checkResponse(
  world: World,
  machine: Machine,
  group: number,
  _from: PeerId,
  to: PeerId,
  message: RaftMessage,
): void {
  const isVote = message.type === "vote_response" && message.granted && !message.pre;
  const isAck = message.type === "append_response" && !message.rejected;
  const files = isVote || isAck ? disksOf(world).present.get(machine) : undefined;
  if (files === undefined) return;
  const log = files.logs.get(group);
  const { term = 0, vote = 0 } = log?.hardState?.value ?? {};
  // The leader of a later term may have replaced what the response is about.
  if (term > message.term) return;
  const last = Math.max(group && INITIAL_INDEX, log ? log.base + log.entries.length : 0);
  if (isAck ? message.index <= last : term === message.term && vote === to) return;
  const what = isAck ? `acknowledges entry ${message.index}` : `votes in term ${message.term}`;
  verify({ world, machine }, DURABLE_COPIES, `${what} before that is synced`, group);
}

function checkQuorums(world: World, acknowledged: Acknowledged): void {
  const { group, index, region, configuration } = acknowledged;
  const { ended, splits } = historiesOf(world);
  const { present, lost, excused } = disksOf(world);
  excused.delete(group);
  // One server writes a group's initial state. It holds acknowledged writes only after a split.
  if (ended.has(group) || (index <= (region ? INITIAL_INDEX : 1) && !splits.has(group))) return;
  const isOf = (voter: PeerId, { machine, owner }: SyncedFiles): boolean =>
    region === undefined
      ? machine.kind === "placement" && owner === memberOf(voter)
      : machine.kind === "store" && owner === peerById(region, voter)?.storeId;
  const hasCopy = (voter: PeerId): boolean => {
    for (const files of present.values())
      if (isOf(voter, files)) return checkCopy(world, files, acknowledged);
    return false;
  };
  if (isInEveryQuorum(configuration, hasCopy)) return passed(world, DURABLE_COPIES);
  const disks = [...present.values(), ...lost];
  const lackOf = (files: SyncedFiles): string | undefined =>
    lackOfCopy(world, files, group, acknowledged, mayLackData(world, files, acknowledged));
  const hadCopy = (voter: PeerId): boolean =>
    disks.some((files) => isOf(voter, files) && lackOf(files) === undefined);
  if (isInEveryQuorum(configuration, hadCopy)) {
    excused.add(group);
    return skipped(world, DURABLE_COPIES, "a fault has destroyed a copy");
  }
  // A new region's copies may have been in the replicas of its parent.
  if (index === INITIAL_INDEX && region !== undefined && isAbandoned(world, region.startKey))
    return skipped(world, DURABLE_COPIES, "an ordered unsafe recovery replaces the parent");
  const voters = [...new Set([...configuration.voters, ...configuration.outgoing])];
  const own = disks.filter((files) => voters.some((voter) => isOf(voter, files)));
  const causes = own.map((files) => `${files.machine.name} ${lackOf(files) ?? "has a copy"}`);
  const text = `a quorum of the ${voters.length} voters of ${groupName(group)} cannot rebuild it up to the applied entry ${index}: ${causes.join("; ")}`;
  violated(world, DURABLE_COPIES, text, { nodes: own.map(({ machine }) => machine.name), group });
}

/**
 * Returns whether the disk has a copy. A leader counts every voter that has logged an entry, so
 * such a voter must have one even if the others would suffice.
 */
function checkCopy(world: World, files: SyncedFiles, acknowledged: Acknowledged): boolean {
  const { group, region, index, term } = acknowledged;
  const lack = lackOfCopy(world, files, group, acknowledged);
  if (lack === undefined) return true;
  const isLogged = termIn(files.logs.get(group), index) === term;
  if (isLogged && region !== undefined && !mayLackData(world, files, acknowledged))
    verify(
      { world, machine: files.machine },
      DURABLE_COPIES,
      `has logged entry ${index}, but ${lack}`,
      group,
    );
  return false;
}

/**
 * A restored disk can log a merge again, but not get its source back. PD soon refuses the store.
 */
const mayLackData = (world: World, files: SyncedFiles, { region, event }: Acknowledged): boolean =>
  region !== undefined &&
  (disksOf(world).restored.has(files) ||
    wasDamagedSince(world, files.owner, region, event) ||
    hasDamagedAncestor(world, files.owner, region.id, event));

/** Whether every quorum has a voter that `matches`. It does not use the engine's arithmetic. */
export function isInEveryQuorum(
  { voters, outgoing }: Configuration,
  matches: (voter: PeerId) => boolean,
): boolean {
  const blocks = (some: readonly PeerId[]): boolean =>
    some.length > 0 && 2 * some.filter(matches).length >= some.length;
  return blocks(voters) || blocks(outgoing);
}
