/**
 * A leader's replication progress and flow control for one peer.
 *
 *     probe      one append at a time, until the index where the logs match is found
 *     replicate  appends are pipelined, up to the inflight limits
 *     snapshot   no appends, until the peer has the snapshot
 *
 * An accepted append leads from probe to replicate, and a rejected or lost one back. A peer that
 * needs compacted entries is in snapshot.
 */
import type { LogIndex, PeerId } from "../base/ids.ts";
import { unreachable } from "../base/assert.ts";
import { maxIndex, nextIndex } from "../base/ids.ts";

export interface Progress {
  readonly peer: PeerId;
  readonly state: "probe" | "replicate" | "snapshot";
  /**
   * Highest index known to be durable on the member and equal to the leader's log. It falls in a
   * term only if the member has lost entries.
   */
  readonly matched: LogIndex;
  /** The next entry to send. */
  readonly next: LogIndex;
  /** Probe: an append is in flight, and neither it nor a heartbeat has been answered. */
  readonly waiting: boolean;
  /** Replicate: the unanswered appends with entries, oldest first, as (last index, bytes) pairs. */
  readonly inflight: readonly number[];
  readonly inflightBytes: number;
  /** Snapshot: the minimum index of the snapshot; 0 in other states. */
  readonly pendingSnapshot: LogIndex;
  /** The commit index in the latest append sent. */
  readonly commitSent: LogIndex;
  /** When anything last came from the member, on the leader's clock. Check-quorum counts by it. */
  readonly heardMs: number;
  /** The latest `sentAt` that the member has echoed. */
  readonly echoedMs: number;
  /** Whether `matched` rose at `heardMs`. A request of that same instant may be the older one. */
  readonly hasJustMatched: boolean;
  /** Until when the member's promises count towards the lease. */
  readonly leaseUntilMs: number;
  /** The epoch in which the member's store supports this leader (`quiescence.ts`); 0 for none. */
  readonly supportEpoch: number;
  /** The latest read-index round that the member has confirmed. */
  readonly round: number;
  /** When the member last said that it has lost its data, on the leader's clock. */
  readonly dataLostMs: number;
}

/** A `Progress` that the current step has copied, and may modify. */
export type MutableProgress = { -readonly [K in keyof Progress]: Progress[K] };

/** Earlier than any clock reading. */
export const NEVER_MS: number = Number.MIN_SAFE_INTEGER;

/** The progress of a peer that is new to this leader. */
export function newProgress(peer: PeerId, next: LogIndex, nowMs: number): MutableProgress {
  return {
    peer,
    state: "probe",
    matched: 0 as LogIndex,
    next,
    waiting: false,
    inflight: NO_INFLIGHT,
    inflightBytes: 0,
    pendingSnapshot: 0 as LogIndex,
    commitSent: 0 as LogIndex,
    // The member counts as just heard, so it has a whole election timeout to respond.
    heardMs: nowMs,
    echoedMs: NEVER_MS,
    hasJustMatched: false,
    leaseUntilMs: NEVER_MS,
    supportEpoch: 0,
    round: 0,
    dataLostMs: NEVER_MS,
  };
}

const NO_INFLIGHT: readonly number[] = [];

export function copyProgress(progress: Progress): MutableProgress {
  return {
    peer: progress.peer,
    state: progress.state,
    matched: progress.matched,
    next: progress.next,
    waiting: progress.waiting,
    inflight: progress.inflight,
    inflightBytes: progress.inflightBytes,
    pendingSnapshot: progress.pendingSnapshot,
    commitSent: progress.commitSent,
    heardMs: progress.heardMs,
    echoedMs: progress.echoedMs,
    hasJustMatched: progress.hasJustMatched,
    leaseUntilMs: progress.leaseUntilMs,
    supportEpoch: progress.supportEpoch,
    round: progress.round,
    dataLostMs: progress.dataLostMs,
  };
}

/**
 * True if the peer recently requested a snapshot. It does so at each heartbeat until it has one.
 */
export const hasLostData = ({ dataLostMs }: Progress, nowMs: number, electionMs: number): boolean =>
  nowMs - dataLostMs < electionMs;

/** True if the peer is in replicate, and no append has carried `commit` to it yet. */
export const lacksCommit = ({ state, commitSent }: Progress, commit: LogIndex): boolean =>
  state === "replicate" && commitSent < commit;

/** The inflight limits for one peer. */
export interface Window {
  readonly maxInflightMessages: number;
  readonly maxInflightBytes: number;
}

/** True if no entries may be sent now. */
export function isPaused(progress: Progress, window: Window): boolean {
  switch (progress.state) {
    case "probe":
      return progress.waiting;
    case "replicate":
      return (
        progress.inflight.length >= 2 * window.maxInflightMessages ||
        progress.inflightBytes >= window.maxInflightBytes
      );
    case "snapshot":
      return true;
    default:
      return unreachable(progress.state);
  }
}

/** Notes an append up to `last` with `bytes` of entries. */
export function sent(progress: MutableProgress, last: LogIndex, bytes: number): void {
  if (progress.state === "replicate") {
    progress.next = nextIndex(last);
    const { inflight } = progress;
    progress.inflight = inflight.length === 0 ? [last, bytes] : [...inflight, last, bytes];
    progress.inflightBytes += bytes;
  } else {
    progress.waiting = true;
  }
}

/** Records that the peer's log matches up to `index`. Returns true if `matched` advanced. */
export function acknowledged(progress: MutableProgress, index: LogIndex): boolean {
  const news = index > progress.matched;
  if (news) progress.matched = index;
  progress.next = maxIndex(progress.next, nextIndex(index));
  let first = 0;
  let bytes = progress.inflightBytes;
  const { inflight } = progress;
  while (first < inflight.length && inflight[first]! <= index) {
    bytes -= inflight[first + 1]!;
    first += 2;
  }
  if (first > 0) {
    progress.inflight = first === inflight.length ? NO_INFLIGHT : inflight.slice(first);
    progress.inflightBytes = bytes;
  }
  return news;
}

/** Starts probing at `next`. */
export function becomeProbe(progress: MutableProgress, next: LogIndex): void {
  progress.state = "probe";
  progress.next = maxIndex(next, nextIndex(progress.matched));
  progress.waiting = false;
  progress.inflight = NO_INFLIGHT;
  progress.inflightBytes = 0;
  progress.pendingSnapshot = 0 as LogIndex;
}

/** Starts pipelining after the matched index. */
export function becomeReplicate(progress: MutableProgress): void {
  becomeProbe(progress, nextIndex(progress.matched));
  progress.state = "replicate";
}

/** Waits for a snapshot at or above `atLeast`. */
export function becomeSnapshot(progress: MutableProgress, atLeast: LogIndex): void {
  becomeProbe(progress, progress.next);
  progress.state = "snapshot";
  progress.pendingSnapshot = atLeast;
}
