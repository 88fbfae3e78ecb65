/**
 * Relates a program's reads and writes to the versions that the stores have committed. So it also
 * knows the outcome of a commit that the program has never learned.
 */
import { type Key, keyAfter } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import { decodeLock } from "../../engine/mvcc/record/lock.ts";
import {
  type ArchivedVersion,
  archiveOf,
  countUpTo,
  valueAt,
  type VersionArchive,
} from "../../sim/checkers/version-archive.ts";
import type { World } from "../../sim/kernel/world.ts";
import { type Activity, type Get, isCopyOf, MAX_PAIRS, type Scan } from "./activity.ts";

/** The version of a key that a read has found or a write has replaced, and the one after it. */
export interface Place {
  readonly found: ArchivedVersion | undefined;
  readonly next: ArchivedVersion | undefined;
}

export class Versions {
  /** The time that the run's log shows as 0. */
  readonly originUs: number;
  readonly #archive: VersionArchive;
  readonly #names = new Map<Activity, string>();
  /** The next three collections are keyed by start timestamp. */
  readonly #transactions = new Map<bigint, Activity>();
  readonly #commitTimestamps = new Map<bigint, bigint>();
  readonly #locking = new Set<bigint>();
  /** The puts and deletes of each encoded key. */
  readonly #changes = new Map<Key, ArchivedVersion[]>();

  constructor(world: World, activities: readonly Activity[]) {
    this.originUs = world.trace.originUs;
    this.#archive = archiveOf(world);
    for (const activity of activities) {
      this.#names.set(activity, `T${this.#names.size + 1}`);
      for (const startTs of activity.startTimestamps) this.#transactions.set(startTs, activity);
    }
    for (const { encoded, versions } of this.#archive.keys.values()) {
      for (const version of versions) {
        this.#commitTimestamps.set(version.startTs, version.commitTs);
        if (version.type !== "lock")
          this.#changes.getOrInsertComputed(encoded, () => []).push(version);
      }
    }
    for (const { record } of this.#archive.heldLocks.values()) {
      const decoded = decodeLock(record);
      if (decoded.ok) this.#locking.add(decoded.lock.startTs);
    }
  }

  nameOf(activity: Activity): string {
    return this.#names.get(activity)!;
  }

  has(activity: Activity): boolean {
    return this.#names.has(activity);
  }

  writerOf(version: ArchivedVersion | undefined): Activity | undefined {
    return version && this.#transactions.get(version.startTs);
  }

  commitTsOf({ startTimestamps }: Activity): bigint | undefined {
    return startTimestamps.flatMap((startTs) => this.#commitTimestamps.get(startTs) ?? [])[0];
  }

  /** Whether locks remain, by which a later reader may still commit the transaction. */
  hasLocks({ startTimestamps }: Activity): boolean {
    return startTimestamps.some((startTs) => this.#locking.has(startTs));
  }

  /** Undefined unless exactly one version fits the time and the result of the read. */
  placeOfRead(activity: Activity, step: Get | Scan, key: Key): Place | undefined {
    if (activity.cluster === undefined) return undefined;
    const changes = this.#changesOf(activity, key);
    const [from, to] = step.window;
    const seen = step.type === "scan" ? step.pairs.get(key) : step.value;
    const hasValue = step.type !== "scan" || !step.keysOnly;
    const places: Place[] = [];
    for (let count = countUpTo(changes, from); count <= countUpTo(changes, to); count++) {
      const found = changes[count - 1];
      const value = valueAt(found, to);
      const fits = hasValue
        ? isCopyOf(seen, value)
        : (seen === undefined) === (value === undefined);
      if (fits && this.writerOf(found) !== activity) places.push({ found, next: changes[count] });
    }
    return places.length === 1 ? places[0] : undefined;
  }

  /** The version that a committed write has replaced. */
  replacedBy(activity: Activity, key: Key): ArchivedVersion | undefined {
    const commitTs = this.commitTsOf(activity);
    if (commitTs === undefined) return undefined;
    const changes = this.#changesOf(activity, key);
    return changes[countUpTo(changes, commitTs - 1n) - 1];
  }

  /** The keys that a scan has found, and those that it would have found at another time. */
  keysCoveredBy({ cluster }: Activity, scan: Scan): readonly Key[] {
    const range = coveredBy(scan);
    if (cluster === undefined || range === undefined) return [];
    const histories = this.#archive.within(cluster.keys.regionRange(range));
    return histories.slice(0, MAX_PAIRS).map(({ key }) => cluster.keys.withoutPrefix(key));
  }

  #changesOf({ cluster }: Activity, key: Key): readonly ArchivedVersion[] {
    return (cluster && this.#changes.get(cluster.keys.regionKey(key))) ?? [];
  }
}

function coveredBy({ range, pairs, count, isComplete, reverse }: Scan): KeyRange | undefined {
  if (isComplete && count === pairs.size) return range;
  const last = [...pairs.keys()].at(-1);
  if (last === undefined) return undefined;
  return reverse ? { ...range, start: last } : { ...range, end: keyAfter(last) };
}
