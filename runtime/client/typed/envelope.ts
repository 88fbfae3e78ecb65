/**
 * The stored form of a schema's output that the schema cannot read back by itself: the array
 * `["rutile/output", value, notes]` in the codec's format. Its header is one that the format's
 * encoder never writes, so no value of a user can be taken for it.
 */
import type { Types } from "./built-ins.ts";
import type { Path } from "./fields.ts";

/** The fields that a read takes as they are stored, and not from the schema. */
export interface FinalFields {
  /** A transform has replaced the input's field. */
  readonly transformed: readonly Path[];
  /** The schema has computed or removed them, perhaps depending on other fields. */
  readonly derived: readonly Path[];
  /** Times that the schema sets whatever the input says. */
  readonly times: readonly Path[];
}

/** Empty lists are left out. */
export type Notes = Partial<FinalFields & { readonly types: Types }>;

export interface Format {
  readonly encode: (value: unknown) => Uint8Array;
  readonly decode: (bytes: Uint8Array) => unknown;
  /** Replaces the first byte of the encoded array. */
  readonly envelopeHeader: Uint8Array;
}

const TAG = "rutile/output";

export function encodeEnvelope(format: Format, value: unknown, notes: Notes): Uint8Array {
  const lists = Object.entries(notes).filter(([, list]) => list.length > 0);
  const array = format.encode([TAG, value, Object.fromEntries(lists)]);
  const bytes = new Uint8Array(format.envelopeHeader.length + array.length - 1);
  bytes.set(format.envelopeHeader);
  bytes.set(array.subarray(1), format.envelopeHeader.length);
  return bytes;
}

/** A value without an envelope has no notes. */
export function decodeStored(
  format: Format,
  bytes: Uint8Array,
): { readonly value: unknown; readonly notes?: Notes } {
  const value = format.decode(bytes);
  const hasHeader = format.envelopeHeader.every((byte, at) => bytes[at] === byte);
  if (!hasHeader || !Array.isArray(value) || value[0] !== TAG) return { value };
  return { value: value[1], notes: value[2] as Notes };
}
