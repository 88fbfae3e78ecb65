/**
 * The log's in-memory index of one Raft group: its hard state, its truncated state, and which
 * segment holds which entries. These determine the segments that it still needs.
 *
 * The same rules validate a record when it is written, where a violation is a bug, and when it is
 * replayed, where a violation is corruption.
 */
import { unreachable } from "../../base/assert.ts";
import { LogIndex, PeerId, Term, maxIndex, previousIndex } from "../../base/ids.ts";
import type { RegionId } from "../../base/ids.ts";
import type { Entry, HardState } from "../../raft/types.ts";
import type { LogRecord } from "../types.ts";

/** Entries `first` to `last` lie in `segment`. */
export interface Span {
  readonly first: LogIndex;
  readonly last: LogIndex;
  readonly segment: number;
}

/** Index and term of the last entry that has been compacted away. */
export interface Truncated {
  readonly index: LogIndex;
  readonly term: Term;
}

export interface GroupLog {
  readonly region: RegionId;
  readonly hardState: HardState;
  readonly truncated: Truncated;
  /** The index of the group's `begin` record. Truncation up to it needs no flushed apply state. */
  readonly begun: LogIndex;
  /**
   * Index before the first entry. Differs from `truncated.index` only while it is not `anchored`.
   */
  readonly base: LogIndex;
  /** Index of the last entry; `base` where there is none. */
  readonly last: LogIndex;
  /** Ascending and contiguous. */
  readonly spans: readonly Span[];
  /** A snapshot that no flushed apply state is known to cover yet. */
  readonly snapshot: { readonly index: LogIndex; readonly segment: number } | undefined;
  /** Set if the replica was destroyed, and only hard states have followed. */
  readonly tombstone: Uint8Array | undefined;
  /**
   * The segments with the newest hard state, and with the newest truncation or tombstone; 0 where
   * there is nothing to keep.
   */
  readonly hardStateIn: number;
  readonly truncatedIn: number;
  /**
   * False during the replay of a log whose first segments were deleted: entries may be missing that
   * later records truncate or replace. After the replay, `base` must equal `truncated.index`.
   */
  readonly anchored: boolean;
}

export type Validated =
  | { readonly ok: true; readonly group: GroupLog }
  /** `detail` says why the record is invalid. */
  | { readonly ok: false; readonly detail: string };

export const NO_HARD_STATE: HardState = { term: Term(0), vote: PeerId(0), commit: LogIndex(0) };
const NOTHING_TRUNCATED: Truncated = { index: LogIndex(0), term: Term(0) };

/**
 * Copies the group with a fixed field order, for one V8 shape
 * (docs/design/architecture.md#object-shapes).
 */
const shaped = (group: GroupLog): GroupLog => ({
  region: group.region,
  hardState: group.hardState,
  truncated: group.truncated,
  begun: group.begun,
  base: group.base,
  last: group.last,
  spans: group.spans,
  snapshot: group.snapshot,
  tombstone: group.tombstone,
  hardStateIn: group.hardStateIn,
  truncatedIn: group.truncatedIn,
  anchored: group.anchored,
});

/** The state of a group without records. */
export function unknownGroup(region: RegionId, anchored: boolean): GroupLog {
  return {
    region,
    hardState: NO_HARD_STATE,
    truncated: NOTHING_TRUNCATED,
    begun: LogIndex(0),
    base: LogIndex(0),
    last: LogIndex(0),
    spans: [],
    snapshot: undefined,
    tombstone: undefined,
    hardStateIn: 0,
    truncatedIn: 0,
    anchored,
  };
}

/** The group after `record`, which lies in `segment`. */
export function withRecord(group: GroupLog, record: LogRecord, segment: number): Validated {
  if (record.type === "append") return appended(group, record.hardState, record.entries, segment);
  const validated = validate(group, record, segment);
  return validated.ok ? { ok: true, group: shaped(validated.group) } : validated;
}

function validate(
  group: GroupLog,
  record: Exclude<LogRecord, { readonly type: "append" }>,
  segment: number,
): Validated {
  switch (record.type) {
    case "compact":
      return compacted(group, { index: record.index, term: record.term }, segment);
    case "begin":
      return began(group, { index: record.index, term: record.term }, segment);
    case "restore": {
      const { index, term } = record.metadata;
      return {
        ok: true,
        group: {
          ...unknownGroup(group.region, true),
          hardState: record.hardState,
          truncated: { index, term },
          base: index,
          last: index,
          snapshot: { index, segment },
          hardStateIn: segment,
          truncatedIn: segment,
        },
      };
    }
    case "destroy": {
      const fresh = unknownGroup(group.region, true);
      return { ok: true, group: { ...fresh, tombstone: record.meta, truncatedIn: segment } };
    }
    default:
      return unreachable(record);
  }
}

/** Records that rewrite the group's metadata that lies in the segments before `oldest`. */
export function rewriteRecords(group: GroupLog, oldest: number): LogRecord[] {
  const { region, hardState, truncated, tombstone } = group;
  const records: LogRecord[] = [];
  const truncatedGoes = group.truncatedIn !== 0 && group.truncatedIn < oldest;
  const hardStateGoes = group.hardStateIn !== 0 && group.hardStateIn < oldest;
  if (tombstone !== undefined && truncatedGoes) {
    records.push({ type: "destroy", region, meta: tombstone });
  }
  if (hardStateGoes || (records.length > 0 && group.hardStateIn !== 0)) {
    records.push({ type: "append", region, hardState, entries: [] });
  }
  if (tombstone === undefined && truncatedGoes) {
    const type = truncated.index === group.begun ? "begin" : "compact";
    records.push({ type, region, index: truncated.index, term: truncated.term });
  }
  return records;
}

