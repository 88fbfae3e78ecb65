/**
 * Describes everything that the releases 0.11.0 to 0.13.0 write and send, as shapes of msgpack
 * values. The description is independent of the engine's codecs, so a new tag, setting, catalog
 * section or tuple item that is not gated on a later level does not match it. Never extend it. A
 * later level gets a file of its own, with what it adds to these formats.
 *
 * `atom` matches any value but a list or a map, and `flat(n)` a tuple of n atoms. `is` matches one
 * of the given tags, and `encoded` matches bytes that hold a msgpack value.
 */
import type { Wire } from "../../engine/base/wire.ts";
import * as read from "../../engine/protocol/reader.ts";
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
const orNil = (shape: Shape): Shape => either(is(null), shape);
/** Matches a tuple of the `items` and any number of the first `optional` ones. */
const growing = (items: readonly Shape[], ...optional: readonly Shape[]): Shape =>
  either(tuple(...items), ...optional.map((_, i) => tuple(...items, ...optional.slice(0, i + 1))));

// Raft and storage, which stores and placement members share.

const EMPTY_BYTES = bytes(({ length }) => length === 0);
const IDS = list(atom);
const PAIRS = list(flat(2));
/** The lists are the voters, the outgoing voters, the learners and the future learners. */
const CONFIGURATION = tuple(IDS, IDS, IDS, IDS, ...fields("autoLeave"));
const HARD_STATE = tuple(...fields("term", "vote", "commit"));
const SNAPSHOT_METADATA = tuple(...fields("index", "term"), CONFIGURATION);
const TABLE_SUMMARY = flat(7);
const TABLE = growing(
  [
    ...fields("number", "family", "size", "entries", "tombstones"),
    list(tuple(...fields("start", "end"))),
    ...fields("smallest", "largest", "isLargestExclusive", "crc32"),
  ],
  orNil(TABLE_SUMMARY),
  ...fields("writtenAs"),
);

/** Matches `[type, data]` of a Raft entry, which is a command or a configuration change. */
const logEntryOf = (command: Shape, context: Shape): Shape =>
  either(
    tuple(is(0), either(EMPTY_BYTES, command)),
    tuple(is(1), encoded(tuple(tuple(IDS, either(EMPTY_BYTES, context)), CONFIGURATION))),
  );

function raftMessageOf(entry: Shape): Shape {
  // An append has the term, type and data of all its entries in one flat list.
  const entries: Shape = (value, wire) =>
    Array.isArray(value) &&
    value.every((_, i) => i % 3 !== 0 || entry(value.slice(i + 1, i + 3), wire));
  return variants({
    voteRequest: tuple(is(1), ...atoms(6)),
    voteResponse: tuple(is(2), ...atoms(3)),
    appendRequest: tuple(is(3), ...atoms(3), entries, ...atoms(2)),
    appendResponse: endingWith([is(4), ...atoms(6)], ...fields("promiseMs")),
    heartbeatRequest: tuple(is(5), ...atoms(4)),
    heartbeatResponse: endingWith([is(6), ...atoms(3)], ...fields("promiseMs")),
    snapshot: tuple(is(7), atom, SNAPSHOT_METADATA),
    readIndexRequest: tuple(is(8), ...atoms(3)),
    readIndexResponse: tuple(is(9), ...atoms(4)),
    timeoutNow: tuple(is(10), ...atoms(2)),
    snapshotRequest: tuple(is(11), ...atoms(2)),
  });
}

/** Matches the payload of a frame of the log. Each record names its region after its tag. */
function logBatchOf(entry: Shape, snapshot: Shape, meta: Shape): Shape {
  const entryWithIndexAndTerm: Shape = (value, wire) =>
    Array.isArray(value) && entry(value.slice(2), wire);
  const record = variants({
    append: tuple(is(1), atom, orNil(HARD_STATE), list(entryWithIndexAndTerm)),
    compactOrBegin: tuple(is(2, 5), atom, ...fields("index", "term")),
    restore: tuple(is(3), atom, HARD_STATE, SNAPSHOT_METADATA, tuple(snapshot), list(TABLE)),
    destroy: tuple(is(4), atom, meta),
  });
  return encoded(tuple(...fields("oldestSegment"), list(record)));
}

