/**
 * Reads TiDB's binary JSON in place. A document is a type byte and a body; integers are
 * little-endian, and offsets count from the start of the enclosing body.
 *
 *   object     count u32, size u32, count x (key offset u32, key size u16), entries, keys, bodies
 *   array      count u32, size u32, entries, bodies
 *   entry      type u8, then u32: the offset of the body, or a literal itself
 *   literal    u8: 0 null, 1 true, 2 false
 *   numbers    8 bytes
 *   string     size varint, UTF-8
 *   opaque     MySQL type u8, size varint, bytes
 *   times      8 bytes, the chunk form without its tag
 *   duration   nanoseconds i64, precision u32
 *
 * Keys are sorted by their bytes. Strings and keys are handled as one-byte strings.
 */
import { keyFromRange } from "../../base/bytes.ts";
import { readVarint } from "../../base/varint.ts";
import type { EvalBudget } from "../evaluation/budget.ts";
import { readChunkTime } from "../time/codec.ts";
import { durationFromNanos, MAX_FSP } from "../time/duration.ts";
import type { Duration } from "../time/duration.ts";
import { DATE, DATETIME } from "../time/time.ts";
import type { Time } from "../time/time.ts";
import { invalid } from "../types/errors.ts";

export type Json = Uint8Array;

/** A value within a document, whose bytes it borrows. */
export interface JsonNode {
  readonly type: number;
  readonly body: Uint8Array;
}

export type JsonMember = readonly [key: string, value: JsonNode];

export const JsonType = {
  object: 1,
  array: 3,
  literal: 4,
  int: 9,
  uint: 10,
  double: 11,
  string: 12,
  opaque: 13,
  date: 14,
  datetime: 15,
  timestamp: 16,
  duration: 17,
} as const;

export const HEADER_SIZE = 8;
export const KEY_ENTRY_SIZE = 6;
export const VALUE_ENTRY_SIZE = 5;

/** The work of reading one value of a container. */
export const NODE_WORK = 96;

const MYSQL_VARCHAR = 15;
const MYSQL_BIT = 16;
const MYSQL_TINY_BLOB = 249;
const MYSQL_STRING = 254;

/** The size of the document at `offset`, with its type byte. */
export const jsonSize = (bytes: Uint8Array, offset: number): number =>
  1 + bodySize(bytes[offset] ?? 0, bytes, offset + 1);

export const rootOf = (json: Json): JsonNode => nodeAt(json[0] ?? 0, json, 1);

export const isArray = (node: JsonNode): boolean => node.type === JsonType.array;
export const isObject = (node: JsonNode): boolean => node.type === JsonType.object;
export const isContainer = (node: JsonNode): boolean => isArray(node) || isObject(node);
export const isJsonNull = (node: JsonNode): boolean =>
  node.type === JsonType.literal && node.body[0] === 0;
export const isJsonTime = (node: JsonNode): boolean =>
  node.type >= JsonType.date && node.type <= JsonType.timestamp;

/** `node` must be an array or an object. */
export const childCount = (node: JsonNode): number => readUint32(node.body, 0);

export function childAt(node: JsonNode, index: number): JsonNode {
  const keys = isObject(node) ? childCount(node) * KEY_ENTRY_SIZE : 0;
  const entry = HEADER_SIZE + keys + index * VALUE_ENTRY_SIZE;
  const type = node.body[entry] ?? 0;
  const offset = type === JsonType.literal ? entry + 1 : readUint32(node.body, entry + 1);
  return offset > entry ? nodeAt(type, node.body, offset) : malformed();
}

/** Elements or member values; none for a scalar. */
export function childrenOf(node: JsonNode): JsonNode[] {
  const children: JsonNode[] = [];
  const count = isContainer(node) ? childCount(node) : 0;
  let size = 0;
  for (let i = 0; i < count; i++) {
    const child = childAt(node, i);
    size += child.body.length;
    children.push(child);
  }
  // Children that share bytes would make a traversal take exponential time.
  return size <= node.body.length ? children : malformed();
}