/** The segments that hold entries or a snapshot of the group: they must stay. */
export function heldSegments(group: GroupLog): readonly number[] {
  const segments = group.spans.map((span) => span.segment);
  const snapshot = group.snapshot?.segment;
  if (snapshot !== undefined && !segments.includes(snapshot)) segments.push(snapshot);
  return segments;
}

function appended(
  group: GroupLog,
  hardState: HardState | undefined,
  entries: readonly Entry[],
  segment: number,
): Validated {
  const start = entries[0];
  if (start === undefined) {
    if (hardState === undefined) return { ok: true, group };
    return { ok: true, group: shaped({ ...group, hardState, hardStateIn: segment }) };
  }
  for (let i = 1; i < entries.length; i++) {
    if (entries[i]!.index !== start.index + i) {
      return invalid(group, `entry ${entries[i]!.index} follows entry ${entries[i - 1]!.index}`);
    }
  }
  const first = start.index;
  if (first <= group.truncated.index) {
    return invalid(group, `entry ${first} is written over the truncated ${group.truncated.index}`);
  }
  // Without an anchor, the first entries replayed, or entries from further back, set the base.
  const goesOn = group.anchored || (group.spans.length > 0 && first > group.base);
  if (goesOn && first > group.last + 1) {
    return invalid(group, `entries ${group.last + 1} to ${first - 1} are missing`);
  }
  const base = goesOn ? group.base : previousIndex(first);
  const last = LogIndex(first + entries.length - 1);
  return {
    ok: true,
    group: {
      region: group.region,
      hardState: hardState ?? group.hardState,
      truncated: group.truncated,
      begun: group.begun,
      base,
      last,
      spans: withSpan(goesOn ? group.spans : [], spanOf(first, last, segment)),
      snapshot: group.snapshot,
      tombstone: undefined,
      hardStateIn: hardState === undefined ? group.hardStateIn : segment,
      truncatedIn: group.tombstone === undefined ? group.truncatedIn : 0,
      anchored: group.anchored || base === group.truncated.index,
    },
  };
}

const spanOf = (first: LogIndex, last: LogIndex, segment: number): Span => ({
  first,
  last,
  segment,
});

/** Adds a span, which replaces all entries from its first index on. */
function withSpan(spans: readonly Span[], added: Span): readonly Span[] {
  const only = spans.length === 1 ? spans[0]! : undefined;
  if (only?.segment === added.segment && only.first < added.first)
    return [spanOf(only.first, added.last, added.segment)];
  const kept: Span[] = [];
  for (const span of spans) {
    if (span.first >= added.first) break;
    kept.push(
      span.last < added.first ? span : spanOf(span.first, previousIndex(added.first), span.segment),
    );
  }
  const before = kept[kept.length - 1];
  if (before?.segment === added.segment)
    kept[kept.length - 1] = spanOf(before.first, added.last, added.segment);
  else kept.push(added);
  return kept;
}

/** Every replay of the split logs `begin` again, so it has no effect on a group that has begun. */
function began(group: GroupLog, truncated: Truncated, segment: number): Validated {
  if (group.begun >= truncated.index || group.truncated.index >= truncated.index) {
    return { ok: true, group };
  }
  if (group.anchored && group.spans.length > 0) {
    return invalid(group, `it begins at ${truncated.index}, and has entries already`);
  }
  const base = group.spans.length > 0 ? group.base : truncated.index;
  return {
    ok: true,
    group: {
      ...group,
      truncated,
      begun: truncated.index,
      base,
      last: maxIndex(group.last, base),
      tombstone: undefined,
      truncatedIn: segment,
      // If this record is a rewrite, entries between it and the next ones may be missing.
      anchored: group.anchored || (group.spans.length > 0 && base === truncated.index),
    },
  };
}

function compacted(group: GroupLog, truncated: Truncated, segment: number): Validated {
  const { index } = truncated;
  if (index < group.truncated.index) return { ok: true, group };
  const lastIsKnown = group.anchored || group.spans.length > 0;
  if (lastIsKnown && index > group.last) {
    return invalid(group, `it is truncated at ${index}, after its last entry ${group.last}`);
  }
  const spans: Span[] = [];
  for (const span of group.spans) {
    if (span.last <= index) continue;
    spans.push(span.first > index ? span : spanOf(LogIndex(index + 1), span.last, span.segment));
  }
  const isHeld = group.snapshot !== undefined && group.snapshot.index > index;
  return {
    ok: true,
    group: {
      region: group.region,
      hardState: group.hardState,
      truncated,
      begun: group.begun,
      base: maxIndex(group.base, index),
      last: maxIndex(group.last, index),
      spans,
      snapshot: isHeld ? group.snapshot : undefined,
      tombstone: group.tombstone,
      hardStateIn: group.hardStateIn,
      truncatedIn: segment,
      anchored: group.anchored || (lastIsKnown && index >= group.base),
    },
  };
}

function invalid(group: GroupLog, what: string): Validated {
  return { ok: false, detail: `group ${group.region}: ${what}` };
}

/** A `destroy` record without a tombstone removes the group from the log. */
export const dropsGroup = (record: LogRecord): boolean =>
  record.type === "destroy" && record.meta.length === 0;
