/** Recognises the keys that a collection has beside its records (`collections/layout.ts`). */
import type { Key } from "../../../engine/base/bytes.ts";
import { tuplePrefixes } from "../../../engine/base/tuple-text.ts";

/** Divides a key into the prefix of its collection and what follows the byte 0xfe. */
function partsOf(key: Key): { readonly prefix: Key; readonly rest: string } | undefined {
  const prefix = key.includes("\xfe") ? tuplePrefixes(key, Infinity).at(-1) : undefined;
  if (prefix === undefined || key[prefix.length] !== "\xfe") return undefined;
  return { prefix, rest: key.slice(prefix.length + 1) };
}

export const isDefinitionKey = (key: Key): boolean => partsOf(key)?.rest === "";

/** Whether the key is a definition, an index's entry, or a note of an index's build. */
export const isBesideRecords = (key: Key): boolean => partsOf(key) !== undefined;

/** The prefix of the collection, if the key is an entry of one of its indexes. */
export function collectionOfEntry(key: Key): Key | undefined {
  const parts = partsOf(key);
  return parts?.rest.startsWith("\x02") === true ? parts.prefix : undefined;
}
