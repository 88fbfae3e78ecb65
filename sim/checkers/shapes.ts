/** Tests of the shape of msgpack values. They describe the formats of released levels. */
import type { Wire } from "../../engine/base/wire.ts";

export type Shape = (value: unknown, wire: Wire) => boolean;

export const atom: Shape = (value) =>
  typeof value !== "object" || value === null || value instanceof Uint8Array;
export const atoms = (count: number): readonly Shape[] => Array.from({ length: count }, () => atom);
export const is =
  (...allowed: readonly unknown[]): Shape =>
  (value) =>
    allowed.includes(value);
export const either =
  (...shapes: readonly Shape[]): Shape =>
  (value, wire) =>
    shapes.some((shape) => shape(value, wire));
export const list =
  (item: Shape): Shape =>
  (value, wire) =>
    Array.isArray(value) && value.every((one) => item(one, wire));
export const tuple =
  (...items: readonly Shape[]): Shape =>
  (value, wire) =>
    Array.isArray(value) &&
    value.length === items.length &&
    items.every((shape, i) => shape(value[i], wire));
export const flat = (length: number): Shape => tuple(...atoms(length));
export const bytes =
  (test: (value: Uint8Array, wire: Wire) => boolean): Shape =>
  (value, wire) =>
    value instanceof Uint8Array && test(value, wire);
export const encoded = (shape: Shape): Shape =>
  bytes((value, wire) => {
    const decoded = wire.decode(value);
    return decoded.ok && shape(decoded.value, wire);
  });

/** A tuple that may end with the `optional` items. */
export const endingWith = (items: readonly Shape[], ...optional: readonly Shape[]): Shape =>
  either(tuple(...items), tuple(...items, ...optional));

/** The bytes of a message, and the payloads of frames in the log and the manifest. */
type Formats = Readonly<Record<"message" | "log" | "manifest", Shape>>;

/** Everything that the nodes of one release write and send. */
export interface LevelFormats {
  readonly store: Formats;
  readonly placement: Formats;
  /** A chunk of a `catalog-<number>` file. */
  readonly catalogChunk: Shape;
  readonly fileName: RegExp;
  /** The first eight bytes of a log segment and of a manifest, and the last eight of a table. */
  readonly magic: Readonly<Record<"log" | "manifest" | "table", readonly string[]>>;
}
