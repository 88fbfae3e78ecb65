/**
 * The data behind the HTML view of a run. Lists are stored as columns. Times are virtual
 * microseconds since the start, or in a deployment since the end of its setup.
 */
import type { Line } from "../../base/trace/trace.ts";

/** Raised where the shape changes; a page shows timelines of its own version only. */
export const TIMELINE_VERSION = 3;

export interface Timeline {
  readonly version: number;
  readonly scenario: string;
  readonly seed: string;
  readonly trace: string;
  readonly events: number;
  readonly endUs: number;
  /** When faults ended, if they did. */
  readonly healedUs: number | undefined;
  /** Servers first, then clients; a node's place is its number. */
  readonly nodes: readonly TimelineNode[];
  /** Texts that columns refer to by their place. */
  readonly words: readonly string[];
  readonly messages: MessageColumns;
  readonly calls: CallColumns;
  readonly operations: OperationColumns;
  readonly statuses: StatusColumns;
  readonly states: StateColumns;
  readonly clocks: ClockColumns;
  readonly faults: readonly TimelineFault[];
  readonly lines: readonly Line[];
  readonly violation: TimelineViolation | undefined;
  /** Set for a deployment whose setup has ended. */
  readonly rehearsal?: TimelineRehearsal;
  /** Oldest rows that were given up because there were too many, by kind. */
  readonly leftOut: { readonly messages: number; readonly calls: number; readonly states: number };
}

export interface TimelineNode {
  readonly name: string;
  readonly kind: "store" | "placement" | "client";
  /** Set for a client that runs a user's code. */
  readonly isApplication?: boolean;
  /** In a deployment, where the node is. A client has no host. */
  readonly zone?: string | undefined;
  readonly host?: string | undefined;
}

export interface TimelineStretch {
  readonly beginUs: number;
  readonly endUs: number;
}

/** What a deployment's report says. */
export interface TimelineRehearsal {
  /** `stretch` is what the figure has measured, if that is one stretch of time. */
  readonly figures: readonly {
    readonly name: string;
    readonly text: string;
    readonly stretch?: TimelineStretch | undefined;
  }[];
  /** When the calls of the prober `node` waited. */
  readonly outages: readonly (TimelineStretch & {
    readonly node: number;
    readonly calls: "writes" | "reads";
    readonly text: string;
  })[];
  readonly skipped: readonly (TimelineStretch & { readonly text: string })[];
  readonly verdicts: readonly string[];
}

/** The messages, in the order in which they were sent. */
export interface MessageColumns {
  readonly sentUs: readonly number[];
  readonly from: readonly number[];
  readonly to: readonly number[];
  /** Index into `words`. */
  readonly type: readonly number[];
  /** The Raft group it is about: a region, 0 for the placement driver; -1 where it is of none. */
  readonly group: readonly number[];
  /** The Raft term it carries; -1 for none. */
  readonly term: readonly number[];
  /** The call it is part of; 0 for none. */
  readonly call: readonly number[];
  /** How long it takes to arrive; -1 where it is lost. */
  readonly delayUs: readonly number[];
  /** Further copies: the message's row, and how long that copy takes. */
  readonly copyOf: readonly number[];
  readonly copyDelayUs: readonly number[];
}

/** How a call ended, as its caller knows it. */
export type CallEnd = (typeof CALL_ENDS)[number];

export const CALL_ENDS = ["open", "answered", "error", "refused", "lost", "cancelled"] as const;

/** The calls, in the order in which they began. */
export interface CallColumns {
  readonly id: readonly number[];
  readonly beginUs: readonly number[];
  /** -1 while it is open. */
  readonly lastsUs: readonly number[];
  readonly from: readonly number[];
  readonly to: readonly number[];
  /** Index into `words`. */
  readonly method: readonly number[];
  readonly group: readonly number[];
  /** A place in `CALL_ENDS`. */
  readonly end: readonly number[];
  /** The error, as an index into `words`; the empty string for none. */
  readonly note: readonly number[];
}

/** `refused` means certainly not carried out. A user's operation `threw` an error of its own. */
export const OPERATION_ENDS = ["answered", "refused", "outcome unknown", "threw"] as const;

/** Client operations. One may take several calls. */
export interface OperationColumns {
  readonly beginUs: readonly number[];
  /** -1 where no answer ever came. */
  readonly lastsUs: readonly number[];
  /** A node. */
  readonly client: readonly number[];
  /** Operation, key and result, as an index into `words`. */
  readonly text: readonly number[];
  /** An index into `OPERATION_ENDS`. */
  readonly end: readonly number[];
}

export type Status = (typeof STATUSES)[number];

export const STATUSES = ["up", "paused", "down", "broken", "lost", "removed", "not added"] as const;

/** Whether there is no process. */
export const isDown = (status: Status | undefined): boolean =>
  status !== undefined && status !== "up" && status !== "paused";

/** Changes of processes' status. */
export interface StatusColumns {
  readonly timeUs: readonly number[];
  readonly node: readonly number[];
  /** A place in `STATUSES`. */
  readonly status: readonly number[];
}

export type MemberRole = (typeof ROLES)[number];

export const ROLES = ["follower", "pre_candidate", "candidate", "leader", "gone"] as const;

/** A member of a Raft group, each time that something about it changes. */
export interface StateColumns {
  readonly timeUs: readonly number[];
  readonly node: readonly number[];
  readonly group: readonly number[];
  /** A place in `ROLES`. */
  readonly role: readonly number[];
  readonly term: readonly number[];
  /** The peer that it takes for the leader; 0 for nobody. */
  readonly leader: readonly number[];
  readonly commit: readonly number[];
  readonly applied: readonly number[];
  /** 1 where it holds the lease by its own clock. */
  readonly lease: readonly number[];
}

/** How far servers' wall clocks are off, each time that it has changed by some milliseconds. */
export interface ClockColumns {
  readonly timeUs: readonly number[];
  readonly node: readonly number[];
  /** Positive where the clock is ahead. */
  readonly offsetUs: readonly number[];
}

export interface TimelineFault {
  readonly type: string;
  readonly timeUs: number;
  /** When it was undone; equal to its start if instantaneous. */
  readonly endUs: number;
  readonly text: string;
  /** The nodes that it names. */
  readonly nodes: readonly number[];
}

export interface TimelineViolation {
  readonly check: string;
  /** When it happened. */
  readonly timeUs: number;
  /** When a check found it: for histories of clients that is at the end of the run. */
  readonly foundUs: number;
  readonly text: string;
  readonly detail: string | undefined;
  /** The nodes at which it shows, at `timeUs`. */
  readonly nodes: readonly number[];
  /** The Raft group it is about: a region, 0 for the placement driver; -1 where it is of none. */
  readonly group: number;
  /** The client operations that contradict each other. */
  readonly operations: readonly TimelineOperation[];
  /**
   * The violation's causal past: for each node, the latest moment that can have influenced it, or
   * -1 if none can have.
   */
  readonly cutUs: readonly number[];
}

/** An operation of a client, up to the violation at most. */
export interface TimelineOperation {
  readonly node: number;
  readonly beginUs: number;
  readonly endUs: number;
}
