/**
 * Everything that release 0.1.0 writes and sends, as shapes of msgpack values. It is independent of
 * the engine's codecs, so a new tag or a longer tuple fails here. Never extend it.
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

export const EMPTY: Shape = bytes(({ length }) => length === 0);
export const IDS: Shape = list(atom);
const CONFIGURATION = tuple(IDS, IDS, IDS, IDS, atom);
export const METADATA: Shape = tuple(atom, atom, CONFIGURATION);
export const TABLE: Shape = tuple(...atoms(5), list(flat(2)), ...atoms(4));

/** `[type, data]` of a log entry. */
export const entryOf = (command: Shape, context: Shape): Shape =>
  either(
    tuple(is(0), either(EMPTY, command)),
    tuple(is(1), encoded(tuple(tuple(IDS, either(EMPTY, context)), CONFIGURATION))),
  );

export function raftMessageOf(entry: Shape): Shape {
  const entries: Shape = (value, wire) =>
    Array.isArray(value) &&
    value.every((_, i) => i % 3 !== 0 || entry(value.slice(i + 1, i + 3), wire));
  return either(
    tuple(is(1, 4), ...atoms(6)),
    tuple(is(2, 6, 8), ...atoms(3)),
    tuple(is(3), ...atoms(3), entries, ...atoms(2)),
    tuple(is(5, 9), ...atoms(4)),
    tuple(is(7), atom, METADATA),
    tuple(is(10, 11), ...atoms(2)),
  );
}

export function batchOf(entry: Shape, snapshot: Shape, meta: Shape, table: Shape = TABLE): Shape {
  const logged: Shape = (value, wire) => Array.isArray(value) && entry(value.slice(2), wire);
  const record = either(
    tuple(is(1), atom, either(is(null), flat(3)), list(logged)),
    tuple(is(2, 5), ...atoms(3)),
    tuple(is(3), atom, flat(3), METADATA, tuple(snapshot), list(table)),
    tuple(is(4), atom, meta),
  );
  return encoded(tuple(atom, list(record)));
}

/** `added` are the fields that a later level appends. */
export const editOf = (meta: Shape, ...added: readonly Shape[]): Shape =>
  editWithTables(TABLE, meta, ...added);

export const editWithTables = (table: Shape, meta: Shape, ...added: readonly Shape[]): Shape =>
  encoded(
    tuple(
      atom,
      atom,
      list(tuple(atom, table)),
      list(flat(3)),
      list(tuple(...atoms(3), meta)),
      IDS,
      IDS,
      IDS,
      list(flat(3)),
      ...added,
    ),
  );

export const REGION_COMMAND: Shape = either(
  bytes((data) => data[0] === 1 || data[0] === 3),
  encoded(either(tuple(is(2), atom, atom, list(tuple(atom, atom, IDS))), tuple(is(4), atom, atom))),
);
export const REGION_CONTEXT: Shape = encoded(tuple(atom, list(flat(2))));
const REGION_ENTRY = entryOf(REGION_COMMAND, REGION_CONTEXT);
export const REPLICA: Shape = encoded(either(tuple(is(0), ...atoms(2)), tuple(is(1), ...atoms(4))));
const SNAPSHOT_HEAD = encoded(tuple(atom, METADATA, list(TABLE), atom));
const DETECTOR = either(
  tuple(is(0), list(flat(6)), list(flat(2))),
  tuple(is(1, 2), atom, IDS),
  tuple(is(3), flat(6), list(flat(6))),
  tuple(is(4)),
);
export const storeMessageOf = (entry: Shape, head: Shape): Shape =>
  either(
    tuple(is(0), ...atoms(7), raftMessageOf(entry)),
    tuple(is(1), ...atoms(6), is(0), atom, head),
    tuple(is(1), ...atoms(6), (sequence) => sequence !== 0, ...atoms(2)),
    tuple(is(2), ...atoms(6), is(0, 1, 2)),
    tuple(is(3), ...atoms(5)),
    tuple(is(4), DETECTOR),
    tuple(is(5), list(flat(4))),
  );

export const CATALOG_COMMAND: Shape = either(
  tuple(is(0, 1, 2, 4, 7, 8, 12, 14), atom),
  tuple(is(3, 5, 9, 15, 16), ...atoms(2)),
  tuple(is(6), IDS),
  tuple(is(10), ...atoms(3)),
  tuple(is(11, 13), ...atoms(4)),
);
export const CATALOG_CONTEXT: Shape = bytes(({ length }) => length === 4);
const CATALOG_ENTRY = entryOf(encoded(CATALOG_COMMAND), CATALOG_CONTEXT);
export const BARRIERS: Shape = list(either(flat(3), flat(4)));
export const SAFE_POINTS: Shape = tuple(...atoms(3), BARRIERS);
const CATALOG = encoded(tuple(...atoms(6), IDS, IDS, SAFE_POINTS, atom, list(flat(3))));
export const addressed = (...items: readonly Shape[]): Shape => endingWith(items, atom, atom);
const PLACEMENT_MESSAGE = either(
  addressed(is(0), raftMessageOf(CATALOG_ENTRY)),
  addressed(is(1), atom, METADATA, CATALOG),
  tuple(is(2), atom, atom, list(flat(3))),
);

export const BASE_FORMATS: LevelFormats = {
  store: {
    message: encoded(storeMessageOf(REGION_ENTRY, SNAPSHOT_HEAD)),
    log: batchOf(REGION_ENTRY, SNAPSHOT_HEAD, REPLICA),
    manifest: editOf(REPLICA),
  },
  placement: {
    message: encoded(PLACEMENT_MESSAGE),
    log: batchOf(CATALOG_ENTRY, CATALOG, CATALOG),
    manifest: editOf(CATALOG),
  },
  catalogChunk: either(),
  fileName: /^((log|table)-\d{16}|manifest-\d{16}(\.tmp)?)$/,
  magic: { log: ["RUTILEL\x02"], manifest: ["RUTILEM\x01"], table: ["RUTILET\x01"] },
};
