/**
 * Everything that release 0.5.0 writes and sends: the formats of level 4, and what level 5 adds.
 * Like those, it is independent of the engine's codecs. Never extend it.
 */
import { withOptionalPeerIds, IDS } from "./base-formats.ts";
import { placementFormats } from "./level-2-formats.ts";
import { appendBatchOf, COMMAND_4, LEVEL_4_FORMATS, PAGE_4 } from "./level-4-formats.ts";
import {
  atom,
  atoms,
  either,
  encoded,
  flat,
  is,
  type LevelFormats,
  type Shape,
  tuple,
} from "./shapes.ts";

/** Responses to an append and to a heartbeat that end with the length of a promise. */
const RESPONSE = either(tuple(is(4), ...atoms(7)), tuple(is(6), ...atoms(4)));

export const COMMAND_5: Shape = either(COMMAND_4, tuple(is(17), is(5)), tuple(is(37), ...atoms(2)));
export const PAGE_5: Shape = either(PAGE_4, tuple(is("clock_offset"), atom));

const { store, magic } = LEVEL_4_FORMATS;
const { placement, catalogChunk } = placementFormats(COMMAND_5, PAGE_5, is(2, 3, 4, 5));

export const LEVEL_5_FORMATS: LevelFormats = {
  ...LEVEL_4_FORMATS,
  store: {
    ...store,
    message: either(
      store.message,
      appendBatchOf(2),
      encoded(either(tuple(is(0), ...atoms(7), RESPONSE), tuple(is(7), atom, IDS, IDS, flat(6)))),
    ),
  },
  placement: {
    ...placement,
    message: either(
      placement.message,
      encoded(either(withOptionalPeerIds(is(0), RESPONSE), tuple(is(5), atom))),
    ),
  },
  catalogChunk,
  magic: { ...magic, log: [...magic.log, "RUTILEL\x06"] },
};