/** Matches the payload of a frame of the manifest. */
function manifestEditOf(meta: Shape, ...optional: readonly Shape[]): Shape {
  const edit = {
    durableBatch: atom,
    nextTableNumber: atom,
    addedTables: list(tuple(...fields("level"), TABLE)),
    removedTables: list(tuple(...fields("family", "level", "number"))),
    applyStates: list(tuple(...fields("region", "index", "term"), meta)),
    removedRegions: IDS,
    quarantinedRegions: IDS,
    repairedRegions: IDS,
    compactionCursors: list(tuple(...fields("family", "level", "key"))),
  };
  return encoded(growing(Object.values(edit), ...optional));
}

// Stores.

const APPLIED_WRITES = tuple(atom, atom, PAIRS);
const MERGE_STATE = tuple(is(0, 1, 2), atom);
const REGION_COMMAND = variants({
  // Writes are not msgpack, so only their first byte is checked.
  write: bytes((data) => [1, 3, 8, 10].includes(data[0]!)),
  other: encoded(
    variants({
      split: tuple(is(2), ...fields("version", "confVer"), list(tuple(atom, atom, IDS))),
      flashback: tuple(is(4), ...atoms(2)),
      merge: endingWith([is(5), is(0, 1, 2, 3, 4, 5), ...atoms(3)], APPLIED_WRITES),
      ingest: tuple(is(6), ...atoms(4)),
      gapTimestamp: tuple(is(9), ...atoms(2)),
      forgetWrites: tuple(is(11), atom),
      backupMark: tuple(is(12), ...atoms(5)),
    }),
  ),
});
const REGION_ENTRY = logEntryOf(REGION_COMMAND, encoded(tuple(atom, PAIRS)));
const REPLICA_META = encoded(
  variants({
    replica: growing([is(0), ...atoms(2)], orNil(MERGE_STATE), APPLIED_WRITES),
    tombstone: growing([is(1), ...atoms(4)], ...fields("targetOrPromiseMs", "oracleMs")),
  }),
);
const SNAPSHOT_SAFE_POINTS = either(atom, tuple(atom, PAIRS));
const SNAPSHOT_HEAD = encoded(
  growing(
    [...fields("region"), SNAPSHOT_METADATA, list(TABLE), SNAPSHOT_SAFE_POINTS],
    orNil(MERGE_STATE),
    APPLIED_WRITES,
  ),
);
const DEADLOCK_MESSAGE = either(
  tuple(is(0), list(flat(6)), PAIRS),
  tuple(is(1, 2), atom, IDS),
  tuple(is(3), flat(6), list(flat(6))),
  tuple(is(4)),
);
/** `engine/store/` and `docs/design/formats.md` name the tags that have no name here. */
const STORE_MESSAGE = either(
  variants({
    raft: tuple(is(0), ...atoms(7), raftMessageOf(REGION_ENTRY)),
    firstSnapshotChunk: tuple(is(1), ...atoms(6), is(0), atom, SNAPSHOT_HEAD),
    laterSnapshotChunk: tuple(is(1), ...atoms(6), (sequence) => sequence !== 0, ...atoms(2)),
    snapshotAck: tuple(is(2), ...atoms(6), is(0, 1, 2, 3, 4)),
    peerRemoved: tuple(is(3), ...atoms(5)),
    deadlockDetector: tuple(is(4), DEADLOCK_MESSAGE),
    safeTimestamps: tuple(is(5), list(flat(4))),
    hibernateRequest: tuple(is(6), atom, IDS, flat(5)),
    hibernateResponse: tuple(is(7), atom, IDS, IDS, either(flat(5), flat(6))),
    sharedTimestamp: tuple(is(8), ...atoms(4), IDS, list(flat(3))),
    sharedTimestampGap: tuple(is(9), atom),
    diskFull: tuple(is(16)),
  }),
  tuple(is(6), atom, list(flat(3))),
  tuple(is(7), atom, list(flat(3)), IDS),
  tuple(is(10, 21), ...atoms(4)),
  tuple(is(20), ...atoms(3), PAIRS),
  tuple(is(30, 33), ...atoms(8)),
  tuple(is(31), ...atoms(6), is(0, 1, 2, 3, 4, 5)),
  tuple(is(32), ...atoms(6)),
);

/** The byte 1, then records of appends (kind 0) and of acknowledgements with `kind` numbers. */
function isAppendBatch(batch: Uint8Array, wire: Wire): boolean {
  const r = read.createReader(batch);
  const skipNumbers = (count: number): void => {
    for (let i = 0; i < count; i++) read.safeUint64(r);
  };
  if (read.safeUint64(r) !== 1) return false;
  while (r.at < batch.length) {
    const kind = read.safeUint64(r);
    if (kind > 2) return false;
    skipNumbers(6);
    read.double(r);
    if (kind > 0) {
      skipNumbers(kind);
      continue;
    }
    read.key(r);
    read.key(r);
    skipNumbers(3);
    for (let entries = read.safeUint64(r); entries > 0 && r.failure === undefined; entries--) {
      skipNumbers(1);
      if (!REGION_ENTRY([read.safeUint64(r), read.bytes(r)], wire)) return false;
    }
  }
  return r.failure === undefined;
}

