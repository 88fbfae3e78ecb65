/** Shows a value as bytes, and with `--decode` as the JSON or MessagePack that it holds. */
import { pack } from "../../../client/typed/built-ins.ts";
import { codecs, JSON_FORMAT, MSGPACK } from "../../../client/typed/codecs.ts";
import { decodeStored, type Format, recordedValue } from "../../../client/typed/envelope.ts";
import { bodyOf, versionOf } from "../../../client/typed/version-header.ts";
import { printableJson } from "../../../runtime/printable.ts";
import { type EncodingFlags, formatBytes } from "../../common/bytes.ts";
import { parseLongNumbers } from "../../collections/exact-json.ts";

export interface ValueFlags extends EncodingFlags {
  readonly decode?: "json" | "msgpack";
}

/** The fields of `--json`. */
export interface ShownValue {
  /** Null if there is no value. */
  readonly value: string | null;
  /** Absent if the bytes are not in the format of `--decode`. */
  readonly decoded?: unknown;
  readonly version?: number;
}

const decodeJson = (bytes: Uint8Array): unknown =>
  parseLongNumbers(codecs.text.decode(bytes), (text) =>
    /^-?\d+$/.test(text) ? text : Number(text),
  );

const FORMATS: Readonly<Record<"json" | "msgpack", Format>> = {
  json: { ...JSON_FORMAT, decode: decodeJson },
  msgpack: MSGPACK,
};

export function showValue(bytes: Uint8Array | undefined, flags: ValueFlags): ShownValue {
  if (bytes === undefined) return { value: null };
  const value = formatBytes(bytes, flags.encoding);
  if (flags.decode === undefined) return { value };
  const version = versionOf(bytes);
  const body = bodyOf(bytes, version);
  try {
    const decoded = pack(recordedValue(decodeStored(FORMATS[flags.decode], body))).value;
    return { value, decoded, ...(version > 0 && { version }) };
  } catch {
    // A range may hold values of several formats. `valueText` marks this one.
    return { value };
  }
}

export function valueText({ value, decoded }: Partial<ShownValue>, { decode }: ValueFlags): string {
  if (decoded !== undefined) return printableJson(decoded);
  return decode === undefined || !value ? (value ?? "") : `(not ${decode}) ${value}`;
}
