/** The placement driver: one member as a pure machine. */
import { StoreState } from "../protocol/gen/metapb.ts";
import { members } from "../raft/configuration.ts";
import * as raft from "../raft/query.ts";
import { memberOf, presentMembers } from "./catalog/peers.ts";
import { all } from "./catalog/registry.ts";
import type { RegionInfo } from "./catalog/registry.ts";
import type { PlacementState } from "./state.ts";
import { resolvedOf } from "./resolved.ts";
import type { Resolved } from "./resolved.ts";
import { catalogFile } from "./snapshot-file.ts";
import type { Member } from "./types.ts";
import type { AccessPolicy } from "../protocol/gen/accesspb.ts";

export { open, type Opened } from "./open.ts";
export type { PlacementState } from "./state.ts";
export { step } from "./step.ts";
export type { Step } from "./step.ts";
export { DEFAULT_CONFIG, TICK_MS } from "./config.ts";
export { collectorScopes, runsCollector } from "./collector-scopes.ts";
export { checkedPointOf } from "./safe-point.ts";
export { findMember, needsDiscovery, otherMembers } from "./discovery.ts";
export { levelsOf, supportedLevels } from "./feature-level.ts";
export { NOT_LEADER } from "./leader.ts";
export type { PlacementConfig } from "./config.ts";
export { decodeMessage, encodeMessage } from "./codec.ts";
export { describeEffect, describeInput, describeMessage } from "./describe.ts";
export type { Catalog } from "./catalog/catalog.ts";
export type { Resolved } from "./resolved.ts";
export type { RegionInfo } from "./catalog/registry.ts";
export type * from "./types.ts";

/** The member that leads, where this one knows it. */
export function leaderOf(state: PlacementState): Member | undefined {
  const leader = state.discovery.removed ? undefined : raft.leader(state.raft);
  return membersOf(state).find(({ id }) => leader !== undefined && id === memberOf(leader));
}

/** The members but for those that were removed and have not returned. */
export const membersOf = ({ config, catalog }: PlacementState): readonly Member[] =>
  presentMembers(config.members, catalog.peers);

export const isLeader = (state: PlacementState): boolean => raft.isLeader(state.raft);

/** Whether the member leads, with a complete catalog, a cluster id and a window of timestamps. */
export const isServing = ({ leadership, catalog }: PlacementState): boolean =>
  leadership?.ready === true &&
  leadership.oracle.allocator.limit > 0 &&
  catalog.clusterId !== undefined;

/** Whether the cluster has more than this member and one store, as far as this member knows. */
export function hasOtherNodes(state: PlacementState): boolean {
  const stores = state.catalog.stores.filter((store) => store.state !== StoreState.Tombstone);
  const peers = members(raft.configuration(state.raft));
  return stores.length > 1 || peers.length !== 1 || memberOf(peers[0]!) !== state.config.id;
}

/** What the member knows of regions: a leader what it has heard, any other what is recorded. */
export const regions = (state: PlacementState): readonly RegionInfo[] => [
  ...all(state.leadership?.registry ?? state.catalog.regions),
];

/** The replicated state as of `applied`, equal on all members at equal `applied`. */
export const catalogOf = (state: PlacementState): PlacementState["catalog"] => state.catalog;

/** The snapshots of the catalog that the log may refer to. */
export const catalogFiles = ({ snapshots }: PlacementState): readonly string[] =>
  snapshots.files.map(({ number }) => catalogFile(number));

/** What the stores have told of settled data; undefined where this member does not lead. */
export const resolved = ({ leadership, catalog }: PlacementState): Resolved | undefined =>
  leadership === undefined ? undefined : resolvedOf(leadership, catalog);

/** Whether this member knows a leader, and has applied the log into that leader's term. */
export const isCaughtUp = (state: PlacementState): boolean =>
  leaderOf(state) !== undefined &&
  !state.stopped &&
  state.snapshots.incoming === undefined &&
  state.applied.term === state.raft.term;

/** Undefined while this member may lack changes that the others have made. */
export const accessPolicyOf = (state: PlacementState): AccessPolicy | undefined =>
  isCaughtUp(state) ? state.catalog.access : undefined;
