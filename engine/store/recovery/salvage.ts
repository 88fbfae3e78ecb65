/**
 * Reads the current transactional values of a stopped store whose only copy is damaged. A key is
 * returned only if nothing unreadable can hold a later change of it. Every other key lies in a
 * range that is reported as lost.
 */
import { EMPTY_KEY, type Key, keyAfter } from "../../base/bytes.ts";
import { isEmptyRange, type KeyRange, within } from "../../base/range.ts";
import { MAX_TIMESTAMP, type Timestamp } from "../../base/timestamp.ts";
import { afterVersions, decodeKey, encodeKey, keyOfVersion } from "../../mvcc/keys.ts";
import { versionKey, wholeKeysOf } from "../../mvcc/keys.ts";
import { MvccReader } from "../../mvcc/read/reader.ts";
import type { Lock } from "../../mvcc/record/lock.ts";
import type { Write } from "../../mvcc/record/write.ts";
import type { DiskReader } from "../../storage/disk.ts";
import { findTable } from "../../storage/lsm/damage.ts";
import { isExposed } from "../../storage/lsm/exposure.ts";
import { isRangeDeletedIn, unite } from "../../storage/lsm/range-tombstones.ts";
import { skippingView } from "../../storage/lsm/reading/skipping.ts";
import type { Stack } from "../../storage/lsm/types.ts";
import { rangesMeet } from "../../storage/lsm/version.ts";
import type { TableDamage, TableMeta } from "../../storage/table/types.ts";

export interface SalvagedPair {
  readonly key: Key;
  readonly value: Uint8Array;
  readonly expiresAtMs: number;
}

/** A store's data with its whole log applied. */
export interface SalvageSource {
  readonly stack: Stack;
  readonly disk: DiskReader;
  /** Ranges that may lack entries although their tables are intact. */
  readonly incomplete: readonly KeyRange[];
}

/** Yields the pairs of the encoded `range` in order, and returns the lost ranges of user keys. */
export function* salvage(
  source: SalvageSource,
  range: KeyRange,
  nowMs: number,
): Generator<SalvagedPair, readonly KeyRange[]> {
  const { stack, disk } = source;
  const incomplete = unite([], source.incomplete.map(wholeKeysOf));
  const lost = [...incomplete];
  const view = skippingView(stack, disk, (damage) => {
    if (hasValues(findTable(stack, damage.table)!) && isExposed(stack, damage, damage))
      lost.push(wholeKeysOf(damage));
  });
  const bounds = { lower: range.start, upper: range.end };
  const [locks, writes] = [view.cursor("lock", bounds), view.cursor("write", bounds)];
  locks.seek(range.start);
  writes.seek(range.start);
  const reader = new KeyReader({ stack, disk, incomplete });
  /** The last lost keys, if no key has been saved since. */
  let run: { start: Key; end: Key } | undefined;
  while (locks.valid || writes.valid) {
    const isLock = locks.valid && (!writes.valid || locks.key <= writes.key);
    const encoded = isLock ? locks.key : keyOfVersion(writes.key);
    (isLock ? locks : writes).next();
    const key = decodeKey(encoded);
    if (key === undefined) continue;
    while (writes.valid && writes.key.startsWith(encoded)) writes.next();
    const found = reader.current(encoded, nowMs);
    if (found === "lost") {
      if (run === undefined) lost.push((run = { start: encoded, end: encoded }));
      run.end = encodeKey(keyAfter(key));
    } else if (found !== undefined) {
      run = undefined;
      yield { key, ...found };
    }
  }
  const named = lost.map((one) => within(one, range)).filter((one) => !isEmptyRange(one));
  const userKey = (bound: Key): Key => decodeKey(bound) ?? EMPTY_KEY;
  return unite([], named).map(({ start, end }) => ({ start: userKey(start), end: userKey(end) }));
}

const hasValues = ({ entries, tombstones }: TableMeta): boolean => entries > tombstones;

class KeyReader {
  readonly #source: SalvageSource;
  readonly #reader: MvccReader;
  #damage: TableDamage[] = [];
  /** Whether the reads for the current key may have missed something. */
  #isUncertain = false;

  constructor(source: SalvageSource) {
    this.#source = source;
    const view = skippingView(source.stack, source.disk, (damage) => this.#damage.push(damage));
    this.#reader = new MvccReader(view);
  }

  current(key: Key, nowMs: number): Omit<SalvagedPair, "key"> | "lost" | undefined {
    this.#isUncertain = false;
    const lock = this.#lock(key);
    const changes = lock?.type === "put" || lock?.type === "delete";
    const last = changes && this.#isCommitted(lock) ? lock : this.#lastPut(key);
    const isLive = last?.type === "put" && (last.expiresAtMs === 0 || last.expiresAtMs > nowMs);
    const value = isLive ? this.#reader.value(key, last) : undefined;
    this.#judge(key);
    if (this.#isUncertain) return "lost";
    return value && { value, expiresAtMs: last!.expiresAtMs };
  }

  #lock(key: Key): Lock | undefined {
    const lock = this.#reader.lock(key);
    this.#judge(key, (table) => lock === undefined && !hasValues(table));
    return lock;
  }

  #lastPut(key: Key): Write | undefined {
    const put = this.#reader.versions(key).visibleAt(MAX_TIMESTAMP, MAX_TIMESTAMP);
    if (put !== undefined && this.#damage.length > 0) {
      this.#judge(key, ({ summary }) => summary !== undefined && summary.newestTs < put.commitTs);
      // A table without later versions may still hold the tombstone of this one.
      this.#reader.view.get("write", versionKey(key, put.commitTs));
    }
    this.#judge(key);
    return put?.write;
  }

  /** What a reader would decide for a transaction whose client is gone. */
  #isCommitted({ primary, startTs }: Lock): boolean {
    const first = this.#stateOf(primary, startTs);
    if (typeof first === "boolean") return first;
    if (first.secondaries === undefined) return false;
    const states = first.secondaries.map((key) => this.#stateOf(key, startTs));
    return (
      states.includes(true) ||
      states.every((state) => typeof state === "object" && state.secondaries !== undefined)
    );
  }

  /** The transaction's lock on a user key, or else whether it has committed that key. */
  #stateOf(user: Key, startTs: Timestamp): Lock | boolean {
    const key = encodeKey(user);
    const versions = this.#reader.versions(key);
    let version = versions.newest();
    while (version !== undefined && version.commitTs > startTs && version.write.startTs !== startTs)
      version = versions.older();
    const record = version?.write.startTs === startTs ? version.write : undefined;
    this.#judge(key, () => record !== undefined);
    if (record !== undefined) return record.type !== "rollback";
    const lock = this.#lock(key);
    return lock?.startTs === startTs && lock;
  }

  /** Takes the damage that the last reads of `key` have met. */
  #judge(key: Key, isHarmless: (table: TableMeta) => boolean = () => false): void {
    const { stack, incomplete } = this.#source;
    const own = { start: key, end: afterVersions(key) };
    const matters = (damage: TableDamage): boolean =>
      rangesMeet(damage, own) &&
      !isHarmless(findTable(stack, damage.table)!) &&
      isExposed(stack, damage, own);
    this.#isUncertain ||=
      this.#reader.damage !== undefined ||
      isRangeDeletedIn(incomplete, key) ||
      this.#damage.some(matters);
    this.#reader.damage = undefined;
    this.#damage = [];
  }
}
