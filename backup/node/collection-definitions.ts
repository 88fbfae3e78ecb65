/**
 * What a restore and an import know of collections (docs/design/formats.md). Both write records and
 * entries as plain keys, and cannot compute an entry, because only the application has the
 * functions of its indexes. So they read the definitions to mark and name the indexes that need a
 * `build`.
 */
import { type Key, keyFromBytes, keyToBytes } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import { tupleText } from "../../engine/base/tuple-text.ts";
import { buildCallOf } from "../../client/core/collections/errors.ts";
import { definitionKeyOf } from "../../client/core/collections/layout.ts";
import { isRecord } from "../../client/core/options.ts";
import type { ReadOptions } from "../../client/core/reads/snapshot.ts";
import type { TxnClient } from "../../client/core/txn/txn-client.ts";
import { isText } from "../../client/typed/codecs.ts";
import { afterTuple, TupleFormat } from "../../client/typed/tuple.ts";
import { plural } from "../../runtime/text.ts";

/** The database that is written to. */
export interface Target {
  readonly client: TxnClient;
  readonly options: ReadOptions;
}

/** An index of a stored definition. Later formats may have more fields. */
export interface DefinedIndex extends Readonly<Record<string, unknown>> {
  readonly name: string;
  readonly state: string;
}

export type Definition = readonly DefinedIndex[];

/** The indexes of the collection with `prefix` that need a build. */
export interface AffectedCollection {
  readonly prefix: Key;
  readonly indexes: Definition;
}

export interface IndexesToBuild {
  readonly collections: readonly AffectedCollection[];
  /** The number of other indexes, which a `Repair` has made ready. */
  readonly repaired?: number;
}

/**
 * Repairs marked indexes with the user's declarations. Returns those of `marked` that it cannot.
 */
export type Repair = (target: Target, marked: IndexesToBuild) => Promise<IndexesToBuild>;

export const NO_INDEXES: IndexesToBuild = { collections: [] };

/** The warnings name so many collections. The JSON output has all. */
const MAX_NAMED_COLLECTIONS = 20;

export function entriesOf(prefix: Key, index: DefinedIndex): KeyRange {
  const start = new TupleFormat([index.name], [], definitionKeyOf(prefix)).packKey([]);
  return { start, end: afterTuple(start) };
}

export const progressKeyOf = (prefix: Key, index: DefinedIndex): Key =>
  new TupleFormat([0, index.name], [], definitionKeyOf(prefix)).packKey([]);

export const namesOf = (indexes: Definition): string[] => indexes.map(({ name }) => name);

export const collectionText = (prefix: Key): string => tupleText(prefix)!;

/** Undefined unless `value` is a definition: any program may have written the key. */
export function parseDefinition(value: Uint8Array | undefined): Definition | undefined {
  if (value === undefined) return undefined;
  let parsed: unknown;
  try {
    parsed = JSON.parse(Buffer.from(value).toString());
  } catch {
    return undefined;
  }
  if (!isRecord(parsed) || !("format" in parsed)) return undefined;
  const { indexes } = parsed;
  return Array.isArray(indexes) && indexes.every(isIndex) ? indexes : undefined;
}

/** The definitions that exist, by their collections' prefixes. */
export async function readDefinitions(
  { client, options }: Target,
  prefixes: readonly Key[],
): Promise<Map<Key, Definition>> {
  const found = new Map<Key, Definition>();
  if (prefixes.length === 0) return found;
  const keys = prefixes.map((prefix) => keyToBytes(definitionKeyOf(prefix)));
  for (const { key, value } of await client.batchGet(keys, options)) {
    const definition = parseDefinition(value);
    if (definition !== undefined) found.set(keyFromBytes(key.subarray(0, -1)), definition);
  }
  return found;
}

/** Leaves out the indexes that are being dropped, and collections that then have none. */
export const toBuild = (collections: readonly AffectedCollection[]): IndexesToBuild => ({
  collections: collections
    .map(({ prefix, indexes }) => ({
      prefix,
      indexes: indexes.filter(({ state }) => state !== "dropping"),
    }))
    .filter(({ indexes }) => indexes.length > 0),
});

export function indexWarnings(
  { collections }: IndexesToBuild,
  command: "restore" | "import",
): string[] {
  const warnings = collections.slice(0, MAX_NAMED_COLLECTIONS).map(({ prefix, indexes }) => {
    const calls = indexes.map(({ name }) => buildCallOf(name)).join(", ");
    return `this ${command} spoils indexes of collection ${collectionText(prefix)}, which then refuse calls whose answer could be wrong: after its end, run rutile ctl migrate FILE, or call ${calls}`;
  });
  const more = collections.length - warnings.length;
  if (more > 0)
    warnings.push(`indexes of ${plural(more, "more collection")} need a build: --json lists all`);
  return warnings;
}

/** For the summary line. */
export function indexClauses({ collections, repaired = 0 }: IndexesToBuild): string[] {
  const count = collections.reduce((sum, { indexes }) => sum + indexes.length, 0);
  const done =
    repaired === 0 ? [] : [`repaired ${repaired === 1 ? "1 index" : `${repaired} indexes`}`];
  if (count === 0) return done;
  return [...done, count === 1 ? "1 index needs a build" : `${count} indexes need a build`];
}

/** For the JSON output, which has a field only if there is something to report. */
export const indexFields = ({ collections, repaired = 0 }: IndexesToBuild): object => ({
  ...(repaired > 0 && { indexesRepaired: repaired }),
  ...(collections.length > 0 && {
    indexesToBuild: collections.flatMap(({ prefix, indexes }) =>
      indexes.map(({ name, state }) => ({
        collection: collectionText(prefix),
        index: name,
        state,
      })),
    ),
  }),
});

const isIndex = (index: unknown): index is DefinedIndex =>
  isRecord(index) && isText(index["name"]) && isText(index["state"]);
