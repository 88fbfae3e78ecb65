/**
 * The stored form of a schema's output that needs notes to be read back: the array
 * `["rutile/output", value, notes]` in the codec's format. Its header is one that the format's
 * encoder never writes, so no value of a user can be taken for it.
 */
import { type Types, unpack } from "./built-ins.ts";
import { copyOf, fieldAt, type Path, setField } from "./fields.ts";

/** Empty lists are left out. `docs/design/formats.md` has the notes that no read needs. */
export interface Notes {
  readonly types?: Types;
  /** In releases up to 0.13.0, the fields that a transform has replaced. */
  readonly transformed?: readonly Path[];
  /** Likewise, those that it has computed or removed. */
  readonly derived?: readonly Path[];
  /** Likewise, those that it has taken from the clock. */
  readonly times?: readonly Path[];
  /** Marks a value without a version as a result of the subspace's schema `output`. */
  readonly output?: {
    /** Replaces the list beside this note. */
    readonly types?: Types;
    /** In releases up to 0.13.0, the fields that `output` has added to the value. */
    readonly defaults?: readonly (readonly [Path, unknown])[];
  };
}

/** A value without an envelope has no notes. */
export interface Stored {
  readonly value: unknown;
  readonly notes?: Notes;
}

/** The fields that a release up to 0.13.0 has marked as the results of transforms. */
export const finalFieldsOf = ({ notes }: Stored): readonly Path[] =>
  notes === undefined
    ? []
    : [notes.transformed, notes.derived, notes.times].flatMap((all) => all ?? []);

export interface Format {
  /** `header` is ASCII text to store before the value. */
  readonly encode: (value: unknown, header?: string) => Uint8Array;
  /** For an exact result of `pack`, which needs fewer checks. With `types`, it gets an envelope. */
  readonly encodeExact: (value: unknown, types: Types, header?: string) => Uint8Array;
  readonly decode: (bytes: Uint8Array) => unknown;
  /** Replaces the first byte of the encoded array. */
  readonly envelopeHeader: Uint8Array;
  /** The types of `built-ins.ts` that the format keeps without an envelope. */
  readonly nativeTypes: readonly string[];
}

export const TAG = "rutile/output";

/** Whether the format keeps all these types without an envelope. */
export const isNative = (format: Format, types: Types): boolean =>
  types.every(([, type]) => format.nativeTypes.includes(type));

export function encodeEnvelope(format: Format, value: unknown, notes: Notes): Uint8Array {
  const lists = Object.entries(notes).filter(([, note]) => !Array.isArray(note) || note.length > 0);
  const array = format.encode([TAG, value, Object.fromEntries(lists)]);
  const bytes = new Uint8Array(format.envelopeHeader.length + array.length - 1);
  bytes.set(format.envelopeHeader);
  bytes.set(array.subarray(1), format.envelopeHeader.length);
  return bytes;
}

const hasEnvelopeHeader = (format: Format, bytes: Uint8Array): boolean =>
  bytes[0] === format.envelopeHeader[0] &&
  format.envelopeHeader.every((byte, at) => bytes[at] === byte);

export function decodeStored(format: Format, bytes: Uint8Array): Stored {
  const value = format.decode(bytes);
  if (!hasEnvelopeHeader(format, bytes) || !Array.isArray(value) || value[0] !== TAG)
    return { value };
  return { value: value[1], notes: value[2] as Notes };
}

/**
 * The value with its recorded defaults and types. Changes `value`, which must have just been
 * decoded.
 */
export function recordedValue({ value, notes }: Stored): unknown {
  if (notes === undefined) return value;
  const { types = notes.types ?? [], defaults = [] } = notes.output ?? {};
  let complete = value;
  for (const [path, field] of defaults) complete = setField(complete, path, field);
  return unpack(complete, types);
}

/**
 * Releases 0.6.0 to 0.11.0 stored no undefined field. If the schema demanded one, they listed it as
 * `derived`.
 */
export function withUndefinedFields(value: unknown, derived: readonly Path[]): unknown {
  let copy = copyOf(value);
  for (const path of derived) copy = setField(copy, path, fieldAt(copy, path));
  return copy;
}
