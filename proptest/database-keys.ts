/**
 * Divides the keys of the simulated cluster among a program's embedded databases. The first keeps
 * its keys as they are, so that `txn` reads them. The others lie behind it, under prefixes.
 */
import { idKey } from "../engine/base/big-endian.ts";
import type { Key } from "../engine/base/bytes.ts";
import { stripPrefix } from "../engine/base/keyspace.ts";
import type { KeyTranslation } from "../client/core/ports.ts";

/** From here on, the keys of the first database have a prefix too. */
const RESERVED = "\xff\xff\xff\xffdb";

const prefixOf = (index: number): Key => (RESERVED + idKey(index)) as Key;

export function databaseKeys(index: number): KeyTranslation {
  const prefix = prefixOf(index);
  const isPlain = (key: Key): boolean => index === 0 && key < RESERVED;
  return {
    add: (key) => (isPlain(key) ? key : ((prefix + key) as Key)),
    strip: (key) => (isPlain(key) ? key : stripPrefix(prefix, key)),
    end: prefixOf(index + 1),
  };
}
