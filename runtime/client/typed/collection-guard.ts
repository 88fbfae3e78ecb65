/**
 * Keeps the writes of subspaces out of collections, whose indexes they would bypass. A read of a
 * definition before each write would slow all subspaces. So a write looks only for the collections
 * that this process has declared with an index.
 */
import { type Key, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import { keyText } from "../../../engine/client/bytes.ts";
import { stepOptions } from "../../../engine/client/collections/batches.ts";
import { definitionKeyOf } from "../../../engine/client/collections/layout.ts";
import { possiblePrefixes, unlessDenied } from "../../../engine/client/collections/nesting.ts";
import { decodeDefinition } from "../../../engine/client/collections/stored-index.ts";
import { ClientError } from "../../../engine/client/errors.ts";
import type { ReadOptions } from "../../../engine/client/reads/snapshot.ts";
import type { Transaction } from "../../../engine/client/txn/transaction.ts";
import type { TxnClient } from "../../../engine/client/txn/txn-client.ts";

type Target = Transaction | TxnClient;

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
 * Calls `write` unless `key` lies in a collection with a stored index. Outside of declared
 * collections it does so at once, so that a transaction's calls keep their order.
 */
export function outsideIndexes<T>(
  to: Target,
  key: Uint8Array,
  options: ReadOptions,
  write: () => Promise<T>,
): Promise<T> {
  const packed = declared.size === 0 ? undefined : keyFromBytes(key);
  const prefixes: Key[] = [];
  for (const length of lengths) {
    const prefix = packed!.slice(0, length) as Key;
    // With the byte 0xff, a string goes on after its zero byte.
    if (prefix.length === length && declared.has(prefix) && packed![length] !== "\xff")
      prefixes.push(prefix);
  }
  return prefixes.length === 0 ? write() : refuseIndexed(to, prefixes, options).then(write);
}

/**
 * For the `clear` of the subspace `own`, with the keys of its range. A scan of those costs little
 * beside their deletion, and also finds the collections that this process has not declared.
 */
export async function refuseCollectionsAmong(
  to: Target,
  own: Key,
  keys: Iterable<{ readonly key: Uint8Array }> | AsyncIterable<{ readonly key: Uint8Array }>,
  options: ReadOptions,
): Promise<void> {
  for await (const { key } of keys) {
    const prefix = key.at(-1) === 0xfe ? keyFromBytes(key.subarray(0, -1)) : undefined;
    if (prefix === undefined || possiblePrefixes(prefix).at(-1) !== prefix) continue;
    if (prefix === own) await refuseIndexed(to, [prefix], options);
    else throw refusal(`delete the records of collection ${keyText(prefix)}`);
  }
}

async function refuseIndexed(
  to: Target,
  prefixes: readonly Key[],
  options: ReadOptions,
): Promise<void> {
  for (const prefix of prefixes) {
    const title = `collection ${keyText(prefix)}`;
    const key = keyToBytes(definitionKeyOf(prefix));
    const bytes = await to.get(key, stepOptions(options)).catch(unlessDenied);
    const [index] = bytes === undefined ? [] : decodeDefinition(title, bytes).indexes;
    if (index !== undefined) throw refusal(`bypass the index ${index.name} of ${title}`);
  }
}

const refusal = (harm: string): ClientError =>
  new ClientError(
    "misuse",
    `this call of a subspace would ${harm}: use that collection. ` +
      "To delete a whole collection with its indexes, call client.deleteRange with its prefix",
  );
