/**
 * Collections whose prefixes nest, such as `"app"` and `["app", "users"]`. The records of the inner
 * one lie among those of the outer one, and only its stored definition tells them apart.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import { tuplePrefixes } from "../../../engine/base/tuple-text.ts";
import { keyText, type Pair } from "../bytes.ts";
import { isPermissionDenied } from "../calls/error-texts.ts";
import { ClientError } from "../errors.ts";
import type { ReadOptions } from "../reads/snapshot.ts";
import { getPairs } from "../txn/unconverted-reads.ts";
import { BATCH_KEYS, readBatch, type Reader } from "./batches.ts";
import { definitionKeyOf, type Layout, MAX_ENTRY_BYTES } from "./layout.ts";

/** Each element of a key costs one read, so a collection with a longer prefix is not looked for. */
const MAX_PREFIX_ELEMENTS = 32;

/** The prefixes of the collections to which `key` may belong. A longer one can have no entries. */
export const possiblePrefixes = (key: Key): Key[] =>
  tuplePrefixes(key.slice(0, MAX_ENTRY_BYTES) as Key, MAX_PREFIX_ELEMENTS).filter(
    ({ length }) => length < MAX_ENTRY_BYTES,
  );

/** For a new collection. It finds an inner one only among the first and the last keys. */
export async function refuseNesting(
  reader: Reader,
  layout: Layout,
  options: ReadOptions,
): Promise<void> {
  const { start } = layout.records;
  const others: Key[] = [];
  for (const prefix of possiblePrefixes(start).filter((one) => one !== start))
    others.push(...((await definedAmong(reader, [prefix], options).catch(unlessDenied)) ?? []));
  for (const reverse of [false, true]) {
    const scan = { ...options, reverse, limit: BATCH_KEYS, keysOnly: true };
    const { pairs, isFull } = await readBatch(reader, layout.records, scan);
    others.push(
      ...(await definedAmong(
        reader,
        pairs.flatMap(({ key }) => innerPrefixes(layout, key)),
        options,
      )),
    );
    if (!isFull) break;
  }
  if (others.length === 0) return;
  throw new ClientError(
    "misuse",
    `${layout.title} cannot be created, because its keys would mix with those of collection ` +
      `${keyText(others[0]!)}: choose a prefix that neither begins nor continues that one`,
  );
}

/** The pairs that have the collection's key types and lie in no inner collection. */
export async function ownRecords(
  reader: Reader,
  layout: Layout,
  pairs: readonly Pair[],
  options: ReadOptions,
): Promise<readonly Pair[]> {
  const typed = pairs.filter(({ key }) => hasKeyTypes(layout, key));
  const prefixes = typed.map(({ key }) => innerPrefixes(layout, key));
  const inner = new Set(await definedAmong(reader, prefixes.flat(), options));
  return typed.filter((_, i) => !prefixes[i]!.some((prefix) => inner.has(prefix)));
}

const innerPrefixes = ({ records }: Layout, key: Key): Key[] =>
  possiblePrefixes(key).filter(
    ({ length }) => records.start.length < length && length < key.length,
  );

async function definedAmong(
  reader: Reader,
  prefixes: readonly Key[],
  options: ReadOptions,
): Promise<Key[]> {
  if (prefixes.length === 0) return [];
  const unique = [...new Set(prefixes)];
  const found = await getPairs(reader, unique.map(definitionKeyOf), options);
  return unique.filter((prefix) => found.has(definitionKeyOf(prefix)));
}

function hasKeyTypes({ codec }: Layout, key: Key): boolean {
  try {
    codec.checkKey(key);
    return true;
  } catch {
    return false;
  }
}

/** For `catch`. A grant may cover a collection, and nothing around it. */
export function unlessDenied(error: unknown): undefined {
  if (error instanceof ClientError && isPermissionDenied(error.message)) return undefined;
  throw error;
}
