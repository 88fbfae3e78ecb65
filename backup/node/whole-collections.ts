/**
 * Finds the collections that lie wholly in the range of a restore. Records and entries arrive at
 * different times, so their indexes are marked from before the first write until after the last.
 */
import { isDeepStrictEqual } from "node:util";
import { type Key, keyToBytes } from "../../engine/base/bytes.ts";
import { isEmptyRange, type KeyRange, within } from "../../engine/base/range.ts";
import { chainCursors } from "../core/chain-files.ts";
import type { Chain } from "../core/chain.ts";
import type { ClusterData } from "../core/cluster-data.ts";
import { withoutPrefix } from "../core/entries.ts";
import { checkRunning } from "../core/phase.ts";
import { refuse, type Run } from "../core/ports.ts";
import { BATCH_KEYS } from "../../client/core/collections/batches.ts";
import { definitionKeyOf } from "../../client/core/collections/layout.ts";
import { type Spoiling, withMark } from "../../client/core/collections/marks.ts";
import { possiblePrefixes } from "../../client/core/collections/nesting.ts";
import { decodeDefinition, encodeDefinition } from "../../client/core/collections/stored-index.ts";
import type { Transaction } from "../../client/core/txn/transaction.ts";
import {
  collectionText,
  type Definition,
  namesOf,
  parseDefinition,
  readDefinitions,
  type Target,
} from "./collection-definitions.ts";

export interface WholeRequest {
  /** As of the restored time. */
  readonly chain: Chain;
  /** In the target's keys. */
  readonly range: KeyRange;
  readonly addPrefix: Key;
  readonly replace: boolean;
  readonly resume: boolean;
}

export interface WholeCollections {
  readonly spoiling: readonly Spoiling[];
  /** The prefixes whose definitions only the target has. They are deleted last. */
  readonly removed: readonly Key[];
}

/** The first byte of a tuple is the code of a type. */
const TUPLES: KeyRange = { start: "\x01" as Key, end: "\x28" as Key };
const DEFINITION_BYTE = 0xfe;
/** Each takes about 1 KiB of memory. */
const MAX_COLLECTIONS = 1_000_000;
/** The name of a mark that has no time, so that no build waits for it. */
const WRITER = "restore";

/** `excluded` are the prefixes of the collections that the range may cut. */
export async function wholeCollections(
  data: ClusterData,
  target: Target,
  request: WholeRequest,
  excluded: ReadonlySet<Key>,
): Promise<WholeCollections> {
  const range = within(request.range, TUPLES);
  if (isEmptyRange(range)) return { spoiling: [], removed: [] };
  const saved = await savedDefinitions(data.run, request, range);
  const prefixes = new Set(saved.keys());
  if (request.replace)
    for await (const chunk of data.scan(range, await data.now(), true)) {
      for (const { key } of chunk) for (const prefix of definedBy(key)) prefixes.add(prefix);
      checkCount(prefixes.size);
    }
  const [spoiling, removed]: [Spoiling[], Key[]] = [[], []];
  for (const batch of batchesOf([...prefixes.difference(excluded)])) {
    const present = await readDefinitions(target, batch);
    for (const prefix of batch) {
      const [own, definition] = [present.get(prefix), saved.get(prefix)];
      const indexes = parseDefinition(definition) ?? [];
      if ((own?.length ?? 0) + indexes.length === 0) continue;
      // The check of the target refuses a definition that no run of this restore has stored.
      if (own !== undefined && !request.replace && !(request.resume && isUnfinished(own, indexes)))
        continue;
      const known = own && namesOf(own);
      spoiling.push({
        prefix,
        during: known ?? [],
        after: known && !definition ? known : [],
        known,
        definition,
      });
      if (definition === undefined) removed.push(prefix);
    }
  }
  return { spoiling, removed };
}

/**
 * Stores the definitions that the target lacks, with their indexes marked. Without a definition, a
 * collection whose records have not arrived yet would pass for an empty one.
 */
export async function storeMarked(
  { client, options }: Target,
  all: readonly Spoiling[],
): Promise<Spoiling[]> {
  const isNew = ({ known, definition }: Spoiling): boolean =>
    known === undefined && definition !== undefined;
  const store = async (t: Transaction, one: Spoiling): Promise<Spoiling> => {
    const key = keyToBytes(definitionKeyOf(one.prefix));
    if ((await t.get(key, options)) !== undefined) return one;
    const saved = decodeDefinition(`collection ${collectionText(one.prefix)}`, one.definition!);
    const indexes = saved.indexes.map((index) => withMark(index, WRITER, 0n));
    await t.put(key, encodeDefinition({ ...saved, indexes }));
    const names = indexes.map(({ name }) => name);
    return { ...one, during: names, known: names };
  };
  const result = all.filter((one) => !isNew(one));
  for (const batch of batchesOf(all.filter(isNew))) {
    const storeAll = (t: Transaction): Promise<Spoiling[]> =>
      Promise.all(batch.map((one) => store(t, one)));
    result.push(...(await client.transaction(storeAll, { ...options, isolation: "snapshot" })));
  }
  return result;
}

export async function removeDefinitions(
  { client, options }: Target,
  prefixes: readonly Key[],
): Promise<void> {
  for (const batch of batchesOf(prefixes))
    await client.transaction(async (t) => {
      for (const prefix of batch) await t.delete(keyToBytes(definitionKeyOf(prefix)));
    }, options);
}

/** The values by their collections' prefixes in the target. Other entries are not decoded. */
async function savedDefinitions(
  run: Run,
  { chain, addPrefix }: WholeRequest,
  range: KeyRange,
): Promise<Map<Key, Uint8Array>> {
  const found = new Map<Key, Uint8Array>();
  for await (const file of chainCursors(run, chain, withoutPrefix(addPrefix, range))) {
    checkRunning(run);
    while (file.next()) {
      if (file.bytes[file.keyEnd - 1] !== DEFINITION_BYTE) continue;
      for (const prefix of definedBy((addPrefix + file.key) as Key)) {
        const value = new Uint8Array(file.bytes.subarray(file.valueStart, file.valueEnd));
        if (parseDefinition(value) !== undefined) found.set(prefix, value);
      }
    }
    checkCount(found.size);
  }
  return found;
}

/** The prefix of which `key` would be the definition, or nothing. */
function definedBy(key: Key): Key[] {
  const prefix = key.endsWith("\xfe") ? possiblePrefixes(key).at(-1) : undefined;
  return prefix !== undefined && definitionKeyOf(prefix) === key ? [prefix] : [];
}

/** Whether `own` has the backup's indexes in another state: marked, or built since by a program. */
function isUnfinished(own: Definition, saved: Definition): boolean {
  const idsOf = (indexes: Definition): unknown[] =>
    indexes.map((index) => [index.name, index["id"]]);
  return isDeepStrictEqual(idsOf(own), idsOf(saved)) && !isDeepStrictEqual(own, saved);
}

function checkCount(count: number): void {
  if (count > MAX_COLLECTIONS)
    refuse(`the range has over ${MAX_COLLECTIONS} collections: restore it in smaller ranges`);
}

function* batchesOf<T>(items: readonly T[]): Generator<readonly T[]> {
  for (let at = 0; at < items.length; at += BATCH_KEYS) yield items.slice(at, at + BATCH_KEYS);
}
