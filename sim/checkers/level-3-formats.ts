/**
 * Everything that release 0.3.0 writes and sends: the formats of level 2, and what level 3 adds.
 * Like those, it is independent of the engine's codecs. Never extend it.
 */
import {
  logBatchOf,
  manifestEditOf,
  EMPTY_BYTES,
  logEntryOf,
  REGION_CONF_CHANGE_CONTEXT,
  storeMessageOf,
  TABLE,
} from "./base-formats.ts";
import {
  COMMAND,
  LEVEL_2_FORMATS,
  PAGE,
  placementFormats,
  POLICY_CHANGE,
  REGION_COMMAND_2,
  REPLICA_META,
  SETTING_NAME,
  SETTING_VALUE,
  SETTINGS,
  SNAPSHOT_HEAD,
  STORE_MESSAGE,
} from "./level-2-formats.ts";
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

export const REGION_ENTRY_3: Shape = logEntryOf(
  either(
    bytes((data) => data[0] === 8),
    REGION_COMMAND_2,
    encoded(either(tuple(is(6), ...atoms(4)), tuple(is(9), ...atoms(2)))),
  ),
  REGION_CONF_CHANGE_CONTEXT,
);
export const STORE_MESSAGE_3: Shape = either(
  storeMessageOf(REGION_ENTRY_3, SNAPSHOT_HEAD),
  STORE_MESSAGE,
  tuple(is(20), ...atoms(3), list(flat(2))),
  tuple(is(21), ...atoms(4)),
  tuple(is(30), ...atoms(8)),
  tuple(is(31), ...atoms(6), is(0, 1, 2)),
  tuple(is(32), ...atoms(6)),
);
const STAGED_TABLES = list(tuple(...atoms(3), list(TABLE)));

export const COMMAND_3: Shape = either(
  COMMAND,
  tuple(is(17), is(3)),
  tuple(is(18), either(tuple(is(3), atom), tuple(is(4), list(flat(2))))),
  tuple(is(20), list(either(POLICY_CHANGE, tuple(is(11), SETTINGS, atom), tuple(is(12), atom)))),
  tuple(is(36), atom),
);
export const PAGE_3: Shape = either(
  PAGE,
  tuple(is("access"), atom),
  tuple(is("temporary_settings"), list(tuple(SETTING_NAME, tuple(SETTING_VALUE, atom)))),
);

const { fileName, magic } = LEVEL_2_FORMATS;

export const LEVEL_3_FORMATS: LevelFormats = {
  store: {
    message: encoded(STORE_MESSAGE_3),
    log: logBatchOf(REGION_ENTRY_3, SNAPSHOT_HEAD, either(EMPTY_BYTES, REPLICA_META)),
    manifest: either(manifestEditOf(REPLICA_META), manifestEditOf(REPLICA_META, STAGED_TABLES)),
  },
  ...placementFormats(COMMAND_3, PAGE_3, is(2, 3)),
  fileName,
  preallocates: true,
  magic: {
    log: [...magic.log, "RUTILEL\x04"],
    manifest: magic.manifest,
    table: [...magic.table, "RUTILET\x02"],
  },
};
