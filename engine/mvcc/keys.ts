/**
 * The stored keys of transactional data. A user key is encoded as memcomparable
 * (`base/memcomparable.ts`). Versions append a descending timestamp, so the newest sorts first:
 *
 *   lock      encoded key                    at most one lock record
 *   write     encoded key, commit ts (8)     write records
 *   default   encoded key, start ts (8)      values too long for a lock or write record
 *
 * No encoded key is a prefix of another, so a key's versions are exactly the entries with its
 * prefix.
 */
import { EMPTY_KEY, type Key } from "../base/bytes.ts";
import {
  SUFFIX_BYTES,
  ceilMemcomparable,
  decodeMemcomparable,
  descendingSuffix,
  encodeMemcomparable,
  isEncodedKey,
  readDescendingSuffix,
} from "../base/memcomparable.ts";
import type { KeyRange } from "../base/range.ts";
import type { Timestamp } from "../base/timestamp.ts";
import type { Bounds } from "../storage/view.ts";
import type { ColumnFamily } from "../storage/types.ts";

/** A suffix that sorts after every timestamp. */
const AFTER_VERSIONS = `${"\xff".repeat(SUFFIX_BYTES)}\0`;

/** The stored form of a user key. */
export const encodeKey = (user: Key): Key => encodeMemcomparable(user);

/** The stored form of a range boundary. An empty boundary stays empty: it is unbounded. */
export const encodeBound = (user: Key): Key => (user === EMPTY_KEY ? EMPTY_KEY : encodeKey(user));

/** The range of encoded keys that a request names. */
export const rangeOf = ({
  startKey,
  endKey,
}: {
  readonly startKey: Key;
  readonly endKey: Key;
}): KeyRange => ({ start: encodeBound(startKey), end: encodeBound(endKey) });

/** The user key of `encoded`; undefined if the encoding is invalid. */
export function decodeKey(encoded: Key): Key | undefined {
  const decoded = decodeMemcomparable(encoded);
  return decoded.ok && decoded.end === encoded.length ? decoded.key : undefined;
}

/** The length of an encoded key is a multiple of this. */
export const GROUP_BYTES = 9;

/** Whether `stored` has the form that transactions use in `cf`. Any other key there is raw. */
export const isRecordKey = (cf: ColumnFamily, stored: Key): boolean =>
  stored.length % GROUP_BYTES === (cf === "lock" ? 0 : SUFFIX_BYTES) && isEncodedKey(stored);

/** Where the version of `encoded` at `timestamp` is stored. */
export const versionKey = (encoded: Key, timestamp: Timestamp): Key =>
  (encoded + descendingSuffix(timestamp)) as Key;

/** `versionKey` for many keys, most of which have the same timestamp. */
export class VersionKeys {
  private timestamp: Timestamp | undefined = undefined;
  private suffix: Key = EMPTY_KEY;

  of(encoded: Key, timestamp: Timestamp): Key {
    if (timestamp !== this.timestamp) {
      this.suffix = descendingSuffix(timestamp);
      this.timestamp = timestamp;
    }
    return (encoded + this.suffix) as Key;
  }
}

/** The encoded key that `stored` is a version of. */
export const keyOfVersion = (stored: Key): Key => stored.slice(0, -SUFFIX_BYTES) as Key;

/** The timestamp suffix of `stored`; undefined if the key is too short to have one. */
export const timestampOfVersion = (stored: Key): Timestamp | undefined =>
  readDescendingSuffix(stored, stored.length - SUFFIX_BYTES) as Timestamp | undefined;

/** A key after every version of `encoded`, and before the next key. */
export const afterVersions = (encoded: Key): Key => (encoded + AFTER_VERSIONS) as Key;

/** The encoded key among whose versions `position` lies; `position` itself if there is none. */
export function startOfVersions(position: Key): Key {
  const decoded = decodeMemcomparable(position);
  if (!decoded.ok) return position;
  const key = position.slice(0, decoded.end) as Key;
  return position < afterVersions(key) ? key : position;
}

/** The versions of `encoded` in the `write` family. */
export const versionsOf = (encoded: Key): Bounds => ({
  lower: encoded,
  upper: afterVersions(encoded),
  filterKey: encoded,
});

/** The range between two encoded keys that has every key with a lock or version in `stored`. */
export function wholeKeysOf({ start, end }: KeyRange): KeyRange {
  const first = decodeMemcomparable(start);
  const ceiling = (key: Key): Key => (key === EMPTY_KEY ? key : ceilMemcomparable(key));
  return { start: first.ok ? encodeKey(first.key) : ceiling(start), end: ceiling(end) };
}
