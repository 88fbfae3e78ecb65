/**
 * The keys of API version 2. Clients put a prefix before each key:
 *
 *   | mode (1): `r` raw, `x` transactional | keyspace id (3, big-endian) | user key |
 *
 * The prefix is shorter than a memcomparable group, so an encoded key starts with it too.
 */
import { EMPTY_KEY, type Key } from "./bytes.ts";
import { encodeMemcomparable } from "./memcomparable.ts";
import type { KeyRange } from "./range.ts";
import { type Timestamp, ZERO_TIMESTAMP } from "./timestamp.ts";

export type KeyMode = "raw" | "transactional";

export const PREFIX_BYTES = 4;
export const MAX_KEYSPACE_ID = 0xff_ffff;
/** The id that clients without a keyspace send. */
export const NULL_KEYSPACE_ID = 0xffff_ffff;
/** Every cluster has this keyspace, with id 0. */
export const DEFAULT_KEYSPACE = "DEFAULT";
export const KEYSPACE_NAME_RULE = "1 to 20 letters, digits, - or _";
export const API_MISMATCH = "API version mismatch";

/**
 * `metapb.Store.api_version` of a store with API version 1, by its `storage.enable-ttl`. Releases
 * up to 0.4.0 send 0 in both cases, and take these values for version 1.
 */
export const V1_WITH_TTL = 1;
export const V1_WITHOUT_TTL = 3;

const MODE_BYTES = { raw: 0x72, transactional: 0x78 } as const;

export const isKeyspaceName = (name: unknown): name is string =>
  typeof name === "string" && /^[-\w]{1,20}$/.test(name);

/** The prefixed keys of a keyspace. `start` is the prefix. */
export function keyspaceRange(mode: KeyMode, id: number): KeyRange {
  const prefix = (MODE_BYTES[mode] << 24) | id;
  return { start: wordKey(prefix), end: wordKey(prefix + 1) };
}

/** The range of `keyspaceRange`, encoded as stored keys and region borders are. */
export function encodedKeyspaceRange(mode: KeyMode, id: number): KeyRange {
  const { start, end } = keyspaceRange(mode, id);
  return { start: encodeMemcomparable(start), end: encodeMemcomparable(end) };
}

/** The keyspace of a prefixed key, encoded or not. Undefined if it has no prefix of `mode`. */
export function keyspaceOf(mode: KeyMode, key: Key): number | undefined {
  if (key.length < PREFIX_BYTES || key.charCodeAt(0) !== MODE_BYTES[mode]) return undefined;
  return (key.charCodeAt(1) << 16) | (key.charCodeAt(2) << 8) | key.charCodeAt(3);
}

/** The user key. A bound outside the keyspace becomes empty, which is no bound. */
export const stripPrefix = (prefix: Key, key: Key): Key =>
  key.startsWith(prefix) ? (key.slice(prefix.length) as Key) : EMPTY_KEY;

/** By id. Empty with API version 1, where the unified safe point covers all keys. */
export type KeyspaceSafePoints = ReadonlyMap<number, Timestamp>;

export const NO_KEYSPACE_SAFE_POINTS: KeyspaceSafePoints = new Map();

/** A keyspace that PD does not list is not collected: its locks may be unresolved. */
export function safePointOf(
  key: Key,
  unified: Timestamp,
  keyspaces: KeyspaceSafePoints,
): Timestamp {
  if (keyspaces.size === 0) return unified;
  const id = keyspaceOf("transactional", key);
  return id === undefined ? unified : (keyspaces.get(id) ?? ZERO_TIMESTAMP);
}

/** No key has a higher safe point. */
export function highestSafePoint(points: {
  readonly safePoint: bigint;
  readonly keyspaces?: KeyspaceSafePoints | undefined;
}): Timestamp {
  let highest = points.safePoint;
  for (const point of points.keyspaces?.values() ?? []) if (point > highest) highest = point;
  return highest as Timestamp;
}

/** Takes the later point of each keyspace. Returns `known` itself if nothing changes. */
export function mergeSafePoints(
  known: KeyspaceSafePoints,
  learned: Iterable<readonly [number, Timestamp]>,
): KeyspaceSafePoints {
  const later = [...learned].filter(([id, point]) => point > (known.get(id) ?? -1n));
  return later.length === 0 ? known : new Map([...known, ...later]);
}

const wordKey = (word: number): Key =>
  String.fromCharCode(word >>> 24, (word >>> 16) & 0xff, (word >>> 8) & 0xff, word & 0xff) as Key;
