/**
 * Everything that release 0.8.0 writes and sends: the formats of level 7, with the number of level
 * 8. Like those, it is independent of the engine's codecs. Never extend it.
 */
import { placementFormats } from "./level-2-formats.ts";
import { COMMAND_7, LEVEL_7_FORMATS, PAGE_7, SAFE_POINTS_7 } from "./level-7-formats.ts";
import { either, is, type LevelFormats, tuple } from "./shapes.ts";

const { magic } = LEVEL_7_FORMATS;
const { placement, catalogChunk } = placementFormats(
  either(COMMAND_7, tuple(is(17), is(8))),
  PAGE_7,
  is(2, 3, 4, 5, 6, 7, 8),
  SAFE_POINTS_7,
);

export const LEVEL_8_FORMATS: LevelFormats = {
  ...LEVEL_7_FORMATS,
  placement: {
    ...placement,
    message: either(placement.message, LEVEL_7_FORMATS.placement.message),
  },
  catalogChunk,
  magic: { ...magic, log: [...magic.log, "RUTILEL\x09"] },
};
