/** Tuple keys as text on the command line. `parseTuple` reads what `tupleText` prints. */
import { ClientError } from "../../client/core/errors.ts";
import { type KeyPart, type KeyPartTypes, TupleFormat } from "../../client/typed/tuple.ts";

export type TypedElement = readonly [type: keyof KeyPartTypes, value: KeyPart];

/** A quoted string or a bare word, and the comma after it. */
const ELEMENT = /\s*("(?:[^"\\]|\\.)*"|[^\s,"]+)\s*(?:,(?=.)|$)/gsy;

/** The key, or what is wrong with `text`. */
export function parseTuple(text: string): Uint8Array | string {
  const elements = parseElements(text);
  return typeof elements === "string" ? elements : packElements(elements);
}

export function parseElements(text: string): readonly TypedElement[] | string {
  const inner = /^\[(.*)\]$/s.exec(text.trim())?.[1]?.trim();
  if (inner === undefined) return "it must begin with [ and end with ]";
  const elements: TypedElement[] = [];
  let read = 0;
  for (const [whole, word = ""] of inner.matchAll(ELEMENT)) {
    const element = elementOf(word);
    if (element === undefined) return `${word} is no string in double quotes, number or boolean`;
    elements.push(element);
    read += whole.length;
  }
  if (read < inner.length) return `cannot read ${inner.slice(read, read + 40)}`;
  return elements;
}

/** The key, or what is wrong with an element. */
export function packElements(elements: readonly TypedElement[]): Uint8Array | string {
  if (elements.length === 0) return "it has no elements";
  const types = elements.map(([type]) => type);
  try {
    return new TupleFormat([], types).packPrefix(
      elements.map(([, value]) => value),
      "key",
    );
  } catch (error) {
    if (error instanceof ClientError) return error.message;
    throw error;
  }
}

function elementOf(word: string): TypedElement | undefined {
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
