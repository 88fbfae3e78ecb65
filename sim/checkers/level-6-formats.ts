/**
 * Everything that release 0.6.0 writes and sends: the formats of level 5, and what level 6 adds.
 * Like those, it is independent of the engine's codecs. Never extend it.
 */
import {
  logBatchOf,
  manifestEditWithTables,
  EMPTY_BYTES,
  storeMessageOf,
  TABLE,
} from "./base-formats.ts";
import { placementFormats, REPLICA_META, snapshotHeadOf } from "./level-2-formats.ts";
import { REGION_ENTRY_3 } from "./level-3-formats.ts";
import { COMMAND_5, LEVEL_5_FORMATS, PAGE_5 } from "./level-5-formats.ts";
import {
  atom,
  atoms,
  either,
  encoded,
  flat,
  is,
  type LevelFormats,
  list,
  type Shape,
  tuple,
} from "./shapes.ts";

/** A table may end with its summary. */
export const TABLE_6: Shape = either(
  TABLE,
  tuple(...atoms(5), list(flat(2)), ...atoms(4), flat(7)),
);
const SNAPSHOT_HEAD = snapshotHeadOf(TABLE_6);
const WINDOW = [...atoms(3), either(is(null), flat(2))];

export const COMMAND_6: Shape = either(
  COMMAND_5,
  tuple(is(17), is(6)),
  tuple(is(38), atom, ...WINDOW),
);
export const PAGE_6: Shape = either(PAGE_5, tuple(is("window"), tuple(...WINDOW)));

const { store, magic } = LEVEL_5_FORMATS;
const { placement, catalogChunk } = placementFormats(COMMAND_6, PAGE_6, is(2, 3, 4, 5, 6));

export const LEVEL_6_FORMATS: LevelFormats = {
  ...LEVEL_5_FORMATS,
  store: {
    message: either(store.message, encoded(storeMessageOf(REGION_ENTRY_3, SNAPSHOT_HEAD))),
    log: logBatchOf(REGION_ENTRY_3, SNAPSHOT_HEAD, either(EMPTY_BYTES, REPLICA_META), TABLE_6),
    manifest: either(
      manifestEditWithTables(TABLE_6, REPLICA_META),
      manifestEditWithTables(TABLE_6, REPLICA_META, list(tuple(...atoms(3), list(TABLE_6)))),
    ),
  },
  placement: {
    ...placement,
    message: either(placement.message, LEVEL_5_FORMATS.placement.message),
  },
  catalogChunk,
  magic: { ...magic, log: [...magic.log, "RUTILEL\x07"] },
};
