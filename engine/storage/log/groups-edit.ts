/**
 * Applies a batch's records to the in-memory index of each group, and counts for each segment the
 * groups that still need it. It edits copies, and leaves its input unchanged.
 */
import { assert } from "../../base/assert.ts";
import type { LogIndex, RegionId } from "../../base/ids.ts";
import * as idMap from "../../base/id-map.ts";
import { heldSegments, rewriteRecords, unknownGroup, withRecord, dropsGroup } from "./group.ts";
import type { GroupLog } from "./group.ts";
import type { Segment } from "./state.ts";
import type { LogRecord } from "../types.ts";

export class GroupsEdit {
  readonly #before: idMap.IdMap<GroupLog>;
  readonly #edit: idMap.Edit<GroupLog>;
  readonly #segments: readonly Segment[];
  /** The change in each segment's number of holders. Most batches change none. */
  #change: Map<number, number> | undefined;

  constructor(groups: idMap.IdMap<GroupLog>, segments: readonly Segment[]) {
    this.#before = groups;
    this.#edit = idMap.edit(groups);
    this.#segments = segments;
  }

  /** Enters a record that lies in the last segment. */
  enter(record: LogRecord): void {
    const group = this.#group(record.region);
    const validated = withRecord(group, record, this.#current);
    assert(validated.ok, () => (validated.ok ? "" : validated.detail));
    // Most records add entries to the segment that the group holds already.
    if (
      validated.group.spans.length !== group.spans.length ||
      !holdsSameEntries(group, validated.group)
    ) {
      this.#count(group, -1);
      this.#count(validated.group, 1);
    }
    if (dropsGroup(record)) this.#edit.remove(record.region);
    else this.#edit.set(record.region, validated.group);
  }

  /** The group's truncated index. */
  truncatedAt(region: RegionId): LogIndex {
    return this.#group(region).truncated.index;
  }

  /** The first segment that some group holds, or the last one. */
  oldestHeld(): number {
    for (const segment of this.#segments) {
      if (segment.holders + (this.#change?.get(segment.number) ?? 0) > 0) return segment.number;
    }
    return this.#current;
  }

  /** Returns and enters records that rewrite the metadata in the segments before `oldest`. */
  rewrite(oldest: number): readonly LogRecord[] {
    const records: LogRecord[] = [];
    for (const [region] of idMap.entries(this.#before)) {
      const group = this.#edit.get(region);
      if (group !== undefined) records.push(...rewriteRecords(group, oldest));
    }
    for (const record of records) this.enter(record);
    return records;
  }

  /** The segments after this batch, of which the last one grows by `bytes`. */
  segments(bytes: number): readonly Segment[] {
    const last = this.#segments.length - 1;
    return this.#segments.map(({ number, file, size, holders }, i) => ({
      number,
      file,
      size: i === last ? size + bytes : size,
      holders: holders + (this.#change?.get(number) ?? 0),
    }));
  }

  /** The groups after this batch. The edit must not be used afterwards. */
  groups(): idMap.IdMap<GroupLog> {
    return this.#edit.done();
  }

  get #current(): number {
    return this.#segments[this.#segments.length - 1]!.number;
  }

  #group(region: RegionId): GroupLog {
    return this.#edit.get(region) ?? unknownGroup(region, true);
  }

  #count(group: GroupLog, by: number): void {
    const change = (this.#change ??= new Map());
    for (const segment of heldSegments(group)) {
      change.set(segment, (change.get(segment) ?? 0) + by);
    }
  }
}

/**
 * Whether two states of a group, one record apart and with equally many spans, hold the same
 * segments.
 */
function holdsSameEntries(before: GroupLog, after: GroupLog): boolean {
  const last = before.spans.length - 1;
  return (
    before.snapshot === after.snapshot && before.spans[last]?.segment === after.spans[last]?.segment
  );
}
