/**
 * What the checkers of published values remember (sim/checkers/README.md). All of it is mutable.
 */
import type { Ticket } from "../../engine/base/ids.ts";
import type { PlacementState } from "../../engine/placement/state.ts";
import type { TikvCall } from "../../engine/protocol/services.ts";
import type { StorageState } from "../../engine/storage/state.ts";
import type { World, Machine } from "../kernel/world.ts";
import { type PerRun, perRun } from "../kernel/run-state.ts";

/** The reads that must see every commit at or below their timestamp. */
export type TimestampedRead = Extract<
  TikvCall,
  { method: "KvGet" | "KvBatchGet" | "KvScan" | "Coprocessor" | "KvScanLock" }
>;

export interface Published {
  /** By region; 0 is PD. */
  readonly groups: Map<number, GroupRecord>;
  readonly processes: Map<Machine, ProcessRecord>;
  /** The greatest timestamp that PD has issued, and all ids. */
  issuedTs: bigint;
  /** The greatest timestamp that PD had issued before an older copy of it was put back. */
  lostTs?: bigint;
  /** Identifies the bootstrapped cluster that has issued `issuedTs`. */
  clusterId?: bigint | undefined;
  readonly issuedIds: Set<number>;
  /** The greatest transaction safe point that PD has applied. */
  txnSafePoint: bigint;
  /** The greatest `min-resolved-ts` that PD has shown. */
  minResolvedTs: bigint;
}

export interface GroupRecord {
  /** The highest commit index of any peer. */
  commit: number;
  /** The responses, by peer and term. */
  readonly responses: Map<number, Map<number, Responses>>;
  /** `commit` when a follower asked for a read index, by peer, term and ticket. */
  readonly readFloors: Map<string, number>;
  /** The range of each version and the peers of each `conf_ver`. */
  readonly epochs: Map<string, string>;
  /** By term: a timestamp that its leader's calculated commit timestamps must exceed. */
  readonly readTs: Map<number, bigint>;
  /** The latest reads above their store's `max_ts`. These bind only commits of their own keys. */
  readonly recentReads: TimestampedRead[];
  /** The last resolved timestamp that was checked. */
  resolved: object | undefined;
}

/** What a peer has sent in one term: its vote, and the greatest values that it has acknowledged. */
export interface Responses {
  vote: number;
  readonly preVotes: Set<number>;
  index: number;
  round: number;
  sentAt: number;
}

/** Lasts until the process ends. */
export interface ProcessRecord {
  readonly incarnation: number;
  /** Requests to a store that have no reply yet, cancelled ones included. */
  readonly requests: Map<Ticket, OpenRequest>;
  /** The log's groups as of the last write that the disk has completed. */
  synced: StorageState["log"]["groups"] | undefined;
  /** Monotonic time of the last audit, and what it found past its deadline. */
  auditedMs: number;
  overdue: ReadonlySet<string>;
  /** When the process last ticked and last ticked late, and until when it counts as overloaded. */
  readonly ticks: { lastMs: number | undefined; lateMs: number; overloadedUntilMs: number };
  auditedPlacement: PlacementState | undefined;
  /** Open reads of PD and duplicate detections: their group's commit index when they arrived. */
  readonly readFloors: Map<Ticket, { readonly region: number; readonly commit: number }>;
}

/** A request, and the state at its arrival. */
export interface OpenRequest {
  readonly call: TikvCall;
  /** Monotonic. */
  readonly arrivedMs: number;
  /** The store led the region at the start or the end of the step in which it arrived. */
  readonly isAtLeader: boolean;
  /** The peer, the term and the commit index are those of the store's replica. */
  readonly peer: number | undefined;
  readonly term: number | undefined;
  readonly commit: number;
  readonly issuedTs: bigint;
  readonly safePoint: bigint;
}

export const publishedOf: PerRun<Published> = perRun(() => ({
  groups: new Map(),
  processes: new Map(),
  issuedTs: 0n,
  issuedIds: new Set(),
  txnSafePoint: 0n,
  minResolvedTs: 0n,
}));

export const groupRecord = (world: World, region: number): GroupRecord =>
  publishedOf(world).groups.getOrInsertComputed(region, () => ({
    commit: 0,
    responses: new Map(),
    readFloors: new Map(),
    epochs: new Map(),
    readTs: new Map(),
    recentReads: [],
    resolved: undefined,
  }));

export function responsesOf({ responses }: GroupRecord, peer: number, term: number): Responses {
  const byTerm = responses.getOrInsertComputed(peer, () => new Map());
  const sentAt = Number.MIN_SAFE_INTEGER;
  return byTerm.getOrInsertComputed(term, () => ({
    vote: 0,
    preVotes: new Set(),
    index: 0,
    round: 0,
    sentAt,
  }));
}

export function processRecord(world: World, machine: Machine): ProcessRecord {
  const { incarnation } = machine;
  const published = publishedOf(world);
  let record = published.processes.get(machine);
  if (record?.incarnation !== incarnation) {
    record = {
      incarnation,
      requests: new Map(),
      synced: undefined,
      auditedMs: 0,
      ticks: { lastMs: undefined, lateMs: -Infinity, overloadedUntilMs: -Infinity },
      overdue: new Set(),
      auditedPlacement: undefined,
      readFloors: new Map(),
    };
    published.processes.set(machine, record);
  }
  return record;
}
