/** How keys in TiKV's files and region borders relate to user keys. */
import { EMPTY_KEY, hex, type Key } from "../../../engine/base/bytes.ts";
import { keyspaceOf } from "../../../engine/base/keyspace.ts";
import { ceilMemcomparable } from "../../../engine/base/memcomparable.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import { decodeKey } from "../../../engine/mvcc/keys.ts";
import { APIVersion } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Region } from "../../../engine/protocol/gen/metapb.ts";
import type { StoreState } from "../../../engine/store/state.ts";

/** TiKV puts it before every key of its RocksDB. */
export const DATA_PREFIX = "z" as Key;

const SHOWN_KEY_BYTES = 64;

/** Formats the start of a key for messages. */
export const shown = (key: Key): string => hex(key.slice(0, SHOWN_KEY_BYTES) as Key);

export const fileKey = (stored: Key): Key => (DATA_PREFIX + stored) as Key;

/** The first user key whose encoded form is not below `encoded`; empty stays empty. */
export const userBound = (encoded: Key): Key =>
  encoded === EMPTY_KEY ? EMPTY_KEY : decodeKey(ceilMemcomparable(encoded))!;

/** The user keys of a region. Raw keys of API V1 are stored as they are. */
export const userRangeOf = ({ startKey, endKey }: Region, isRaw: boolean): KeyRange =>
  isRaw ? { start: startKey, end: endKey } : { start: userBound(startKey), end: userBound(endKey) };

/** BR names no API version in its requests, but a store of version 2 wants it for a keyspace. */
export const apiVersionFor = ({ config }: StoreState, key: Key): APIVersion =>
  config.region.raw.apiV2 === true && keyspaceOf("transactional", key) !== undefined
    ? APIVersion.V2
    : APIVersion.V1;
