/**
 * What a replica knows of the merge that its region takes part in, and how that is encoded in
 * apply states and snapshots: `[phase, other region (metapb.Region bytes)]`.
 */
import { EMPTY_KEY } from "../base/bytes.ts";
import type { LogIndex, PeerId } from "../base/ids.ts";
import { expectBytes, expectChoice, expectTuple, malformed } from "../base/wire.ts";
import { PeerRole, Region } from "../protocol/gen/metapb.ts";
import { epochOf } from "./descriptor.ts";

/** Stored by position. */
const PHASES = ["prepared", "sealed", "reserved"] as const;

/** The replicated part: a function of the applied log. */
export interface MergeState {
  /**
   * `prepared`: a source that serves nothing and can still roll back. `sealed`: a source that will
   * be merged. `reserved`: a target that keeps its range and stores until the source has decided.
   */
  readonly phase: (typeof PHASES)[number];
  /** The target of a source, or the prepared source of a target. */
  readonly other: Region;
}

export interface Merging extends MergeState {
  /** The phase survives a restart without the log once the replica has flushed this index. */
  readonly index: LogIndex;
  /** Monotonic time at which this replica joined the merge. */
  readonly startedMs: number;
  /** Monotonic time at which a source last asked PD whether it still exists. */
  readonly checkedMs: number;
  /** On the source's leader: the peers that have sent `merge_ready`. */
  readonly ready: readonly PeerId[];
}

interface Participant {
  readonly region: Region;
  readonly merge: Merging | undefined;
  readonly flushed: LogIndex;
}

export function mergingFrom(
  state: MergeState | undefined,
  index: LogIndex,
  nowMs: number,
): Merging | undefined {
  if (state === undefined) return undefined;
  const { phase, other } = state;
  return { phase, other, index, startedMs: nowMs, checkedMs: nowMs, ready: [] };
}

export const isMergeSource = ({ merge }: Participant): boolean =>
  merge !== undefined && merge.phase !== "reserved";

export const isMergeFlushed = ({ merge, flushed }: Participant): boolean =>
  merge !== undefined && flushed >= merge.index;

/** The version of a prepared source identifies one attempt to merge it. */
export const isReservedFor = ({ merge }: Participant, source: Region): boolean =>
  merge?.phase === "reserved" &&
  merge.other.id === source.id &&
  epochOf(merge.other).version === epochOf(source).version;

export const endsAtStartOf = (left: Region, right: Region): boolean =>
  left.endKey !== EMPTY_KEY && left.endKey === right.startKey;

/** True for adjacent regions on the same stores, outside flashbacks and joint configurations. */
export function areMergeable(a: Region, b: Region): boolean {
  return (
    (endsAtStartOf(a, b) || endsAtStartOf(b, a)) &&
    isStable(a) &&
    isStable(b) &&
    a.peers.length === b.peers.length &&
    a.peers.every(({ storeId }) => b.peers.some((peer) => peer.storeId === storeId))
  );
}

const isStable = ({ isInFlashback, peers }: Region): boolean =>
  !isInFlashback && peers.every(({ role }) => role === PeerRole.Voter || role === PeerRole.Learner);

/** The fields to append to a tuple: none outside a merge, which keeps the format of level 1. */
export const mergeFields = (state: MergeState | undefined): readonly unknown[] =>
  state === undefined ? [] : [[PHASES.indexOf(state.phase), Region.encode(state.other)]];

export function readMergeState(value: unknown): MergeState | undefined {
  if (value === undefined) return undefined;
  const [phase, bytes] = expectTuple(value, 2, "merge state");
  const other = Region.decode(expectBytes(bytes, "merge state"));
  if (!other.ok || other.value.regionEpoch === undefined) {
    return malformed("merge state: not a region");
  }
  return { phase: PHASES[expectChoice(phase, [0, 1, 2], "merge phase")], other: other.value };
}
