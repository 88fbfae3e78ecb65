/** The state of the storage machine: the shared Raft log, the memtable and the LSM tree. */
import { Ticket, nextTicket } from "../base/ids.ts";
import type { Wire } from "../base/wire.ts";
import { emptyLog } from "./log/state.ts";
import type { LogState } from "./log/state.ts";
import { emptyMemtable } from "./lsm/memtable/memtable.ts";
import { emptyTree, shaped } from "./lsm/state.ts";
import type { TreeState } from "./lsm/state.ts";
import type { Memtable, Stack } from "./lsm/types.ts";
import type { Identity, StorageConfig } from "./types.ts";
import type { FeatureLevel } from "../base/features.ts";

export interface StorageState {
  readonly config: StorageConfig;
  /** The owner's scratch space for encoding; holds nothing from one call to the next. */
  readonly wire: Wire;
  /** Undefined until `identify`. */
  readonly identity: Identity | undefined;
  /** A log or manifest write has failed fatally. Nothing is written any more. */
  readonly closed: boolean;
  /** Whether the recovered state is durable. Until then, the table lane and the jobs wait. */
  readonly opened: boolean;
  /** The ticket of the next write, in either lane, or of the next job. */
  readonly nextTicket: Ticket;
  /** The newest source. Its owner edits it. */
  readonly memtable: Memtable;
  readonly log: LogState;
  readonly tree: TreeState;
}

/** The state of a store that has never written anything. */
export const initial = (config: StorageConfig, wire: Wire): StorageState => ({
  config,
  wire,
  identity: undefined,
  closed: false,
  opened: true,
  nextTicket: Ticket(1),
  memtable: emptyMemtable(),
  log: emptyLog(),
  tree: shaped(emptyTree()),
});

/** Reserves a number for a table that is about to be received. */
export function reserve(state: StorageState): {
  readonly state: StorageState;
  readonly number: number;
} {
  const { nextNumber: number } = state.tree;
  return { state: withTree(state, { ...state.tree, nextNumber: number + 1 }), number };
}

/** All sources, from which a view or a workspace is created. */
export const stackOf = ({ memtable, tree }: StorageState): Stack => ({
  memtable,
  layers: tree.layers,
  version: tree.version,
});

/**
 * Replaces the memtable with an edited one. The `with` functions list all fields, because a spread
 * is ten times slower.
 */
export function withMemtable(state: StorageState, memtable: Memtable): StorageState {
  if (state.memtable === memtable) return state;
  return {
    config: state.config,
    wire: state.wire,
    identity: state.identity,
    closed: state.closed,
    opened: state.opened,
    nextTicket: state.nextTicket,
    memtable,
    log: state.log,
    tree: state.tree,
  };
}

/** Replaces the log's state. A given `ticket` is marked as used. */
export function withLog(state: StorageState, log: LogState, ticket?: Ticket): StorageState {
  return {
    config: state.config,
    wire: state.wire,
    identity: state.identity,
    closed: state.closed,
    opened: state.opened,
    nextTicket: ticket === undefined ? state.nextTicket : nextTicket(ticket),
    memtable: state.memtable,
    log,
    tree: state.tree,
  };
}

/** Replaces the tree's state. A given `ticket` is marked as used. */
export const withTree = (state: StorageState, tree: TreeState, ticket?: Ticket): StorageState => ({
  config: state.config,
  wire: state.wire,
  identity: state.identity,
  closed: state.closed,
  opened: state.opened,
  nextTicket: ticket === undefined ? state.nextTicket : nextTicket(ticket),
  memtable: state.memtable,
  log: state.log,
  tree: shaped(tree),
});

/**
 * Raises the feature level. It is durable before the next batch of the log is. Tables may then be
 * due for a newer format.
 */
export function withLevel(state: StorageState, level: FeatureLevel): StorageState {
  if (level <= state.log.level) return state;
  return withTree(withLog(state, { ...state.log, level }), { ...state.tree, settled: false });
}
