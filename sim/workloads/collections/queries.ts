/** The reads of the workload `collections`: by key and by index, as rows and as counts. */
import { type Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import { countEntries, countRecords } from "../../../client/core/collections/counts.ts";
import { rangeAfter } from "../../../client/core/collections/batches.ts";
import {
  getByIndex,
  pageOfIndex,
  scanIndex,
} from "../../../client/core/collections/index-reads.ts";
import { readRecord } from "../../../client/core/collections/records.ts";
import type { Snapshot } from "../../../client/core/reads/snapshot.ts";
import type { Transaction } from "../../../client/core/txn/transaction.ts";
import { below, between, pick, type Random } from "../../base/random.ts";
import { type Answer, type Query, rowText } from "../../checkers/collections/calls.ts";
import {
  entryPrefix,
  INDEXES,
  type IndexName,
  packed,
  type Parcel,
  parseValue,
  recordKey,
} from "../../checkers/collections/model.ts";
import { TIMEOUT } from "../library.ts";
import { idOf } from "./releases.ts";
import { ALIASES, CODES, DEPOTS, failsWith, IDS, RANKS, TAGS, type User } from "./user.ts";

type Reader = Transaction | Snapshot;

/** A query, and the call that answers it. */
export interface Read {
  readonly query: Query;
  readonly run: (reader: Reader) => Promise<Answer>;
}

const ELEMENTS: Readonly<Record<IndexName, readonly string[]>> = {
  byCode: CODES,
  byDepot: DEPOTS,
  byTag: TAGS,
  byAlias: ALIASES,
  byShelf: DEPOTS.flatMap((depot) => IDS.map((id) => depot + id)),
  byRank: Array.from({ length: RANKS }, (_, rank) => String(rank)),
};

export function drawBounds(random: Random, all: readonly string[]): readonly [string, string] {
  const first = below(random, all.length);
  return [all[first]!, all[between(random, first, all.length - 1)]!];
}

/** The keys that continue `prefix` with an element within `bounds`, by default with any. */
export const rangeOf = (prefix: string, bounds: Query["bounds"]): KeyRange => ({
  start: (prefix + (bounds === undefined ? "" : packed(bounds[0]))) as Key,
  end: (prefix + (bounds === undefined ? "\xfe" : `${packed(bounds[1])}\xfe`)) as Key,
});

export function recordRead({ collection, layout }: User, id: string): Read {
  const run = async (reader: Reader): Promise<Answer> => {
    const found = await readRecord(reader, layout, recordKey(collection, id), TIMEOUT);
    return found === undefined ? [] : [rowText(id, parseValue(keyFromBytes(found.value)).parcel)];
  };
  return { query: { bounds: [id, id] }, run };
}

/** `isOneCall` rules out pages, because each sees the writes that were called before it. */
export function drawRead(user: User, isOneCall: boolean = false): Read {
  const { random, release, layout, collection } = user;
  if (release.indexes.length > 0 && below(random, 5) > 0) {
    const { query, run } = indexRead(user, pick(random, release.indexes), isOneCall);
    const refusal = (error: unknown): Answer => {
      if (failsWith(error, "refused", /transaction's writes/)) return "not maintained";
      if (failsWith(error, "refused", /not ready/)) return "not ready";
      throw error;
    };
    return { query, run: (reader) => run(reader).catch(refusal) };
  }
  if (below(random, 2) === 0) return recordRead(user, pick(random, IDS));
  const bounds = below(random, 2) === 0 ? undefined : drawBounds(random, IDS);
  const range = rangeOf(packed(collection), bounds);
  return { query: { bounds }, run: (reader) => countRecords(reader, layout, range, TIMEOUT) };
}

function indexRead(
  { random, layout, collection }: User,
  name: IndexName,
  isOneCall: boolean,
): Read {
  const index = layout.indexes.get(name)!;
  const prefix = entryPrefix(collection, name);
  const textOf = ({ key, value }: { key: Key; value: unknown }): string =>
    rowText(idOf(collection, key), value as Parcel);
  const kind = pick(random, ["scan", "pages", "count", INDEXES[name].isUnique ? "get" : "count"]);
  if (kind === "get") {
    const element = pick(random, ELEMENTS[name]);
    const run = async (reader: Reader): Promise<Answer> => {
      const row = await getByIndex(reader, index, (prefix + packed(element)) as Key, TIMEOUT);
      return row === undefined ? [] : [textOf(row)];
    };
    return { query: { index: name, bounds: [element, element] }, run };
  }
  const bounds = below(random, 2) === 0 ? undefined : drawBounds(random, ELEMENTS[name]);
  const range = rangeOf(prefix, bounds);
  const reverse = below(random, 2) === 0;
  const [limit, pageSize] = [pick(random, [1, 5, 12]), pick(random, [2, 5, 100])];
  if (kind === "count") {
    // Pages of a few entries are too slow for all records of a large collection.
    const options = {
      ...TIMEOUT,
      reverse,
      pageSize,
      limit: pageSize < 100 ? 3 * limit : undefined,
    };
    return {
      query: { index: name, bounds, reverse, limit: options.limit },
      run: (reader) => countEntries(reader, index, range, options),
    };
  }
  const scan = async (reader: Reader): Promise<Answer> => {
    const texts: string[] = [];
    for await (const rows of scanIndex(reader, index, range, {
      ...TIMEOUT,
      reverse,
      limit,
      pageSize,
    }))
      texts.push(...Array.from(rows, textOf));
    return texts;
  };
  const pages = async (reader: Reader): Promise<Answer> => {
    const texts: string[] = [];
    for (let rest = range; texts.length < limit;) {
      const options = { ...TIMEOUT, reverse, limit: Math.min(pageSize, limit - texts.length) };
      const { rows, last } = await pageOfIndex(reader, index, rest, options);
      texts.push(...rows.map(textOf));
      // Only the last page may be short.
      if (last === undefined || rows.length !== options.limit) break;
      rest = rangeAfter(range, last, reverse);
    }
    return texts;
  };
  return {
    query: { index: name, bounds, reverse, limit },
    run: kind === "scan" || isOneCall ? scan : pages,
  };
}
