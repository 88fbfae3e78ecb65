/** The declarations under which the clients of the workload `collections` use the same keys. */
import { type Key, keyFromBytes, keyToBytes } from "../../../engine/base/bytes.ts";
import { Layout } from "../../../client/core/collections/layout.ts";
import type { RecordCodec } from "../../../client/core/collections/schema.ts";
import { ClientError } from "../../../client/core/errors.ts";
import {
  INDEXES,
  type IndexName,
  packed,
  type Parcel,
  parseValue,
  type Release,
  unpacked,
  valueText,
} from "../../checkers/collections/model.ts";

const FIRST: readonly IndexName[] = ["byCode", "byDepot"];
const LATER: readonly IndexName[] = [...FIRST, "byTag", "byAlias", "byShelf"];

export type ReleaseName = "no indexes" | "two indexes" | "five indexes" | "writeAs" | "version 2";

export const RELEASES: Readonly<Record<ReleaseName, Release>> = {
  "no indexes": { version: 1, writes: 1, indexes: [] },
  "two indexes": { version: 1, writes: 1, indexes: FIRST },
  "five indexes": { version: 1, writes: 1, indexes: LATER, staged: ["byAlias"] },
  // Version 1 cannot store a rank, so the entry in `byRank` is not that of the given value.
  writeAs: { version: 2, writes: 1, indexes: [...LATER, "byRank"], staged: ["byAlias"] },
  "version 2": { version: 2, writes: 2, indexes: [...LATER, "byRank"] },
};

/** A release of version 1 fails with this message on a record of version 2. */
export const LATER_VERSION = "the record is of a later version";

export const idOf = (collection: string, record: Key): string =>
  unpacked(record.slice(packed(collection).length));

export const encoded = (version: number, parcel: Parcel): Uint8Array =>
  keyToBytes(valueText(version, parcel) as Key);

/**
 * `migrate` gets a value of version 1, after its rank is set. `change` gets each indexed element.
 */
export function layoutOf(
  collection: string,
  { version, writes, indexes, staged = [] }: Release,
  migrate: (parcel: Parcel) => Parcel = (parcel) => parcel,
  change: (element: string) => string = (element) => element,
): Layout {
  const codec: RecordCodec<Parcel> = {
    version,
    checkKey: () => undefined,
    encode: (_, parcel) => encoded(version, parcel),
    decode(_, bytes) {
      const stored = parseValue(keyFromBytes(bytes));
      if (stored.version > version) throw new ClientError("misuse", LATER_VERSION);
      return stored.version < version ? migrate(stored.parcel) : stored.parcel;
    },
    versionOf: (bytes) => Number(String.fromCharCode(bytes[0]!)),
    isOld: (_, bytes) => codec.versionOf(bytes) < version,
    ...(writes < version && { encodeOlder: (_: Key, parcel: Parcel) => encoded(writes, parcel) }),
  };
  return new Layout({
    prefix: packed(collection) as Key,
    codec,
    indexes: indexes.map((name) => {
      const { kind, isUnique, of } = INDEXES[name];
      const elementsOf = (record: Key, parcel: Parcel): string[] =>
        of(parcel, idOf(collection, record)).map((element) => packed(change(element)));
      return {
        name,
        types: ["string"],
        isUnique,
        isStaged: staged.includes(name),
        kind,
        // As after a minifier, each release has another text for the same function.
        source: `${indexes.join()} ${change("A")}`,
        elementsOf,
      };
    }),
  });
}
