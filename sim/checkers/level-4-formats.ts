/**
 * Everything that release 0.4.0 writes and sends: the formats of level 3, and what level 4 adds.
 * Like those, it is independent of the engine's codecs. Never extend it.
 */
import type { Wire } from "../../engine/base/wire.ts";
import * as read from "../../engine/protocol/reader.ts";
import { IDS } from "./base-formats.ts";
import { placementFormats } from "./level-2-formats.ts";
import {
  COMMAND_3,
  LEVEL_3_FORMATS,
  PAGE_3,
  REGION_ENTRY_3,
  STORE_MESSAGE_3,
} from "./level-3-formats.ts";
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

const STORE_MESSAGE_4 = either(
  STORE_MESSAGE_3,
  tuple(is(6), atom, IDS, flat(5)),
  tuple(is(7), atom, IDS, IDS, flat(5)),
  tuple(is(8), ...atoms(4), IDS, list(flat(3))),
  tuple(is(9), atom),
);

/** The byte 1, then records of appends (kind 0) and of acknowledgements with `kind` numbers. */
export const appendBatchOf = (lastKind: number, entry: Shape = REGION_ENTRY_3): Shape =>
  bytes((batch, wire) => isAppendBatch(batch, wire, lastKind, entry));

function isAppendBatch(batch: Uint8Array, wire: Wire, lastKind: number, entry: Shape): boolean {
  const r = read.createReader(batch);
  const skipNumbers = (count: number): void => {
    for (let i = 0; i < count; i++) read.safeUint64(r);
  };
  if (read.safeUint64(r) !== 1) return false;
  while (r.at < batch.length) {
    const kind = read.safeUint64(r);
    if (kind > lastKind) return false;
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
      if (!entry([read.safeUint64(r), read.bytes(r)], wire)) return false;
    }
  }
  return r.failure === undefined;
}

export const COMMAND_4: Shape = either(COMMAND_3, tuple(is(17), is(4)));
export const PAGE_4: Shape = either(PAGE_3, tuple(is("removed_stores"), IDS));

const { store, magic } = LEVEL_3_FORMATS;

export const LEVEL_4_FORMATS: LevelFormats = {
  ...LEVEL_3_FORMATS,
  store: { ...store, message: either(appendBatchOf(1), encoded(STORE_MESSAGE_4)) },
  ...placementFormats(COMMAND_4, PAGE_4, is(2, 3, 4)),
  magic: { ...magic, log: [...magic.log, "RUTILEL\x05"] },
};
