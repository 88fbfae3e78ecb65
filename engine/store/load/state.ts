/** What a store measures for the placement driver's schedulers: request flow and disk latency. */
import type { Cores } from "../types.ts";
import type { Key } from "../../base/bytes.ts";
import type { RegionId, Ticket } from "../../base/ids.ts";
import * as idMap from "../../base/id-map.ts";
import type { TikvCall } from "../../protocol/services.ts";

export interface Load {
  /** Since the last tick, newest first. */
  readonly events: FlowEvent | undefined;
  readonly window: FlowWindow;
  readonly health: Health;
}

export interface FlowEvent {
  /** `result` is the reply to an open read, and has no region. */
  readonly type: "read" | "write" | "result";
  /** Links a read whose reply is not in this event to the later event with that reply. */
  readonly ticket: Ticket | undefined;
  readonly region: number;
  /** Consecutive writes or answered gets of one region and step share an event. */
  readonly requests: number;
  /** The requests, if the region is a candidate for a split. */
  readonly calls: readonly TikvCall[] | undefined;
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
  /** By region: those whose requests are sampled. */
  readonly candidates: ReadonlyMap<number, SplitCandidate>;
  /** The remaining fields describe the earlier windows, not the current one. */
  readonly processor: ProcessorUse | undefined;
  readonly hotspots: readonly Hotspot[];
  /** See `checkCores`. */
  readonly needsCores: boolean;
}

export interface ProcessorUse {
  /** The tick's `busyMs` when the window began. */
  readonly busyMs: number;
  /** A moving average, from 0 to 1. */
  readonly utilization: number;
  readonly saturatedSinceMs: number | undefined;
  /** For how long the load has been far from causing a split. */
  readonly lightMs: number;
  readonly cores: Cores | undefined;
}

export interface SplitCandidate {
  /** Since when the region's reads exceed a split threshold. */
  readonly readSinceMs: number | undefined;
  /** The region's flow in the last complete window. */
  readonly flow: Readonly<Counters>;
  /** Recent requests, oldest first, and the size of their keys. */
  readonly samples: readonly Sample[];
  readonly bytes: number;
  /** Also counts the samples that have been dropped. */
  readonly taken: number;
}

/** A request. Its keys are as stored: memcomparable, unless `isRaw`. */
export interface Sample {
  readonly type: "get" | "scan" | "write" | "one_phase_commit";
  /** What it does to `key`, unless it only reads, locks or commits it. */
  readonly mutation?: "put" | "delete" | undefined;
  readonly isRaw: boolean;
  /** Any one of its keys, the least and the greatest. A range counts as its start key. */
  readonly key: Key;
  readonly first: Key;
  readonly last: Key;
  readonly keys: number;
  /** The size of the values that it writes. */
  readonly bytes: number;
}

export interface Hotspot {
  readonly regionId: RegionId;
  /** `ascending` includes descending keys. No encoded key divides a `raw_prefix`. */
  readonly kind: "hot_key" | "ascending" | "raw_prefix";
  /** The hot key, or a recent one of the sequence, as stored: memcomparable, unless `isRaw`. */
  readonly key: Key;
  readonly isRaw: boolean;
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
    processor: undefined,
    hotspots: [],
    needsCores: false,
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
