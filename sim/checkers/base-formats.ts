/**
 * Describes everything that release 0.1.0 writes and sends, as shapes of msgpack values. The
 * description is independent of the engine's codecs, so a new tag or a longer tuple does not match
 * it. Never extend it. Later levels reuse the functions here, and pass the parts that they have
 * changed.
 *
 * `atom` matches any value but a list or a map, and `flat(n)` a tuple of n atoms. `is` matches one
 * of the given tags, and `encoded` matches bytes that hold a msgpack value.
 */
import {
  atom,
  atoms,
  bytes,
  either,
  encoded,
  endingWith,
  flat,
  is,
  type LevelFormats,
  list,
  type Shape,
  tuple,
} from "./shapes.ts";

/** Returns one atom for each field. The names are only for the reader. */
const fields = (...names: readonly string[]): readonly Shape[] => atoms(names.length);
/** Matches any of the named shapes. */
const variants = (shapes: Readonly<Record<string, Shape>>): Shape =>
  either(...Object.values(shapes));

export const EMPTY_BYTES: Shape = bytes(({ length }) => length === 0);
export const IDS: Shape = list(atom);
/** The lists are the voters, the outgoing voters, the learners and the future learners. */
const CONFIGURATION = tuple(IDS, IDS, IDS, IDS, ...fields("autoLeave"));
const HARD_STATE = tuple(...fields("term", "vote", "commit"));
export const SNAPSHOT_METADATA: Shape = tuple(...fields("index", "term"), CONFIGURATION);
const RANGE_TOMBSTONES = list(tuple(...fields("start", "end")));
export const TABLE: Shape = tuple(
  ...fields("number", "family", "size", "entries", "tombstones"),
  RANGE_TOMBSTONES,
  ...fields("smallest", "largest", "isLargestExclusive", "crc32"),
);

/** Matches `[type, data]` of a Raft entry, which is a command or a configuration change. */
export const logEntryOf = (command: Shape, context: Shape): Shape =>
  either(
    tuple(is(0), either(EMPTY_BYTES, command)),
    tuple(is(1), encoded(tuple(tuple(IDS, either(EMPTY_BYTES, context)), CONFIGURATION))),
  );

export function raftMessageOf(entry: Shape): Shape {
  // An append has the term, type and data of all its entries in one flat list.
  const entries: Shape = (value, wire) =>
    Array.isArray(value) &&
    value.every((_, i) => i % 3 !== 0 || entry(value.slice(i + 1, i + 3), wire));
  return variants({
    voteRequest: tuple(is(1), ...atoms(6)),
    voteResponse: tuple(is(2), ...atoms(3)),
    appendRequest: tuple(is(3), ...atoms(3), entries, ...atoms(2)),
    appendResponse: tuple(is(4), ...atoms(6)),
    heartbeatRequest: tuple(is(5), ...atoms(4)),
    heartbeatResponse: tuple(is(6), ...atoms(3)),
    snapshot: tuple(is(7), atom, SNAPSHOT_METADATA),
    readIndexRequest: tuple(is(8), ...atoms(3)),
    readIndexResponse: tuple(is(9), ...atoms(4)),
    timeoutNow: tuple(is(10), ...atoms(2)),
    snapshotRequest: tuple(is(11), ...atoms(2)),
  });
}

/** Matches the payload of a frame of the log. Each record names its region after its tag. */
export function logBatchOf(
  entry: Shape,
  snapshot: Shape,
  meta: Shape,
  table: Shape = TABLE,
): Shape {
  const entryWithIndexAndTerm: Shape = (value, wire) =>
    Array.isArray(value) && entry(value.slice(2), wire);
  const record = variants({
    append: tuple(is(1), atom, either(is(null), HARD_STATE), list(entryWithIndexAndTerm)),
    compactOrBegin: tuple(is(2, 5), atom, ...fields("index", "term")),
    restore: tuple(is(3), atom, HARD_STATE, SNAPSHOT_METADATA, tuple(snapshot), list(table)),
    destroy: tuple(is(4), atom, meta),
  });
  return encoded(tuple(...fields("oldestSegment"), list(record)));
}

/** Matches the payload of a frame of the manifest. A later level appends the fields in `added`. */
export const manifestEditOf = (meta: Shape, ...added: readonly Shape[]): Shape =>
  manifestEditWithTables(TABLE, meta, ...added);

export function manifestEditWithTables(
  table: Shape,
  meta: Shape,
  ...added: readonly Shape[]
): Shape {
  const edit = {
    durableBatch: atom,
    nextTableNumber: atom,
    addedTables: list(tuple(...fields("level"), table)),
    removedTables: list(tuple(...fields("family", "level", "number"))),
    applyStates: list(tuple(...fields("region", "index", "term"), meta)),
    removedRegions: IDS,
    quarantinedRegions: IDS,
    repairedRegions: IDS,
    compactionCursors: list(tuple(...fields("family", "level", "key"))),
  };
  return encoded(tuple(...Object.values(edit), ...added));
}

