/** The format of a collection's stored definition, and its comparison with a program's own. */
import { type Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import { readUtf8 } from "../../../engine/protocol/utf8.ts";
import { ClientError } from "../errors.ts";
import { fingerprintOf } from "./entry-memory.ts";
import type { IndexLayout, Layout } from "./layout.ts";

const FORMAT = 1;

/** Writers maintain an index in each state. Readers use it only while it is ready. */
export type IndexState = "building" | "ready" | "dropping";

export interface StoredIndex {
  readonly name: string;
  /** The types of the elements, followed by `ofEach` for that kind of index. */
  readonly key: readonly string[];
  readonly unique: boolean;
  readonly state: IndexState;
  /** The start timestamp of the index's registration. It tells a new index from a dropped one. */
  readonly id: string;
  /** The latest version of the collection that has built the index. */
  readonly version: number;
  /** Earlier versions compute other entries, because a migration changes the indexed elements. */
  readonly minVersion: number;
  /** The timestamp of the last repair that has changed entries. Connections then check again. */
  readonly repaired?: string | undefined;
  /** The last build has reached all records, and has noted values that several of them have. */
  readonly hasDuplicates?: true | undefined;
  /** Set while entries may be missing or stale (`marks.ts`). */
  readonly spoiled?: Mark | undefined;
  /** The digests of the latest functions that agree with all entries (`comparison.ts`). */
  readonly functions?: readonly string[] | undefined;
  /** Set until a migration has built all its indexes. A failed one drops these (`take-back.ts`). */
  readonly provisional?: Provisional | undefined;
  /** The build that leads, and when it has last said so (`build-lead.ts`). */
  readonly builder?: { readonly call: string; readonly at: string } | undefined;
}

/** Whether a migration has added the index, or has replaced one with its name. */
export type Provisional = "added" | "replaced";

/** Stands for a writer in a mark if a program's function has been found to give other entries. */
export const CHANGED = "changed";
/** Several programs, each with its own bundle, and their previous releases may share an index. */
const MAX_FUNCTIONS = 16;

/** For each writer of plain keys, the timestamp up to which it writes or has written. */
export type Mark = Readonly<Record<string, string>>;

export interface StoredDefinition {
  readonly indexes: readonly StoredIndex[];
  /** The names of the unique indexes that were dropped last. Programs may still declare them. */
  readonly dropped?: readonly string[] | undefined;
}

export const parseJson = (bytes: Uint8Array): unknown =>
  JSON.parse(readUtf8(bytes, 0, bytes.length) ?? "");

const FIRST_FIELD = '{"format":';

/** Whether `bytes` begin as a definition of any format does. */
export const isDefinition = (bytes: Uint8Array): boolean =>
  keyFromBytes(bytes.subarray(0, FIRST_FIELD.length)) === FIRST_FIELD;

/** `title` names the collection in errors. */
export function decodeDefinition(title: string, bytes: Uint8Array): StoredDefinition {
  const { format, indexes, dropped } = parseJson(bytes) as StoredDefinition & { format: number };
  if (format === FORMAT) return { indexes, dropped };
  throw new ClientError("refused", `${title} has format ${format}: upgrade Rutile's client`);
}

export const encodeDefinition = ({ indexes, dropped }: StoredDefinition): string =>
  JSON.stringify({ format: FORMAT, indexes, dropped: dropped?.length ? dropped : undefined });

export function newIndex(index: IndexLayout, startTs: bigint, state: IndexState): StoredIndex {
  const { name, isUnique: unique } = index;
  const { version } = index.collection;
  const id = String(startTs);
  const functions = [digestOf(index)];
  return { name, key: keyOf(index), unique, state, id, version, minVersion: 1, functions };
}

export const knowsFunction = ({ functions }: StoredIndex, index: IndexLayout): boolean =>
  functions?.includes(digestOf(index)) === true;

export const withFunction = (stored: StoredIndex, index: IndexLayout): StoredIndex =>
  knowsFunction(stored, index)
    ? stored
    : {
        ...stored,
        functions: [...(stored.functions ?? []), digestOf(index)].slice(-MAX_FUNCTIONS),
      };

/** Another version gives the same function other values. */
export const digestOf = ({ source, collection }: IndexLayout): string =>
  fingerprintOf(`${collection.version} ${source}` as Key).toString(36);

export const storedOf = (
  indexes: readonly StoredIndex[] | undefined,
  name: string,
): StoredIndex | undefined => indexes?.find((one) => one.name === name);

/** Why the program cannot maintain `stored`, if it cannot. */
export function mismatchOf(layout: Layout, stored: StoredIndex): string | undefined {
  const { name, key, unique, minVersion } = stored;
  const index = layout.indexes.get(name);
  const isSame = index?.isUnique === unique && comparable(keyOf(index)) === comparable(key);
  if (isSame && layout.version >= minVersion) return undefined;
  const drop = `remove the index with dropIndex(client, ${JSON.stringify(name)})`;
  const has = `${layout.title} has the index ${name}`;
  if (index === undefined) return `${has}, which this program lacks: declare it, or ${drop}`;
  if (isSame) return `${has} for version ${minVersion}: upgrade this program, or ${drop}`;
  const types = key.filter((type) => type !== "ofEach" && type !== "ofKey").join(", ");
  const each = key.at(-1) === "ofEach" ? ", ofEach" : index.kind === "ofEach" ? ", of" : "";
  return `${has} with the key [${types}]${each} and unique: ${unique}, which this program declares differently: use a new name, or ${drop}`;
}

/**
 * The first unique index that the program relies on, although a write cannot be checked against it.
 * A build knows all values only when it has reached all records.
 */
export function unbuiltIn(layout: Layout, stored: StoredDefinition): IndexLayout | undefined {
  return layout.uniqueIndexes.find(({ name, isStaged }) => {
    if (isStaged) return false;
    const index = storedOf(stored.indexes, name);
    if (index === undefined) return stored.dropped?.includes(name) !== true;
    const knowsAll = index.hasDuplicates === true && index.spoiled === undefined;
    return index.state === "building" && !knowsAll;
  });
}

/** Whether the index has the entries of all records, except those of noted duplicates. */
export const isComplete = ({ state, spoiled }: StoredIndex): boolean =>
  state === "ready" && spoiled === undefined;

const keyOf = ({ types, kind }: IndexLayout): readonly string[] =>
  kind === "of" ? types : [...types, kind];

/** Release 0.13.0 stored `ofKey` after the types if `of` had a second parameter. */
export const comparable = (key: readonly string[]): string =>
  (key.at(-1) === "ofKey" ? key.slice(0, -1) : key).join();
