/**
 * What a batch of the log holds: a msgpack array of the oldest segment still needed and the
 * records, each a tuple.
 *
 * ```
 * batch    [oldest, [record, …]]
 * append   [1, region, hard state or nil, [entry, …]]
 * compact  [2, region, index, term]
 * restore  [3, region, hard state, snapshot, [chunk, …], [table, …]]
 * destroy  [4, region, meta]
 * begin    [5, region, index, term]
 * ```
 *
 * Hard states, entries and snapshots are tuples of `raft/codec.ts`, tables of
 * `storage/table-codec.ts`.
 */
import { unreachable } from "../../base/assert.ts";
import type { LogIndex, RegionId, Term } from "../../base/ids.ts";
import {
  createWire,
  expectBytes,
  expectCount,
  expectList,
  expectOptional,
  expectTuple,
  malformed,
} from "../../base/wire.ts";
import type { Decoded, Wire } from "../../base/wire.ts";
import {
  entryFromTuple,
  entryToTuple,
  hardStateFromTuple,
  hardStateToTuple,
  snapshotMetadataFromTuple,
  snapshotMetadataToTuple,
} from "../../raft/codec.ts";
import type { Tuple } from "../../raft/codec.ts";
import type { Entry, HardState } from "../../raft/types.ts";
import { readTable, tableToTuple } from "../table-codec.ts";
import type { LogRecord } from "../types.ts";

export interface Batch {
  /** Segments before this one were not needed when the batch was written. */
  readonly oldest: number;
  readonly records: readonly LogRecord[];
}

/** The tag of each record on disk. DO NOT CHANGE. */
const TAGS = { append: 1, compact: 2, restore: 3, destroy: 4, begin: 5 } as const;

/** A batch with more snapshot bytes uses a temporary buffer, so that `kept` stays small. */
const LARGE_BYTES = 1 << 20;

/** The result is valid only until `kept` encodes another value. */
export function encodeBatch(batch: Batch, kept: Wire): Uint8Array {
  let snapshotBytes = 0;
  for (const record of batch.records) {
    if (record.type !== "restore") continue;
    for (const chunk of record.chunks) snapshotBytes += chunk.length;
  }
  const wire = snapshotBytes > LARGE_BYTES ? createWire() : kept;
  return wire.encodeBriefly([batch.oldest, batch.records.map(recordToTuple)]);
}

/** Decodes a batch. Its byte strings are views of `payload`. */
export const decodeBatch = (payload: Uint8Array, wire: Wire): Decoded<Batch> =>
  wire.decodeWith(payload, readBatch);

function readBatch(value: unknown): Batch {
  const [oldest, records] = expectTuple(value, 2, "batch");
  return {
    oldest: expectCount(oldest, "oldest segment"),
    records: expectList(records, readRecord, "records"),
  };
}

function recordToTuple(record: LogRecord): Tuple {
  const { region } = record;
  switch (record.type) {
    case "append": {
      const { hardState } = record;
      const state = hardState === undefined ? null : hardStateToTuple(hardState);
      return [TAGS.append, region, state, record.entries.map(entryToTuple)];
    }
    case "compact":
    case "begin":
      return [TAGS[record.type], region, record.index, record.term];
    case "restore": {
      const { hardState, metadata, chunks, tables } = record;
      const snapshot = snapshotMetadataToTuple(metadata);
      const named = tables.map(tableToTuple);
      return [TAGS.restore, region, hardStateToTuple(hardState), snapshot, chunks, named];
    }
    case "destroy":
      return [TAGS.destroy, region, record.meta];
    default:
      return unreachable(record);
  }
}

function readRecord(value: unknown): LogRecord {
  if (!Array.isArray(value)) return malformed("record: not a tuple");
  const tuple: readonly unknown[] = value;
  const region = expectCount(tuple[1], "region") as RegionId;
  switch (tuple[0]) {
    case TAGS.append: {
      const [, , state, entries] = expectTuple(tuple, 4, "append");
      const hardState = expectOptional(state, readHardState, "hard state");
      return {
        type: "append",
        region,
        hardState,
        entries: expectList(entries, readEntry, "entries"),
      };
    }
    case TAGS.compact:
    case TAGS.begin: {
      const [tag, , index, term] = expectTuple(tuple, 4, "truncation");
      return {
        type: tag === TAGS.begin ? "begin" : "compact",
        region,
        index: expectCount(index, "index") as LogIndex,
        term: expectCount(term, "term") as Term,
      };
    }
    case TAGS.restore: {
      const [, , state, snapshot, chunks, tables] = expectTuple(tuple, 6, "restore");
      return {
        type: "restore",
        region,
        hardState: readHardState(state),
        metadata: snapshotMetadataFromTuple(snapshot) ?? malformed("snapshot: malformed"),
        chunks: expectList(chunks, expectBytes, "chunks"),
        tables: expectList(tables, readTable, "tables"),
      };
    }
    case TAGS.destroy: {
      const [, , meta] = expectTuple(tuple, 3, "destroy");
      return { type: "destroy", region, meta: expectBytes(meta, "meta") };
    }
    default:
      return malformed("record: of an unknown type");
  }
}

const readHardState = (value: unknown): HardState =>
  hardStateFromTuple(value) ?? malformed("hard state: malformed");

const readEntry = (value: unknown): Entry => entryFromTuple(value) ?? malformed("entry: malformed");