export const REGION_COMMAND: Shape = variants({
  // Writes are not msgpack, so only their first byte is checked.
  rawOrTransactionalWrite: bytes((data) => data[0] === 1 || data[0] === 3),
  split: encoded(tuple(is(2), ...fields("version", "confVer"), list(tuple(atom, atom, IDS)))),
  flashback: encoded(tuple(is(4), atom, atom)),
});
export const REGION_CONF_CHANGE_CONTEXT: Shape = encoded(tuple(atom, list(flat(2))));
const REGION_ENTRY = logEntryOf(REGION_COMMAND, REGION_CONF_CHANGE_CONTEXT);
export const BASE_REPLICA_META: Shape = encoded(
  variants({ replica: tuple(is(0), ...atoms(2)), tombstone: tuple(is(1), ...atoms(4)) }),
);
const SNAPSHOT_HEAD = encoded(
  tuple(...fields("region"), SNAPSHOT_METADATA, list(TABLE), ...fields("safePoint")),
);
const DEADLOCK_MESSAGE = either(
  tuple(is(0), list(flat(6)), list(flat(2))),
  tuple(is(1, 2), atom, IDS),
  tuple(is(3), flat(6), list(flat(6))),
  tuple(is(4)),
);
export const storeMessageOf = (entry: Shape, snapshotHead: Shape): Shape =>
  variants({
    raft: tuple(is(0), ...atoms(7), raftMessageOf(entry)),
    firstSnapshotChunk: tuple(is(1), ...atoms(6), is(0), atom, snapshotHead),
    laterSnapshotChunk: tuple(is(1), ...atoms(6), (sequence) => sequence !== 0, ...atoms(2)),
    snapshotAck: tuple(is(2), ...atoms(6), is(0, 1, 2)),
    peerRemoved: tuple(is(3), ...atoms(5)),
    deadlockDetector: tuple(is(4), DEADLOCK_MESSAGE),
    safeTimestamps: tuple(is(5), list(flat(4))),
  });

/** PD's commands are grouped by their length. `catalog/command-codec.ts` names each tag. */
export const CATALOG_COMMAND: Shape = either(
  tuple(is(0, 1, 2, 4, 7, 8, 12, 14), atom),
  tuple(is(3, 5, 9, 15, 16), ...atoms(2)),
  tuple(is(6), IDS),
  tuple(is(10), ...atoms(3)),
  tuple(is(11, 13), ...atoms(4)),
);
export const CATALOG_CONF_CHANGE_CONTEXT: Shape = bytes(({ length }) => length === 4);
const CATALOG_ENTRY = logEntryOf(encoded(CATALOG_COMMAND), CATALOG_CONF_CHANGE_CONTEXT);
export const BARRIERS: Shape = list(
  endingWith(fields("id", "timestamp", "expiresAt"), ...fields("isGlobal")),
);
export const SAFE_POINTS: Shape = tuple(...fields("gc", "transaction", "moves"), BARRIERS);
const CATALOG = encoded(tuple(...atoms(6), IDS, IDS, SAFE_POINTS, atom, list(flat(3))));
/** A message between PD's members may end with the Raft ids of its sender and receiver. */
export const withOptionalPeerIds = (...items: readonly Shape[]): Shape =>
  endingWith(items, ...fields("from", "to"));
const PLACEMENT_MESSAGE = variants({
  raft: withOptionalPeerIds(is(0), raftMessageOf(CATALOG_ENTRY)),
  snapshot: withOptionalPeerIds(is(1), ...fields("term"), SNAPSHOT_METADATA, CATALOG),
  hello: tuple(is(2), atom, atom, list(flat(3))),
});

export const BASE_FORMATS: LevelFormats = {
  store: {
    message: encoded(storeMessageOf(REGION_ENTRY, SNAPSHOT_HEAD)),
    log: logBatchOf(REGION_ENTRY, SNAPSHOT_HEAD, BASE_REPLICA_META),
    manifest: manifestEditOf(BASE_REPLICA_META),
  },
  placement: {
    message: encoded(PLACEMENT_MESSAGE),
    log: logBatchOf(CATALOG_ENTRY, CATALOG, CATALOG),
    manifest: manifestEditOf(CATALOG),
  },
  // This release has no catalog files, so no chunk matches.
  catalogChunk: either(),
  fileName: /^((log|table)-\d{16}|manifest-\d{16}(\.tmp)?)$/,
  magic: { log: ["RUTILEL\x02"], manifest: ["RUTILEM\x01"], table: ["RUTILET\x01"] },
};
