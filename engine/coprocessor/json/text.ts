/**
 * JSON text, as UTF-8 in one-byte strings. `JSON.parse` checks the syntax and reads strings, but
 * cannot build the document: it loses 64-bit integers and the difference between 1 and 1.0.
 */
import { type Key, keyToBytes } from "../../base/bytes.ts";
import type { EvalBudget } from "../evaluation/budget.ts";
import { bytesOf, textOf } from "../text/utf8.ts";
import { formatDuration, MAX_FSP } from "../time/duration.ts";
import { formatTime } from "../time/time.ts";
import { fitsInt64 } from "../types/integer.ts";
import { formatReal } from "../types/real-text.ts";
import type { Bytes } from "../types/value.ts";
import {
  booleanOf,
  childrenOf,
  durationOf,
  isJsonNull,
  JsonType,
  membersOf,
  numberOf,
  rootOf,
  stringOf,
  timeOf,
} from "./binary.ts";
import type { Json, JsonMember, JsonNode } from "./binary.ts";
import {
  arrayNode,
  booleanNode,
  doubleNode,
  intNode,
  MAX_JSON_DEPTH,
  NULL_NODE,
  objectNode,
  stringNode,
} from "./builder.ts";
import { invalidText, tooDeep } from "./errors.ts";

/** In valid text, commas and colons carry no information. */
const TOKEN = /[[\]{}]|"[^"\\]*(?:\\.[^"\\]*)*"|[\w.+-]+/g;
const TOKEN_WORK = 640;
/** A well-formed multi-byte character, or else one byte. */
const NON_ASCII =
  /(?:[\xc2-\xdf]|\xe0[\xa0-\xbf]|\xed[\x80-\x9f]|(?:[\xe1-\xec\xee\xef]|\xf0[\x90-\xbf]|[\xf1-\xf3][\x80-\xbf]|\xf4[\x80-\x8f])[\x80-\xbf])[\x80-\xbf]|[\x80-\xff]/g;
const ESCAPED_SEPARATORS: Readonly<Record<Bytes, string>> = {
  "\xe2\x80\xa8": "\\u2028",
  "\xe2\x80\xa9": "\\u2029",
};

export function isValidJson(text: Bytes): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

export function parseJson(text: Bytes, budget?: EvalBudget): JsonNode {
  if (text === "") throw invalidText("The document is empty");
  if (!isValidJson(text)) throw invalidText();
  const tokens = text.matchAll(TOKEN);
  const next = (): string => {
    budget?.charge(TOKEN_WORK);
    return tokens.next().value![0];
  };
  return parseValue(next(), next, 0);
}

/** `JSON_UNQUOTE`. Text without quotes around it stays as it is. */
export function unquote(text: Bytes): Bytes {
  if (text.length < 2 || !text.startsWith('"') || !text.endsWith('"')) return text;
  if (!isValidJson(text)) throw invalidText();
  return text.slice(1, -1).replace(/(?:\\u.{4})+|\\./g, (escape) => parseString(`"${escape}"`));
}

export const formatJson = (json: Json): Bytes => formatNode(rootOf(json));

export function formatNode(node: JsonNode): Bytes {
  switch (node.type) {
    case JsonType.object: {
      const members = membersOf(node).map(([key, value]) => `${quote(key)}: ${formatNode(value)}`);
      return `{${members.join(", ")}}`;
    }
    case JsonType.array:
      return `[${childrenOf(node).map(formatNode).join(", ")}]`;
    case JsonType.literal:
      return isJsonNull(node) ? "null" : String(booleanOf(node));
    case JsonType.int:
    case JsonType.uint:
      return String(numberOf(node));
    case JsonType.double:
      return formatDouble(Number(numberOf(node)));
    case JsonType.string:
      return quote(stringOf(node));
    case JsonType.opaque:
      return `"base64:type${node.body[0]}:${base64(stringOf(node))}"`;
    case JsonType.duration:
      return `"${formatDuration(durationOf(node), MAX_FSP)}"`;
    default:
      return `"${formatTime(timeOf(node))}"`;
  }
}

function parseValue(token: string, next: () => string, depth: number): JsonNode {
  if (depth > MAX_JSON_DEPTH) throw tooDeep();
  if (token === "[") {
    const elements: JsonNode[] = [];
    for (let first = next(); first !== "]"; first = next())
      elements.push(parseValue(first, next, depth + 1));
    return arrayNode(elements);
  }
  if (token === "{") {
    const members: JsonMember[] = [];
    for (let key = next(); key !== "}"; key = next())
      members.push([parseString(key), parseValue(next(), next, depth + 1)]);
    return objectNode(members);
  }
  if (token === "null") return NULL_NODE;
  if (token === "true" || token === "false") return booleanNode(token === "true");
  return token.startsWith('"') ? stringNode(parseString(token)) : parseNumber(token);
}

const parseString = (token: Bytes): Bytes =>
  bytesOf((JSON.parse(textOf(token)) as string).replace(/\p{Surrogate}/gu, "\ufffd"));

function parseNumber(token: string): JsonNode {
  if (/^-?\d{1,20}$/.test(token)) {
    const value = BigInt(token);
    if (fitsInt64(value, value > 0n)) return intNode(value, !fitsInt64(value, false));
  }
  if (!Number.isFinite(Number(token))) throw invalidText("A number is out of range");
  return doubleNode(Number(token));
}

function formatDouble(value: number): string {
  const size = Math.abs(value);
  if (size >= 1e15 || (size > 0 && size < 1e-15)) return value.toExponential().replace("+", "");
  return formatReal(value) + (Number.isInteger(value) ? ".0" : "");
}

const quote = (text: Bytes): Bytes =>
  JSON.stringify(text).replace(NON_ASCII, (found) =>
    found.length === 1 ? "\\ufffd" : (ESCAPED_SEPARATORS[found] ?? found),
  );

const base64 = (bytes: Bytes): string => keyToBytes(bytes as Key).toBase64();