const OPTIONAL_EDITS = {
  stagedTables: orNil(list(tuple(...atoms(3), list(TABLE)))),
  unreadableTables: orNil(IDS),
  deferredRawWrites: orNil(list(bytes((data) => data[0] === 1 || data[0] === 10))),
  verification: tuple(...atoms(4), list(flat(7))),
};

// Placement members.

const SETTING_NAMES = `
  max-replicas location-labels isolation-level enable-placement-rules key-type
  max-store-down-time max-snapshot-count max-pending-peer-count patrol-region-interval
  leader-schedule-limit leader-schedule-policy region-schedule-limit replica-schedule-limit
  hot-region-schedule-limit hot-region-cache-hits-threshold merge-schedule-limit
  max-merge-region-size max-merge-region-keys split-merge-interval enable-one-way-merge
  enable-cross-table-merge tolerant-size-ratio low-space-ratio high-space-ratio
  enable-make-up-replica enable-remove-down-replica enable-replace-offline-replica
  enable-remove-extra-replica enable-location-replacement halt-scheduling default-add-peer-limit
  default-remove-peer-limit`;
const SETTING_NAME = is(...SETTING_NAMES.trim().split(/\s+/));
const SETTING_VALUE = either(atom, list(atom));
const SETTINGS = list(tuple(SETTING_NAME, SETTING_VALUE));
const SCHEDULER = is(
  "balance-leader-scheduler",
  "balance-region-scheduler",
  "balance-hot-region-scheduler",
  "evict-slow-store-scheduler",
  "evict-leader-scheduler",
);
const RULE_GROUP = flat(3);
const RULE = tuple(
  ...atoms(6),
  is("voter", "leader", "follower", "learner"),
  atom,
  list(tuple(atom, is("in", "notIn", "exists", "notExists"), list(atom))),
  list(atom),
  atom,
);
const RULE_EDIT = either(
  tuple(is(0), RULE),
  tuple(is(1), ...atoms(3)),
  tuple(is(2), RULE_GROUP),
  tuple(is(3)),
);
const LABEL_RULES = list(tuple(atom, atom, list(flat(4)), PAIRS));
const POLICY_CHANGE = either(
  tuple(is(0), SETTINGS),
  tuple(is(1), ...atoms(3)),
  tuple(is(2), atom, is("add-peer", "remove-peer"), atom),
  tuple(is(3), atom, PAIRS, atom),
  tuple(is(4)),
  tuple(is(5, 6), SCHEDULER, atom),
  tuple(is(7), ...atoms(2)),
  tuple(is(8), list(RULE_EDIT)),
  tuple(is(9), LABEL_RULES, list(atom)),
  tuple(is(10, 12), atom),
  tuple(is(11), SETTINGS, atom),
);
const POLICY = tuple(
  SETTINGS,
  list(tuple(atom, tuple(...atoms(5), PAIRS))),
  list(tuple(SCHEDULER, flat(2))),
  tuple(list(RULE), list(tuple(atom, RULE_GROUP))),
  LABEL_RULES,
);

const ADDRESS = tuple(atom, list(atom), list(atom), atom);
const PEERS = list(endingWith([atom, atom, is(0, 1, 2)], ADDRESS));
const WINDOW = [...atoms(3), orNil(flat(2))];
const BARRIERS = list(endingWith(fields("id", "timestamp", "expiresAt"), ...fields("isGlobal")));
const SAFE_POINTS = endingWith(
  [...fields("gc", "transaction", "moves"), BARRIERS],
  ...fields("uncheckedFrom"),
);

