/** The state of the log: pending records, the write in flight, the segments and the groups. */
import type { Ticket } from "../../base/ids.ts";
import * as idMap from "../../base/id-map.ts";
import type { DiskOperation, FileName } from "../disk.ts";
import type { Marker } from "../marker.ts";
import type { LogRecord } from "../types.ts";
import type { GroupLog } from "./group.ts";
import { BASE_LEVEL, type FeatureLevel, OLDEST_LEVEL } from "../../base/features.ts";

export interface LogState {
  /** Records that no write has taken yet, and the newest ticket among them. */
  readonly pending: readonly LogRecord[];
  readonly pendingTicket: Ticket | undefined;
  /** Whether a turn has ended since the first pending record, so that a batch may be written. */
  readonly due: boolean;
  /** The log lane's single write in flight. */
  readonly writing: LogWriting | undefined;
  /** Ascending; the last one is written to. Empty until the first write. */
  readonly segments: readonly Segment[];
  /** Segments before this one are not needed; some may still have to be removed. */
  readonly oldest: number;
  /** Number of the last batch that was handed to the disk. */
  readonly sequence: number;
  /** Checksum of that batch's frame; random before the first. */
  readonly chain: number;
  /** Checksum seed of the last segment. */
  readonly seed: number;
  /** The feature level of this node. The next batch starts a segment if the last one's is lower. */
  readonly level: FeatureLevel;
  readonly segmentLevel: FeatureLevel;
  /** As of the write in flight. */
  readonly marker: Marker | undefined;
  /** The log of each region. */
  readonly groups: idMap.IdMap<GroupLog>;
}

export interface Segment {
  readonly number: number;
  readonly file: FileName;
  /** In bytes, including the write in flight. */
  readonly size: number;
  /** How many groups have entries or a snapshot in it. */
  readonly holders: number;
  /** Set by `open` on a nearly full disk: the limit of the next segment's first preallocation. */
  readonly roomBytes?: number;
}

export type LogWriting =
  RepairsWriting | RecordsWriting | { readonly type: "removal"; readonly ticket: Ticket };

/** `refused`: the disk had no space. `again`: a retry is due. */
type Stage = "under_way" | "refused" | "again";

/** Repairs after `open`, of all files. */
export interface RepairsWriting {
  readonly type: "repairs";
  readonly ticket: Ticket;
  readonly operations: readonly DiskOperation[];
  readonly stage: Stage;
}

/** A batch that is being written, or waits for a retry because the disk was full. */
export interface RecordsWriting {
  readonly type: "records";
  readonly ticket: Ticket;
  /** The newest ticket that they complete. */
  readonly durable: Ticket | undefined;
  readonly operations: readonly DiskOperation[];
  /** The segment's file and size before the batch; undefined if the batch starts a segment. */
  readonly behind: { readonly file: FileName; readonly size: number } | undefined;
  readonly stage: Stage;
}

/** Whether the log waits for disk space. */
export const isRefused = ({ writing }: LogState): boolean =>
  writing !== undefined && writing.type !== "removal" && writing.stage !== "under_way";

export const emptyLog = (): LogState => ({
  pending: [],
  pendingTicket: undefined,
  due: false,
  writing: undefined,
  segments: [],
  oldest: 1,
  sequence: 0,
  chain: 0,
  seed: 0,
  level: OLDEST_LEVEL,
  segmentLevel: BASE_LEVEL,
  marker: undefined,
  groups: idMap.empty(),
});

/** The sequence number of the batch that holds, or will hold, the last record logged so far. */
export const sequenceOfNow = ({ pendingTicket, sequence }: LogState): number =>
  pendingTicket === undefined ? sequence : sequence + 1;

/** The last batch that is known to be durable. */
export const durableSequence = ({ writing, sequence }: LogState): number =>
  writing?.type === "records" ? sequence - 1 : sequence;

/** Replaces the queue. This and `withWriting` list all fields: a spread is ten times slower. */
export function withQueue(
  log: LogState,
  pending: readonly LogRecord[],
  pendingTicket: Ticket | undefined,
  due: boolean,
): LogState {
  return {
    pending,
    pendingTicket,
    due,
    writing: log.writing,
    segments: log.segments,
    oldest: log.oldest,
    sequence: log.sequence,
    chain: log.chain,
    seed: log.seed,
    level: log.level,
    segmentLevel: log.segmentLevel,
    marker: log.marker,
    groups: log.groups,
  };
}

/** Sets the write in flight, or clears it with `undefined`. */
export function withWriting(log: LogState, writing: LogWriting | undefined): LogState {
  return {
    pending: log.pending,
    pendingTicket: log.pendingTicket,
    due: log.due,
    writing,
    segments: log.segments,
    oldest: log.oldest,
    sequence: log.sequence,
    chain: log.chain,
    seed: log.seed,
    level: log.level,
    segmentLevel: log.segmentLevel,
    marker: log.marker,
    groups: log.groups,
  };
}

/** As `segmentLevel`: below every level, so nothing more is written to the last segment. */
export const CLOSED_SEGMENT: FeatureLevel = 0;
