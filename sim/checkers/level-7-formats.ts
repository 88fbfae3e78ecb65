/**
 * Everything that release 0.7.0 writes and sends: the formats of level 6, and what level 7 adds.
 * Like those, it is independent of the engine's codecs. Never extend it.
 */
import {
  BARRIERS,
  logBatchOf,
  manifestEditWithTables,
  EMPTY_BYTES,
  logEntryOf,
  SNAPSHOT_METADATA,
  REGION_CONF_CHANGE_CONTEXT,
  storeMessageOf,
} from "./base-formats.ts";
import {
  MERGE_STATE,
  placementFormats,
  REPLICA_META,
  SNAPSHOT_SAFE_POINTS,
  snapshotHeadOf,
} from "./level-2-formats.ts";
import { REGION_ENTRY_3 } from "./level-3-formats.ts";
import { appendBatchOf } from "./level-4-formats.ts";
import { COMMAND_6, LEVEL_6_FORMATS, PAGE_6, TABLE_6 } from "./level-6-formats.ts";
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

const APPLIED_WRITES = tuple(atom, atom, list(flat(2)));
const RECORDED_RAW_WRITE = bytes((data) => data[0] === 10);
const FORGET_WRITES = tuple(is(11), atom);
const BACKUP_MARK = tuple(is(12), ...atoms(5));
const MERGE_WITH_WRITES = tuple(is(5), is(0, 1, 2, 3, 4, 5), ...atoms(3), APPLIED_WRITES);
export const REGION_ENTRY_7: Shape = either(
  REGION_ENTRY_3,
  logEntryOf(
    either(RECORDED_RAW_WRITE, encoded(either(FORGET_WRITES, BACKUP_MARK, MERGE_WITH_WRITES))),
    REGION_CONF_CHANGE_CONTEXT,
  ),
);

/** A replica's metadata and a snapshot's header may end with these two fields. */
const MERGE_AND_WRITES = [either(is(null), MERGE_STATE), APPLIED_WRITES];
export const REPLICA_META_7: Shape = either(
  REPLICA_META,
  encoded(tuple(is(0), ...atoms(2), ...MERGE_AND_WRITES)),
);
export const snapshotHead7Of = (table: Shape): Shape =>
  either(
    snapshotHeadOf(table),
    encoded(tuple(atom, SNAPSHOT_METADATA, list(table), SNAPSHOT_SAFE_POINTS, ...MERGE_AND_WRITES)),
  );
const SNAPSHOT_HEAD = snapshotHead7Of(TABLE_6);

/** The receiver of a snapshot or of ingested tables says that it still writes or waits. */
const BUSY_ACK = either(tuple(is(2), ...atoms(6), is(3)), tuple(is(31), ...atoms(6), is(3, 4)));

const UNCHECKED_GC_ADVANCE = either(tuple(is(22), atom), tuple(is(23), ...atoms(2)));
/** The safe points may end with the first timestamp whose locks PD has not checked. */
export const SAFE_POINTS_7: Shape = endingWith([...atoms(3), BARRIERS], atom);
export const COMMAND_7: Shape = either(
  COMMAND_6,
  tuple(is(17), is(7)),
  UNCHECKED_GC_ADVANCE,
  tuple(is(27), atom, UNCHECKED_GC_ADVANCE),
);
export const PAGE_7: Shape = either(
  PAGE_6,
  tuple(is("keyspaces"), list(tuple(atom, atom, either(is(null), SAFE_POINTS_7)))),
);

const { store, magic } = LEVEL_6_FORMATS;
const { placement, catalogChunk } = placementFormats(
  COMMAND_7,
  PAGE_7,
  is(2, 3, 4, 5, 6, 7),
  SAFE_POINTS_7,
);

export const LEVEL_7_FORMATS: LevelFormats = {
  ...LEVEL_6_FORMATS,
  store: {
    message: either(
      appendBatchOf(2, REGION_ENTRY_7),
      encoded(either(storeMessageOf(REGION_ENTRY_7, SNAPSHOT_HEAD), BUSY_ACK)),
      store.message,
    ),
    log: logBatchOf(REGION_ENTRY_7, SNAPSHOT_HEAD, either(EMPTY_BYTES, REPLICA_META_7), TABLE_6),
    manifest: either(
      manifestEditWithTables(TABLE_6, REPLICA_META_7),
      manifestEditWithTables(TABLE_6, REPLICA_META_7, list(tuple(...atoms(3), list(TABLE_6)))),
    ),
  },
  placement: {
    ...placement,
    message: either(placement.message, LEVEL_6_FORMATS.placement.message),
  },
  catalogChunk,
  magic: { ...magic, log: [...magic.log, "RUTILEL\x08"] },
};
