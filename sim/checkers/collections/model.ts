/**
 * The records and indexes of the workload `collections`, and what the archive of committed versions
 * says of them at a timestamp. The keys follow docs/design/formats.md. Nothing here imports the
 * client's collections, so a bug in those cannot hide itself.
 */
import { type Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import { unlessExpired } from "../expiry.ts";
import { countUpTo, type KeyHistory, type VersionArchive } from "../version-archive.ts";

/** A record's value in version 2. Version 1 lacks `rank`, which its migration sets to 0. */
export interface Parcel {
  /** Tells this write from all others. */
  readonly stamp: string;
  readonly code?: string | undefined;
  readonly depot: string;
  /** `tags` and `aliases` may have repeated elements. */
  readonly tags: readonly string[];
  readonly aliases: readonly string[];
  readonly rank: number;
}

export interface IndexModel {
  readonly kind: "of" | "ofEach";
  readonly isUnique: boolean;
  /** Each entry has one element. */
  readonly of: (parcel: Parcel, id: string) => readonly string[];
}

export type IndexName = "byCode" | "byDepot" | "byTag" | "byAlias" | "byShelf" | "byRank";

export const INDEXES: Readonly<Record<IndexName, IndexModel>> = {
  byCode: { kind: "of", isUnique: true, of: ({ code }) => (code === undefined ? [] : [code]) },
  byDepot: { kind: "of", isUnique: false, of: ({ depot }) => [depot] },
  byTag: { kind: "ofEach", isUnique: false, of: ({ tags }) => tags },
  byAlias: { kind: "ofEach", isUnique: true, of: ({ aliases }) => aliases },
  byShelf: { kind: "of", isUnique: false, of: ({ depot }, id) => [depot + id[0]!] },
  byRank: { kind: "of", isUnique: false, of: ({ rank }) => [String(rank)] },
};

/** One declaration of a collection. */
export interface Release {
  readonly version: 1 | 2;
  /** The version that it stores. It is lower with `writeAs`. */
  readonly writes: 1 | 2;
  readonly indexes: readonly IndexName[];
  /** The indexes among `indexes` that the release declares as staged. */
  readonly staged?: readonly IndexName[];
}

export interface StoredRecord {
  readonly version: number;
  /** As version 2 reads it. */
  readonly parcel: Parcel;
  readonly expiresAtMs: number;
}

/** By id. */
export type Records = ReadonlyMap<string, StoredRecord>;

export interface StoredEntry {
  /** The packed id of its record. */
  readonly pointer: string;
  readonly expiresAtMs: number;
}

/** The live keys of a collection at a timestamp. */
export interface State {
  readonly ts: bigint;
  readonly records: Records;
  /** The state of each index, or undefined without a definition. */
  readonly definition: ReadonlyMap<IndexName, string> | undefined;
  /** All keys after the definition. */
  readonly entries: ReadonlyMap<string, StoredEntry>;
}

/** The tuple encoding of a string without zero bytes. */
export const packed = (text: string): string => `\x02${text}\0`;
export const unpacked = (element: string): string => element.slice(1, -1);

export const recordKey = (collection: string, id: string): Key =>
  (packed(collection) + packed(id)) as Key;

export const definitionKey = (collection: string): Key => `${packed(collection)}\xfe` as Key;

export const entryPrefix = (collection: string, index: IndexName): Key =>
  (definitionKey(collection) + packed(index)) as Key;

/** A stored value is the digit of its version, and then JSON. */
export const valueText = (version: number, parcel: Parcel): string =>
  `${version}${JSON.stringify(version === 1 ? { ...parcel, rank: undefined } : parcel)}`;

export function parseValue(text: string): Omit<StoredRecord, "expiresAtMs"> {
  const parcel = JSON.parse(text.slice(1)) as Parcel;
  return { version: Number(text[0]), parcel: { ...parcel, rank: parcel.rank ?? 0 } };
}

/** What an index must hold: each element of each record once, in the order of a scan. */
export function rowsOf(records: Records, index: IndexName): { element: string; id: string }[] {
  const rows = [...records].flatMap(([id, { parcel }]) =>
    [...new Set(INDEXES[index].of(parcel, id))].map((element) => ({ element, id })),
  );
  return rows.sort((a, b) => (`${a.element}\0${a.id}` < `${b.element}\0${b.id}` ? -1 : 1));
}

/** Two records that have the same element, if the index is unique. */
export function duplicateIn(records: Records, index: IndexName): string | undefined {
  if (!INDEXES[index].isUnique) return undefined;
  const rows = rowsOf(records, index);
  const at = rows.findIndex(({ element }, i) => element === rows[i + 1]?.element);
  if (at < 0) return undefined;
  return `records ${rows[at]!.id} and ${rows[at + 1]!.id} both have ${rows[at]!.element}`;
}

/** The committed history of one collection. It is complete once no lock is left. */
export class CollectionHistory {
  readonly name: string;
  /** The timestamps of its commits, ascending. */
  readonly commits: readonly bigint[];
  readonly keys: readonly KeyHistory[];
  readonly #parsed = new Map<Uint8Array, Omit<StoredRecord, "expiresAtMs">>();
  readonly #states = new Map<bigint, State>();

  constructor(archive: VersionArchive, name: string) {
    const [start, end] = [packed(name), `${packed(name)}\xff`].map((key) => encodeKey(key as Key));
    this.name = name;
    // The final audit writes a key at the start of each region.
    const own = archive
      .within({ start: start!, end: end! })
      .filter(({ key }) => !key.endsWith("probe"));
    this.keys = own.map((history) => ({
      ...history,
      versions: history.versions.filter(({ type }) => type !== "lock"),
    }));
    const all = this.keys.flatMap(({ versions }) => versions.map(({ commitTs }) => commitTs));
    this.commits = [...new Set(all)].sort((a, b) => (a < b ? -1 : 1));
  }

  at(ts: bigint): State {
    return this.#states.getOrInsertComputed(ts, () => this.#read(ts));
  }

  /** Whether `holds` is true at `from`, at `to`, or after a commit between them. */
  isEver(from: bigint, to: bigint, holds: (state: State) => boolean): boolean {
    const between = this.commits.filter((ts) => from < ts && ts <= to);
    return [from, ...between, to].some((ts) => holds(this.at(ts)));
  }

  #read(ts: bigint): State {
    const records = new Map<string, StoredRecord>();
    const entries = new Map<string, StoredEntry>();
    let definition: State["definition"];
    const border = definitionKey(this.name);
    for (const { key, versions } of this.keys) {
      const { value, expiresAtMs = 0 } =
        unlessExpired(versions[countUpTo(versions, ts) - 1], ts) ?? {};
      if (value === undefined) continue;
      if (key > border) entries.set(key, { pointer: keyFromBytes(value), expiresAtMs });
      else if (key === border) definition = parseDefinition(value);
      else {
        this.#parsed.getOrInsertComputed(value, () => parseValue(keyFromBytes(value)));
        const id = unpacked(key.slice(packed(this.name).length));
        records.set(id, { ...this.#parsed.get(value)!, expiresAtMs });
      }
    }
    return { ts, records, definition, entries };
  }
}

function parseDefinition(value: Uint8Array): State["definition"] {
  const { indexes } = JSON.parse(keyFromBytes(value)) as {
    indexes: { name: IndexName; state: string }[];
  };
  return new Map(indexes.map(({ name, state }) => [name, state]));
}
