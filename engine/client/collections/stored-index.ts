/** The format of a collection's stored definition, and its comparison with a program's own. */
import { readUtf8 } from "../../protocol/utf8.ts";
import { ClientError } from "../errors.ts";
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
}

export const parseJson = (bytes: Uint8Array): unknown =>
  JSON.parse(readUtf8(bytes, 0, bytes.length) ?? "");

/** `title` names the collection in errors. */
export function decodeDefinition(title: string, bytes: Uint8Array): readonly StoredIndex[] {
  const { format, indexes } = parseJson(bytes) as { format: number; indexes: StoredIndex[] };
  if (format === FORMAT) return indexes;
  throw new ClientError("refused", `${title} has format ${format}: upgrade Rutile's client`);
}

export const encodeDefinition = (indexes: readonly StoredIndex[]): string =>
  JSON.stringify({ format: FORMAT, indexes });

export function newIndex(index: IndexLayout, startTs: bigint, state: IndexState): StoredIndex {
  const { name, isUnique: unique } = index;
  const { version } = index.collection;
  return { name, key: keyOf(index), unique, state, id: String(startTs), version, minVersion: 1 };
}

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

const keyOf = ({ types, kind }: IndexLayout): readonly string[] =>
  kind === "of" ? types : [...types, kind];

/** Release 0.13.0 stored `ofKey` after the types if `of` had a second parameter. */
const comparable = (key: readonly string[]): string =>
  (key.at(-1) === "ofKey" ? key.slice(0, -1) : key).join();
