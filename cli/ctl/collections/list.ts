/** `ctl collections`: what the database itself knows of its collections. */
import { definitionKeyOf } from "../../../client/core/collections/layout.ts";
import { collectionText } from "../../../backup/node/collection-definitions.ts";
import { plural, reportProgress } from "../../common/progress.ts";
import { sampledVersions } from "../../collections/guard.ts";
import { findCollections, type FoundCollection, statusOf } from "../../collections/search.ts";
import { type RangeFlags, readRange, usage } from "../live/input.ts";
import { note, print, table } from "../live/output.ts";
import { notePage, takePage } from "../live/paging.ts";
import { type SessionFlags, targetOf, withSession } from "../live/session.ts";

type ListFlags = SessionFlags & Pick<RangeFlags, "prefix" | "limit" | "cursor">;

interface ListedIndex {
  readonly name: string;
  readonly key: readonly string[];
  readonly unique: boolean;
  readonly ofEach: boolean;
  readonly state: string;
}

interface Listed {
  readonly collection: string;
  /** The latest that a sampled record or an index has. Null if there is neither. */
  readonly version: number | null;
  /** Null if no sampled record is old, because the others may be. */
  readonly hasOldRecords: true | null;
  readonly indexes: readonly ListedIndex[];
}

/** What follows the types of an index's elements in its definition. */
const KINDS: ReadonlySet<string> = new Set(["ofEach", "ofKey"]);

export async function listCollections(flags: ListFlags): Promise<void> {
  if (flags.prefix?.trimStart().startsWith("[") === false)
    usage(`--prefix must be a tuple, such as '["shop"]'`);
  const range = readRange({ ...flags, encoding: "tuple" });
  let keys = 0;
  const stop = reportProgress(() => `looking for collections: ${plural(keys, "key")} read`);
  const { collections, cursor } = await withSession(flags, async (session) => {
    const target = targetOf(session);
    const page = await takePage(
      findCollections(target, { range, onPage: (count) => (keys += count) }),
      flags.limit,
      () => 0,
      ({ prefix }) => ({ ts: 0n, key: definitionKeyOf(prefix) }),
    );
    const listed: Listed[] = [];
    for (const found of page.rows)
      listed.push(listedOf(found, await sampledVersions(target, found.prefix)));
    return { collections: listed, cursor: page.cursor };
  }).finally(stop);
  print(flags, { collections, cursor }, () => linesOf(collections));
  const needsWork = ({ hasOldRecords, indexes }: Listed): boolean =>
    hasOldRecords === true || indexes.some(({ state }) => state !== "ready");
  if (collections.some(needsWork))
    note(flags, "rutile ctl migrate FILE finishes indexes, and rewrites old records");
  notePage(flags, "collections", collections.length, cursor);
}

function listedOf({ prefix, indexes }: FoundCollection, sampled: readonly number[]): Listed {
  // A value without a version counts as version 1.
  const versions = sampled.map((version) => Math.max(version, 1));
  const version = Math.max(0, ...versions, ...indexes.map((index) => Number(index["version"])));
  return {
    collection: collectionText(prefix),
    version: version || null,
    hasOldRecords: versions.some((one) => one < version) || null,
    indexes: indexes
      .toSorted((a, b) => (a.name < b.name ? -1 : 1))
      .map((index) => {
        const key = index["key"] as readonly string[];
        return {
          name: index.name,
          key: key.filter((type) => !KINDS.has(type)),
          unique: index["unique"] === true,
          ofEach: key.includes("ofEach"),
          state: statusOf(index),
        };
      }),
  };
}

function linesOf(collections: readonly Listed[]): readonly string[] {
  const rows = collections.flatMap((one) =>
    (one.indexes.length === 0 ? [undefined] : one.indexes).map((index) => ({ ...one, index })),
  );
  return table(rows, {
    COLLECTION: ({ collection }) => collection,
    VERSION: ({ version, hasOldRecords }) =>
      `${version ?? "-"}${hasOldRecords ? " and older" : ""}`,
    INDEX: ({ index }) => index?.name ?? "-",
    KEY: ({ index }) => (index === undefined ? "-" : keyTextOf(index)),
    STATE: ({ index }) => index?.state ?? "-",
  });
}

const keyTextOf = ({ key, unique, ofEach }: ListedIndex): string =>
  `[${key.join(",")}]${unique ? " unique" : ""}${ofEach ? " ofEach" : ""}`;
