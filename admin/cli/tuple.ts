/** Tuple keys as text on the command line. `parseTuple` reads what `tupleText` prints. */
import { ClientError } from "../../engine/client/errors.ts";
import { type KeyPart, type KeyPartTypes, TupleFormat } from "../../runtime/client/typed/tuple.ts";

export type TypedPart = readonly [type: keyof KeyPartTypes, value: KeyPart];

/** A quoted string or a bare word, and the comma after it. */
const PART = /\s*("(?:[^"\\]|\\.)*"|[^\s,"]+)\s*(?:,(?=.)|$)/gsy;

/** The key, or what is wrong with `text`. */
export function parseTuple(text: string): Uint8Array | string {
  const parts = parseParts(text);
  return typeof parts === "string" ? parts : packParts(parts);
}

export function parseParts(text: string): readonly TypedPart[] | string {
  const inner = /^\[(.*)\]$/s.exec(text.trim())?.[1]?.trim();
  if (inner === undefined) return "it must begin with [ and end with ]";
  const parts: TypedPart[] = [];
  let read = 0;
  for (const [whole, word = ""] of inner.matchAll(PART)) {
    const part = partOf(word);
    if (part === undefined) return `${word} is no string in double quotes, number or boolean`;
    parts.push(part);
    read += whole.length;
  }
  if (read < inner.length) return `cannot read ${inner.slice(read, read + 40)}`;
  return parts;
}

/** The key, or what is wrong with a part. */
export function packParts(parts: readonly TypedPart[]): Uint8Array | string {
  if (parts.length === 0) return "it has no parts";
  const types = parts.map(([type]) => type);
  try {
    return new TupleFormat([], types).packKey(parts.map(([, value]) => value));
  } catch (error) {
    if (error instanceof ClientError) return error.message;
    throw error;
  }
}

function partOf(word: string): TypedPart | undefined {
  if (word === "true" || word === "false") return ["boolean", word === "true"];
  if (/^0x([\da-f]{2})*$/i.test(word)) return ["bytes", Buffer.from(word.slice(2), "hex")];
  if (/^-?\d+$/.test(word)) return ["bigint", BigInt(word)];
  if (/^-?(Infinity|\d+(\.\d+)?([eE][+-]?\d+)?)$/.test(word)) return ["float", Number(word)];
  try {
    return word.startsWith('"') ? ["string", JSON.parse(word) as string] : undefined;
  } catch {
    return undefined;
  }
}
