/**
 * Everything that release 0.9.0 writes and sends: the formats of level 8, and what level 9 adds.
 * Like those, it is independent of the engine's codecs. Never extend it.
 */
import {
  EMPTY_BYTES,
  IDS,
  logBatchOf,
  manifestEditWithTables,
  storeMessageOf,
} from "./base-formats.ts";
import { ADDRESS, placementFormats } from "./level-2-formats.ts";
import { TABLE_6 } from "./level-6-formats.ts";
import {
  COMMAND_7,
  PAGE_7,
  REGION_ENTRY_7,
  REPLICA_META_7,
  SAFE_POINTS_7,
  snapshotHead7Of,
} from "./level-7-formats.ts";
import { LEVEL_8_FORMATS } from "./level-8-formats.ts";
import {
  atom,
  atoms,
  bytes,
  either,
  encoded,
  flat,
  is,
  type LevelFormats,
  list,
  type Shape,
  tuple,
} from "./shapes.ts";

const orNil = (shape: Shape): Shape => either(is(null), shape);

/** A table from another store ends with the number in its footer. */
const TABLE = either(TABLE_6, tuple(...atoms(5), list(flat(2)), ...atoms(4), orNil(flat(7)), atom));
const SNAPSHOT_HEAD = snapshotHead7Of(TABLE);

const STAGED_TABLES = list(tuple(...atoms(3), list(TABLE)));
const UNREADABLE_TABLES = IDS;
const DEFERRED_RAW_WRITES = list(bytes((data) => data[0] === 1 || data[0] === 10));
export const editEndingWith = (...lists: readonly Shape[]): Shape =>
  manifestEditWithTables(TABLE, REPLICA_META_7, ...lists);

/** The optional lists of a manifest edit that has a further field after them. */
export const EDIT_LISTS_9: readonly Shape[] = [
  STAGED_TABLES,
  UNREADABLE_TABLES,
  DEFERRED_RAW_WRITES,
].map(orNil);

const TABLES_MISSING = tuple(is(31), ...atoms(6), is(5));
const REQUIRED_CHUNK = tuple(is(33), ...atoms(8));
const MOVE_MEMBER = tuple(is(39), atom, ADDRESS);
export const COMMAND_9: Shape = either(COMMAND_7, tuple(is(17), is(8, 9)), MOVE_MEMBER);

const { store, fileName, magic } = LEVEL_8_FORMATS;
const { placement, catalogChunk } = placementFormats(
  COMMAND_9,
  PAGE_7,
  is(2, 3, 4, 5, 6, 7, 8, 9),
  SAFE_POINTS_7,
);

export const LEVEL_9_FORMATS: LevelFormats = {
  ...LEVEL_8_FORMATS,
  store: {
    message: either(
      store.message,
      encoded(
        either(storeMessageOf(REGION_ENTRY_7, SNAPSHOT_HEAD), TABLES_MISSING, REQUIRED_CHUNK),
      ),
    ),
    log: logBatchOf(REGION_ENTRY_7, SNAPSHOT_HEAD, either(EMPTY_BYTES, REPLICA_META_7), TABLE),
    manifest: either(
      editEndingWith(),
      editEndingWith(STAGED_TABLES),
      editEndingWith(orNil(STAGED_TABLES), UNREADABLE_TABLES),
      editEndingWith(orNil(STAGED_TABLES), orNil(UNREADABLE_TABLES), DEFERRED_RAW_WRITES),
    ),
  },
  placement: {
    ...placement,
    message: either(placement.message, LEVEL_8_FORMATS.placement.message),
  },
  catalogChunk,
  fileName: new RegExp(`${fileName.source}|^current-\\d+-\\d+$`),
  magic: { ...magic, log: [...magic.log, "RUTILEL\x0a"] },
};