export function membersOf(object: JsonNode): JsonMember[] {
  let size = 0;
  return childrenOf(object).map((value, i) => {
    const key = keyAt(object, i);
    // Keys that share bytes would take far more memory than the document.
    size += key.length;
    return size <= object.body.length ? [key, value] : malformed();
  });
}

function keyAt({ body }: JsonNode, index: number): string {
  const entry = HEADER_SIZE + index * KEY_ENTRY_SIZE;
  const start = readUint32(body, entry);
  const end = start + (body[entry + 4]! | (body[entry + 5]! << 8));
  return end <= body.length ? keyFromRange(body, start, end) : malformed();
}

export function findMember(
  object: JsonNode,
  key: string,
  budget: EvalBudget,
): JsonNode | undefined {
  let low = 0;
  let high = childCount(object);
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    const found = keyAt(object, middle);
    budget.charge(32 + found.length);
    if (found === key) return childAt(object, middle);
    if (found < key) low = middle + 1;
    else high = middle;
  }
  return undefined;
}

export const booleanOf = (literal: JsonNode): boolean => literal.body[0] === 1;

/** A `bigint` for the two integer types. */
export function numberOf(node: JsonNode): number | bigint {
  const view = viewOf(node.body);
  if (node.type === JsonType.double) return view.getFloat64(0, true);
  return node.type === JsonType.uint ? view.getBigUint64(0, true) : view.getBigInt64(0, true);
}

/** The node must be a string or an opaque value. */
export function stringOf({ type, body }: JsonNode): string {
  const size = readVarint(body, type === JsonType.opaque ? 1 : 0);
  return size.ok ? keyFromRange(body, size.next, body.length) : malformed();
}

export const timeOf = (node: JsonNode): Time =>
  readChunkTime(viewOf(node.body), 0, node.type === JsonType.date ? DATE : DATETIME, MAX_FSP);

export const durationOf = (node: JsonNode): Duration =>
  durationFromNanos(viewOf(node.body).getBigInt64(0, true));

/** `JSON_TYPE` */
export function typeName(node: JsonNode): string {
  switch (node.type) {
    case JsonType.object:
      return "OBJECT";
    case JsonType.array:
      return "ARRAY";
    case JsonType.literal:
      return isJsonNull(node) ? "NULL" : "BOOLEAN";
    case JsonType.int:
      return "INTEGER";
    case JsonType.uint:
      return "UNSIGNED INTEGER";
    case JsonType.double:
      return "DOUBLE";
    case JsonType.string:
      return "STRING";
    case JsonType.opaque:
      return opaqueName(node.body[0]!);
    case JsonType.date:
      return "DATE";
    case JsonType.duration:
      return "TIME";
    default:
      return "DATETIME";
  }
}

export const viewOf = (bytes: Uint8Array): DataView =>
  new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

function opaqueName(type: number): string {
  if (type === MYSQL_VARCHAR || (type >= MYSQL_TINY_BLOB && type <= MYSQL_STRING)) return "BLOB";
  return type === MYSQL_BIT ? "BIT" : "OPAQUE";
}

function nodeAt(type: number, bytes: Uint8Array, offset: number): JsonNode {
  const end = offset + bodySize(type, bytes, offset);
  return end <= bytes.length ? { type, body: bytes.subarray(offset, end) } : malformed();
}

function bodySize(type: number, bytes: Uint8Array, offset: number): number {
  switch (type) {
    case JsonType.object:
    case JsonType.array: {
      const size = readUint32(bytes, offset + 4);
      const least = HEADER_SIZE + readUint32(bytes, offset) * VALUE_ENTRY_SIZE;
      return size >= least ? size : malformed();
    }
    case JsonType.literal:
      return 1;
    case JsonType.string:
    case JsonType.opaque: {
      const size = readVarint(bytes, type === JsonType.opaque ? offset + 1 : offset);
      return size.ok ? size.next + size.value - offset : malformed();
    }
    case JsonType.duration:
      return 12;
    default:
      return type >= JsonType.int && type <= JsonType.timestamp ? 8 : malformed();
  }
}

const readUint32 = (bytes: Uint8Array, at: number): number =>
  (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0;

function malformed(): never {
  throw invalid("malformed binary JSON");
}