/** The commands that a keyspace's command may wrap. `catalog/command-codec.ts` names each tag. */
const PLAIN_COMMAND = either(
  tuple(is(0, 1, 2, 4, 7, 8, 12, 14, 22), atom),
  tuple(is(3, 5, 9, 15, 16, 23), ...atoms(2)),
  tuple(is(6), IDS),
  tuple(is(10), ...atoms(3)),
  tuple(is(11, 13), ...atoms(4)),
);
const commandOf = (level: Shape): Shape =>
  variants({
    plain: PLAIN_COMMAND,
    raiseLevel: tuple(is(17), level),
    recovery: tuple(
      is(18),
      either(
        tuple(is(0), ...atoms(2)),
        tuple(is(1, 3), atom),
        tuple(is(2), list(atom)),
        tuple(is(4), PAIRS),
      ),
    ),
    policy: tuple(is(20), list(POLICY_CHANGE)),
    etcd: tuple(is(21), either(tuple(is(0, 1), atom), tuple(is(2, 3), ...atoms(2)))),
    keyspace: tuple(
      is(26),
      either(
        tuple(is(0), ...atoms(3), PAIRS),
        tuple(is(1), ...atoms(3)),
        tuple(is(2), atom, PAIRS, PAIRS),
      ),
    ),
    inKeyspace: tuple(is(27), atom, PLAIN_COMMAND),
    access: tuple(is(36), atom),
    windowWithOffset: tuple(is(37), ...atoms(2)),
    window: tuple(is(38), atom, ...WINDOW),
    moveMember: tuple(is(39), atom, ADDRESS),
  });
const catalogEntryOf = (level: Shape): Shape =>
  logEntryOf(
    encoded(commandOf(level)),
    either(
      bytes(({ length }) => length === 4),
      encoded(PEERS),
    ),
  );
const PAGES = list(
  either(
    tuple(is("policy"), POLICY),
    tuple(is("regions", "etcd_keys", "etcd_history", "removed_stores"), list(atom)),
    tuple(is("etcd"), flat(3)),
    tuple(is("etcd_leases"), list(flat(3))),
    tuple(is("recovery"), tuple(atom, atom, list(atom))),
    tuple(is("keyspaces"), list(tuple(atom, atom, orNil(SAFE_POINTS)))),
    tuple(is("access", "clock_offset"), atom),
    tuple(is("temporary_settings"), list(tuple(SETTING_NAME, tuple(SETTING_VALUE, atom)))),
    tuple(is("window"), tuple(...WINDOW)),
  ),
);
/** A message between PD's members may end with the Raft ids of its sender and receiver. */
const withPeerIds = (...items: readonly Shape[]): Shape =>
  endingWith(items, ...fields("from", "to"));

/** The formats of level 11, in which the levels up to `highest` may be named. */
export function formatsWithLevels(highest: number): LevelFormats {
  const levels = Array.from({ length: highest }, (_, i) => i + 1);
  const level = is(...levels);
  const entry = catalogEntryOf(level);
  const head = endingWith([...atoms(6), IDS, IDS, SAFE_POINTS, atom, PEERS], level, PAGES);
  const catalogChunk = encoded(either(head, PAGES));
  // A catalog of one chunk, or the number and size of its file.
  const storedCatalog = encoded(either(head, flat(2)));
  const placementMessage = variants({
    raft: withPeerIds(is(0), raftMessageOf(entry)),
    snapshot: withPeerIds(is(1), ...fields("term"), SNAPSHOT_METADATA, encoded(head)),
    hello: endingWith([is(2), atom, atom, PEERS], ADDRESS),
    chunk: withPeerIds(is(3), ...fields("term"), SNAPSHOT_METADATA, atom, atom, catalogChunk),
    chunkAck: withPeerIds(is(4), ...atoms(3)),
    clock: tuple(is(5), atom),
  });
  return {
    store: {
      message: either(bytes(isAppendBatch), encoded(STORE_MESSAGE)),
      log: logBatchOf(REGION_ENTRY, SNAPSHOT_HEAD, either(EMPTY_BYTES, REPLICA_META)),
      manifest: manifestEditOf(REPLICA_META, ...Object.values(OPTIONAL_EDITS)),
    },
    placement: {
      message: encoded(placementMessage),
      log: logBatchOf(entry, storedCatalog, storedCatalog),
      manifest: manifestEditOf(storedCatalog),
    },
    catalogChunk,
    fileName: /^((log|table|catalog)-\d{16}|manifest-\d{16}(\.tmp)?|current-\d+-\d+)$/,

    magic: {
      // A segment's version is its level plus one. No node writes a level below 11.
      log: levels.filter((one) => one >= 11).map((one) => `RUTILEL${String.fromCharCode(one + 1)}`),
      manifest: ["RUTILEM\x01"],
      table: ["RUTILET\x01", "RUTILET\x02"],
    },
  };
}

export const LEVEL_11_FORMATS: LevelFormats = formatsWithLevels(11);
