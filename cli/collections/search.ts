/**
 * Finds the collections of a database. No catalog lists them, so that a backup or a grant of a
 * prefix covers all of one. The search reads keys in pages, and skips each collection as soon as a
 * page ends in it. It must read all keys of subspaces, because a collection may lie among them.
 */
import {
  hasPrefix,
  type Key,
  keyAfter,
  keyFromBytes,
  keyToBytes,
} from "../../engine/base/bytes.ts";
import { isEmptyRange, type KeyRange, within } from "../../engine/base/range.ts";
import { definitionKeyOf } from "../../client/core/collections/layout.ts";
import { possiblePrefixes, unlessDenied } from "../../client/core/collections/nesting.ts";
import {
  type DefinedIndex,
  type Definition,
  readDefinitions,
  type Target,
} from "../../backup/node/collection-definitions.ts";

export interface FoundCollection {
  readonly prefix: Key;
  readonly indexes: Definition;
}

export interface Search {
  readonly range: KeyRange;
  /**
   * Lets the search skip the prefix that all keys of a large page without a collection share, which
   * may miss one. It is called for each such prefix.
   */
  readonly onSkip?: () => void;
  /** Called with the number of keys in each page. */
  readonly onPage?: (keys: number) => void;
}

export type IndexStatus = "ready" | "building" | "dropping" | "marked" | "duplicates";

/** The first byte of a tuple is the code of a type. */
const TUPLES: KeyRange = { start: "\x01" as Key, end: "\x28" as Key };
/** Pages grow while they meet no collection. */
const FIRST_PAGE_KEYS = 256;
const MAX_PAGE_KEYS = 8192;
/** A search may skip after such a page, which follows about as many keys without a collection. */
const SKIPPING_PAGE_KEYS = 2048;

/** The collections whose definitions lie in the range, in the order of those. */
export async function* findCollections(
  target: Target,
  { range, onSkip, onPage }: Search,
): AsyncGenerator<FoundCollection> {
  let limit = FIRST_PAGE_KEYS;
  for (let rest = within(TUPLES, range); !isEmptyRange(rest);) {
    const keys = await keysOf(target, rest, limit);
    onPage?.(keys.length);
    const found = await readDefinitions(target, keys.flatMap(definedPrefix));
    for (const prefix of keys.flatMap(definedPrefix))
      if (found.has(prefix)) yield { prefix, indexes: found.get(prefix)! };
    if (keys.length < limit) return;
    const last = keys.at(-1)!;
    const owner = await innermostOf(target, last);
    let start = keyAfter(last);
    let next = Math.min(2 * limit, MAX_PAGE_KEYS);
    if (owner !== undefined) {
      const key = definitionKeyOf(owner.prefix);
      if (last < key && key < rest.end) yield owner;
      [start, next] = [`${owner.prefix}\xff` as Key, FIRST_PAGE_KEYS];
    } else if (onSkip !== undefined && found.size === 0 && limit >= SKIPPING_PAGE_KEYS) {
      const shared = possiblePrefixes(last).findLast((prefix) => hasPrefix(keys[0]!, prefix));
      // Keys that only begin like a tuple, such as "#1", are skipped by their first byte.
      const skipped = shared ?? (possiblePrefixes(last).length === 0 ? last[0] : undefined);
      if (skipped !== undefined && `${skipped}\xff` > start) {
        [start, next] = [`${skipped}\xff` as Key, FIRST_PAGE_KEYS];
        onSkip();
      }
    }
    limit = next;
    rest = { ...rest, start };
  }
}

/** A build that has ended with duplicates counts as these, because it will not go on. */
export function statusOf({ state, spoiled, hasDuplicates }: DefinedIndex): IndexStatus {
  if (state === "dropping") return state;
  if (spoiled !== undefined) return "marked";
  return hasDuplicates === true ? "duplicates" : (state as IndexStatus);
}

async function keysOf({ client, options }: Target, range: KeyRange, limit: number): Promise<Key[]> {
  const bounds = { start: keyToBytes(range.start), end: keyToBytes(range.end) };
  const scan = { ...options, ...bounds, limit, pageSize: limit, keysOnly: true };
  const keys: Key[] = [];
  for await (const { key } of client.scan(scan)) keys.push(keyFromBytes(key));
  return keys;
}

/** The prefix of which `key` would be the definition, or nothing. */
function definedPrefix(key: Key): Key[] {
  const prefix = key.endsWith("\xfe") ? possiblePrefixes(key).at(-1) : undefined;
  return prefix !== undefined && definitionKeyOf(prefix) === key ? [prefix] : [];
}

/** A grant may hide the shorter prefixes. */
async function innermostOf(target: Target, key: Key): Promise<FoundCollection | undefined> {
  for (const prefix of possiblePrefixes(key).reverse()) {
    const indexes = (await readDefinitions(target, [prefix]).catch(unlessDenied))?.get(prefix);
    if (indexes !== undefined) return { prefix, indexes };
  }
  return undefined;
}
