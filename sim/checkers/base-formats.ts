/**
 * Everything that release 0.1.0 writes and sends, as shapes of msgpack values. It is independent of
 * the engine's codecs, so a new tag or a longer tuple fails here. Never extend it.
 */
import type { Wire } from "../../engine/base/wire.ts";

export type Shape = (value: unknown, wire: Wire) => boolean;

const atom: Shape = (value) =>
  typeof value !== "object" || value === null || value instanceof Uint8Array;
const atoms = (count: number): readonly Shape[] => Array.from({ length: count }, () => atom);
const is =
  (...allowed: readonly unknown[]): Shape =>
  (value) =>
    allowed.includes(value);
const either =
  (...shapes: readonly Shape[]): Shape =>
  (value, wire) =>
    shapes.some((shape) => shape(value, wire));
const list =
  (item: Shape): Shape =>
  (value, wire) =>
    Array.isArray(value) && value.every((one) => item(one, wire));
const tuple =
  (...items: readonly Shape[]): Shape =>
  (value, wire) =>
    Array.isArray(value) &&
    value.length === items.length &&
    items.every((shape, i) => shape(value[i], wire));
const flat = (length: number): Shape => tuple(...atoms(length));
const bytes =
  (test: (value: Uint8Array, wire: Wire) => boolean): Shape =>
  (value, wire) =>
    value instanceof Uint8Array && test(value, wire);
const encoded = (shape: Shape): Shape =>
  bytes((value, wire) => {
    const decoded = wire.decode(value);
    return decoded.ok && shape(decoded.value, wire);
  });

const EMPTY = bytes(({ length }) => length === 0);
const IDS = list(atom);
const CONFIGURATION = tuple(IDS, IDS, IDS, IDS, atom);
const METADATA = tuple(atom, atom, CONFIGURATION);
const TABLE = tuple(...atoms(5), list(flat(2)), ...atoms(4));

/** `[type, data]` of a log entry. */
const entryOf = (command: Shape, context: Shape): Shape =>
  either(
    tuple(is(0), either(EMPTY, command)),
    tuple(is(1), encoded(tuple(tuple(IDS, either(EMPTY, context)), CONFIGURATION))),
  );

function raftMessageOf(entry: Shape): Shape {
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

function batchOf(entry: Shape, snapshot: Shape, meta: Shape): Shape {
  const logged: Shape = (value, wire) => Array.isArray(value) && entry(value.slice(2), wire);
  const record = either(
    tuple(is(1), atom, either(is(null), flat(3)), list(logged)),
    tuple(is(2, 5), ...atoms(3)),
    tuple(is(3), atom, flat(3), METADATA, tuple(snapshot), list(TABLE)),
    tuple(is(4), atom, meta),
  );
  return encoded(tuple(atom, list(record)));
}

const editOf = (meta: Shape): Shape =>
  encoded(
    tuple(
      atom,
      atom,
      list(tuple(atom, TABLE)),
      list(flat(3)),
      list(tuple(...atoms(3), meta)),
      IDS,
      IDS,
      IDS,
      list(flat(3)),
    ),
  );

const REGION_ENTRY = entryOf(
  either(
    bytes((data) => data[0] === 1 || data[0] === 3),
    encoded(
      either(tuple(is(2), atom, atom, list(tuple(atom, atom, IDS))), tuple(is(4), atom, atom)),
    ),
  ),
  encoded(tuple(atom, list(flat(2)))),
);
const REPLICA = encoded(either(tuple(is(0), ...atoms(2)), tuple(is(1), ...atoms(4))));
const SNAPSHOT_HEAD = encoded(tuple(atom, METADATA, list(TABLE), atom));
const DETECTOR = either(
  tuple(is(0), list(flat(6)), list(flat(2))),
  tuple(is(1, 2), atom, IDS),
  tuple(is(3), flat(6), list(flat(6))),
  tuple(is(4)),
);
const STORE_MESSAGE = either(
  tuple(is(0), ...atoms(7), raftMessageOf(REGION_ENTRY)),
  tuple(is(1), ...atoms(6), is(0), atom, SNAPSHOT_HEAD),
  tuple(is(1), ...atoms(6), (sequence) => sequence !== 0, ...atoms(2)),
  tuple(is(2), ...atoms(6), is(0, 1, 2)),
  tuple(is(3), ...atoms(5)),
  tuple(is(4), DETECTOR),
  tuple(is(5), list(flat(4))),
);

const CATALOG_ENTRY = entryOf(
  encoded(
    either(
      tuple(is(0, 1, 2, 4, 7, 8, 12, 14), atom),
      tuple(is(3, 5, 9, 15, 16), ...atoms(2)),
      tuple(is(6), IDS),
      tuple(is(10), ...atoms(3)),
      tuple(is(11, 13), ...atoms(4)),
    ),
  ),
  bytes(({ length }) => length === 4),
);
const SAFE_POINTS = tuple(...atoms(3), list(either(flat(3), flat(4))));
const CATALOG = encoded(tuple(...atoms(6), IDS, IDS, SAFE_POINTS, atom, list(flat(3))));
const addressed = (...items: readonly Shape[]): Shape =>
  either(tuple(...items), tuple(...items, atom, atom));
const PLACEMENT_MESSAGE = either(
  addressed(is(0), raftMessageOf(CATALOG_ENTRY)),
  addressed(is(1), atom, METADATA, CATALOG),
  tuple(is(2), atom, atom, list(flat(3))),
);

/** The bytes of a message, and the payloads of frames in the log and the manifest. */
type Formats = Readonly<Record<"message" | "log" | "manifest", Shape>>;

export const BASE_FORMATS: Readonly<Record<"store" | "placement", Formats>> = {
  store: {
    message: encoded(STORE_MESSAGE),
    log: batchOf(REGION_ENTRY, SNAPSHOT_HEAD, REPLICA),
    manifest: editOf(REPLICA),
  },
  placement: {
    message: encoded(PLACEMENT_MESSAGE),
    log: batchOf(CATALOG_ENTRY, CATALOG, CATALOG),
    manifest: editOf(CATALOG),
  },
};

export const BASE_FILE_NAME: RegExp = /^((log|table)-\d{16}|manifest-\d{16}(\.tmp)?)$/;

/** The first eight bytes of a log segment and of a manifest, and the last eight of a table. */
export const BASE_MAGIC = {
  log: "RUTILEL\x02",
  manifest: "RUTILEM\x01",
  table: "RUTILET\x01",
} as const;
