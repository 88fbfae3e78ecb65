/**
 * The stored form of a raw key. API version 1 stores it as it is. Version 2 stores it
 * memcomparable, because its clients decode every region border.
 */
import type { Key } from "../base/bytes.ts";
import { keyspaceOf } from "../base/keyspace.ts";
import { decodeMemcomparable, encodeMemcomparable } from "../base/memcomparable.ts";
import type { RawMode } from "./command.ts";

export const storedKey = (mode: RawMode, key: Key): Key =>
  mode.apiV2 === true ? encodeMemcomparable(key) : key;

/** The key as requests and responses have it. */
export function wireKey(mode: RawMode, stored: Key): Key {
  if (mode.apiV2 !== true) return stored;
  const decoded = decodeMemcomparable(stored);
  return decoded.ok ? decoded.key : stored;
}

/** Whether the value at this key of the family `default` ends in an expiry. */
export const hasExpiry = (mode: RawMode, stored: Key): boolean =>
  mode.apiV2 === true ? keyspaceOf("raw", stored) !== undefined : mode.ttlEnabled;

/** With TTL, only the key prefixes of version 2 tell transactional values from raw ones. */
export const isRawOnly = (mode: RawMode): boolean => mode.ttlEnabled && mode.apiV2 !== true;

/** Whether raw and transactional entries may lie side by side (`ownership.ts`). */
export const sharesFamilies = (mode: RawMode): boolean => !mode.ttlEnabled;

/** Why an upload is refused. Its client then sends plain writes, whose keys are checked. */
export const MAY_BE_TRANSACTIONAL = "a raw key has the form of a transactional one";
