/**
 * Keeps the writes of subspaces out of collections, whose indexes they would bypass. A write looks
 * for a collection under its subspace's prefix and under each shorter one. Longer prefixes differ
 * from key to key, so it looks only for those that this process has declared with an index.
 */
import { type Key, keyFromBytes, keyToBytes } from "../../engine/base/bytes.ts";
import { PROBE_SOURCE } from "../../engine/protocol/request-source.ts";
import { keyText } from "../core/bytes.ts";
import { stepOptions } from "../core/collections/batches.ts";
import { definitionKeyOf } from "../core/collections/layout.ts";
import { possiblePrefixes, unlessDenied } from "../core/collections/nesting.ts";
import { decodeDefinition, isDefinition } from "../core/collections/stored-index.ts";
import { bypassError, relyOnNoIndex } from "../core/collections/plain-writes.ts";
import { fromSource, guarded } from "../core/txn/internal-options.ts";
import type { ReadOptions } from "../core/reads/snapshot.ts";
import type { TxnClient } from "../core/txn/txn-client.ts";

/** A program may declare a collection for each tenant. */
const MAX_DECLARED = 4096;

/** The prefixes of the latest collections with indexes, and all lengths that these have had. */
const declared = new Set<Key>();
const lengths = new Set<number>();

export function noteIndexedCollection(prefix: Key): void {
  declared.delete(prefix);
  if (declared.add(prefix).size > MAX_DECLARED) declared.delete(declared.keys().next().value!);
  lengths.add(prefix.length);
}

/**
 * `options` for a write of the subspace with the prefixes `own`, which then fails if its key lies
 * in a collection with a stored index. A program's wrapper may move the key out of the subspace.
 */
export const outsideIndexes = <Options extends ReadOptions>(
  own: readonly Key[],
  options: Options,
): Options =>
  guarded(options, (parts, key) => {
    let checks: Promise<unknown> | undefined;
    for (const prefix of prefixesOf(own, key)) {
      const check = relyOnNoIndex(parts, prefix, options);
      checks = checks && check ? Promise.all([checks, check]) : (checks ?? check);
    }
    return checks;
  });

/** The prefixes of the collections in which `key` may lie. */
function prefixesOf(own: readonly Key[], key: Key): readonly Key[] {
  const longest = own.at(-1);
  const found = longest === undefined || key.startsWith(longest) ? own : [];
  if (lengths.size === 0) return found;
  const longer = [...lengths]
    .filter((length) => length > (longest?.length ?? 0) && length <= key.length)
    // With the byte 0xff, a string goes on after its zero byte.
    .flatMap((length) => (key[length] === "\xff" ? [] : (key.slice(0, length) as Key)));
  return [...found, ...longer.filter((prefix) => declared.has(prefix))];
}

/**
 * For the `clear` of a subspace, with the keys of its range. A scan of those costs little beside
 * their deletion, and also finds the collections that this process has not declared.
 */
export async function refuseCollectionsAmong(
  own: readonly Key[],
  keys: Iterable<{ readonly key: Uint8Array }> | AsyncIterable<{ readonly key: Uint8Array }>,
): Promise<void> {
  for await (const { key } of keys) {
    const prefix = key.at(-1) === 0xfe ? keyFromBytes(key.subarray(0, -1)) : undefined;
    if (prefix === undefined || possiblePrefixes(prefix).at(-1) !== prefix) continue;
    if (prefix !== own.at(-1))
      throw bypassError(`delete the records of collection ${keyText(prefix)}`);
  }
}

/** For the deletion of a range on the client, whose keys begin with `bound`. */
export async function refuseIndexed(
  client: TxnClient,
  own: readonly Key[],
  bound: Uint8Array,
  options: ReadOptions,
): Promise<void> {
  const read = { ...stepOptions(options), separate: true, ...fromSource(PROBE_SOURCE) };
  for (const prefix of prefixesOf(own, keyFromBytes(bound))) {
    const title = `collection ${keyText(prefix)}`;
    const bytes = await client.get(keyToBytes(definitionKeyOf(prefix)), read).catch(unlessDenied);
    const [index] = bytes && isDefinition(bytes) ? decodeDefinition(title, bytes).indexes : [];
    if (index !== undefined) throw bypassError(`bypass the index ${index.name} of ${title}`);
  }
}
