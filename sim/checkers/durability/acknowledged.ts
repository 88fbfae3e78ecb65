/**
 * What each group must not lose: its entries up to the last that any replica has applied, because
 * a write is acknowledged when it is applied.
 */
import { LogIndex } from "../../../engine/base/ids.ts";
import { configurationOf } from "../../../engine/placement/catalog/peers.ts";
import type { PlacementState } from "../../../engine/placement/index.ts";
import type { Region } from "../../../engine/protocol/gen/metapb.ts";
import { entryAt, termAt } from "../../../engine/raft/log.ts";
import type { Configuration } from "../../../engine/raft/types.ts";
import { tupleEntryIn } from "../../../engine/region/command.ts";
import { epochOf, isInitialized } from "../../../engine/region/descriptor.ts";
import { type Replica, regionId } from "../../../engine/region/replica.ts";
import type { IngestionId } from "../../../engine/storage/lsm/types.ts";
import { type EventType, type PerRun, emit, eventType, perRun } from "../../kernel/run-state.ts";
import type { World } from "../../kernel/world.ts";
import type { RaftState } from "../../../engine/raft/state.ts";

export interface EntryId {
  readonly index: number;
  readonly term: number;
}

/** Mutable. Group 0 is PD. */
export interface Acknowledged {
  readonly group: number;
  index: number;
  term: number;
  /** The number of the event in which the entry was first applied. */
  event: number;
  configuration: Configuration;
  /** Undefined for PD. */
  region: Region | undefined;
  readonly dependencies: Dependency[];
}

/** What a replica needs besides the entry at `index` to apply it. */
type Dependency =
  | { readonly index: number; readonly tables: IngestionId }
  | { readonly index: number; readonly source: number; readonly preparedAt: number };

interface Split extends EntryId {
  readonly parent: number;
  readonly appliedInTerm: number;
  /** The parent's version after the step that applied it. */
  readonly version: number;
}

interface Histories {
  readonly groups: Map<number, Acknowledged>;
  /** By region, the entry of its parent that has created it. */
  readonly splits: Map<number, Split>;
  /** By region, the entry that last prepared it for a merge. */
  readonly prepared: Map<number, number>;
  /** The regions that were merged away, or that an ordered unsafe recovery replaces. */
  readonly ended: Set<number>;
}

export const historiesOf: PerRun<Histories> = perRun(() => ({
  groups: new Map(),
  splits: new Map(),
  prepared: new Map(),
  ended: new Set(),
}));

/** The first replica has applied a change of the group's members. */
export const MEMBERS_CHANGED: EventType<[group: Acknowledged, before: Configuration]> = eventType();

export const groupName = (group: number): string => (group === 0 ? "PD" : `region ${group}`);

/** Returns the group if this replica is the first to have applied its last entry. */
export function noteReplica(world: World, replica: Replica): Acknowledged | undefined {
  const { region, applied: index, appliedTerm: term, configuration } = replica;
  const known = historiesOf(world).groups.get(region.id);
  if (index <= (known?.index ?? 0) || !isInitialized(region)) return undefined;
  const group = known ?? addGroup(world, region.id, configuration);
  noteEntries(world, group, replica);
  group.region = region;
  return advance(world, group, { index, term }, configuration);
}

export function noteMember(world: World, state: PlacementState): Acknowledged | undefined {
  const known = historiesOf(world).groups.get(0);
  if (state.applied.index <= (known?.index ?? 0)) return undefined;
  const configuration = configurationOf(state.catalog.peers);
  return advance(world, known ?? addGroup(world, 0, configuration), state.applied, configuration);
}

const addGroup = (world: World, group: number, configuration: Configuration): Acknowledged =>
  historiesOf(world).groups.getOrInsertComputed(group, () => ({
    group,
    index: 0,
    term: 0,
    event: 0,
    configuration,
    region: undefined,
    dependencies: [],
  }));

function advance(
  world: World,
  group: Acknowledged,
  { index, term }: EntryId,
  configuration: Configuration,
): Acknowledged {
  const before = group.configuration;
  group.index = index;
  group.term = term;
  group.event = world.events;
  group.configuration = configuration;
  if (before !== configuration) emit(world, MEMBERS_CHANGED, group, before);
  return group;
}

function noteEntries(world: World, group: Acknowledged, replica: Replica): void {
  const { splits, prepared, ended } = historiesOf(world);
  const { log } = replica.raft;
  const region = regionId(replica);
  /** An entry of another version is void. */
  let { version } = epochOf(group.region ?? replica.region);
  for (let index = Math.max(group.index, log.base) + 1; index <= replica.applied; index++) {
    const { type, term, data } = entryAt(log, index as LogIndex);
    const entry = type === "normal" ? tupleEntryIn(data, world.wire) : undefined;
    if (entry === undefined) continue;
    if (entry.type === "ingest" && entry.version === version)
      group.dependencies.push({ index, tables: { region, term, id: entry.id } });
    else if (entry.type === "split") {
      for (const child of entry.children)
        splits.getOrInsertComputed(child.region, () => ({
          parent: region,
          index,
          term,
          appliedInTerm: replica.raft.term,
          version: epochOf(replica.region).version,
        }));
    } else if (entry.type === "merge") {
      const source = entry.other.id;
      if (entry.step === "prepare" && entry.version === version) prepared.set(region, index);
      else if (entry.step === "commit" && !ended.has(source)) {
        ended.add(source);
        group.dependencies.push({ index, source, preparedAt: prepared.get(source) ?? 1 });
      }
    }
    if (entry.type === "split" || entry.type === "merge") ({ version } = epochOf(replica.region));
  }
}

/** Whether the commit index is at a split that a replica has applied in an earlier term. */
export function isAtAppliedSplit(
  world: World,
  region: number,
  { commit, log, term }: RaftState,
): boolean {
  return [...historiesOf(world).splits.values()].some(
    (split) =>
      split.parent === region &&
      split.index === commit &&
      split.term === termAt(log, commit) &&
      split.appliedInTerm < term,
  );
}
