/**
 * Everything that release 0.10.0 writes and sends: the formats of level 9, and what level 10 adds.
 * Like those, it is independent of the engine's codecs. Never extend it.
 */
import { placementFormats } from "./level-2-formats.ts";
import { PAGE_7, SAFE_POINTS_7 } from "./level-7-formats.ts";
import { COMMAND_9, EDIT_LISTS_9, editEndingWith, LEVEL_9_FORMATS } from "./level-9-formats.ts";
import { atoms, either, encoded, flat, is, type LevelFormats, list, tuple } from "./shapes.ts";

const VERIFICATION = tuple(...atoms(4), list(flat(7)));
const SNAPSHOT_UNAVAILABLE = tuple(is(2), ...atoms(6), is(4));

const { store, magic } = LEVEL_9_FORMATS;
const { placement, catalogChunk } = placementFormats(
  either(COMMAND_9, tuple(is(17), is(10))),
  PAGE_7,
  is(2, 3, 4, 5, 6, 7, 8, 9, 10),
  SAFE_POINTS_7,
);

export const LEVEL_10_FORMATS: LevelFormats = {
  ...LEVEL_9_FORMATS,
  store: {
    ...store,
    message: either(store.message, encoded(SNAPSHOT_UNAVAILABLE)),
    manifest: either(store.manifest, editEndingWith(...EDIT_LISTS_9, VERIFICATION)),
  },
  placement: {
    ...placement,
    message: either(placement.message, LEVEL_9_FORMATS.placement.message),
  },
  catalogChunk,
  magic: { ...magic, log: [...magic.log, "RUTILEL\x0b"] },
};
