/** What a store measures for the placement driver's schedulers: request flow and disk latency. */
import type { Key } from "../../base/bytes.ts";
import type { Ticket } from "../../base/ids.ts";
import * as idMap from "../../base/id-map.ts";

export interface Load {
  /** Since the last tick, newest first. */
  readonly events: FlowEvent | undefined;
  readonly window: FlowWindow;
  readonly health: Health;
}

export interface FlowEvent {
  /** `result` is the reply to an open read, and has no region. */
  readonly type: "raw_read" | "read" | "write" | "result";
  /** Links a read whose reply is not in this event to the later event with that reply. */
  readonly ticket: Ticket | undefined;
  readonly region: number;
  /** Consecutive writes or answered gets of one region and step share an event. */
  readonly requests: number;
  /** The first key of each read, if the region is a candidate for a split. */
  readonly firstKeys: readonly Key[] | undefined;
  readonly keys: number;
  readonly bytes: number;
  readonly previous: FlowEvent | undefined;
}

export interface Counters {
  readonly region: number;
  reads: number;
  readKeys: number;
  readBytes: number;
  writes: number;
  writtenKeys: number;
  writtenBytes: number;
}

/** The flow since it was last reported. */
export interface FlowWindow {
  readonly sinceMs: number | undefined;
  readonly regions: idMap.IdMap<Readonly<Counters>>;
  /** The regions of reads that are not answered yet. */
  readonly openReads: ReadonlyMap<Ticket, number>;
  /** By region: those whose reads exceed a split threshold. */
  readonly candidates: ReadonlyMap<number, SplitCandidate>;
}

export interface SplitCandidate {
  readonly sinceMs: number;
  /** The stored keys of recent reads. */
  readonly samples: readonly Key[];
}

export interface Health {
  /** The score ranges from 1 to 100. */
  readonly slowScore: number;
  readonly inspections: number;
  readonly inspectedAt: number;
  /** The oldest log write that was not durable at the last inspection. */
  readonly awaited: Ticket | undefined;
  /** Counts the inspections of this round that have timed out. */
  readonly timeouts: number;
  /** The oldest read and the oldest log write in flight. */
  readonly read: Wait | undefined;
  readonly write: Wait | undefined;
}

/** How long a disk operation has been the oldest of its kind. */
export interface Wait {
  readonly ticket: Ticket;
  readonly ms: number;
  readonly isHung: boolean;
}

export const noLoad = (): Load => ({
  events: undefined,
  window: {
    sinceMs: undefined,
    regions: idMap.empty(),
    openReads: new Map(),
    candidates: new Map(),
  },
  health: {
    slowScore: 1,
    inspections: 0,
    inspectedAt: Number.NEGATIVE_INFINITY,
    awaited: undefined,
    timeouts: 0,
    read: undefined,
    write: undefined,
  },
});
