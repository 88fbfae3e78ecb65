/** Writes binary JSON. The format is described in `binary.ts`. */
import { writeKey } from "../../base/bytes.ts";
import type { Key } from "../../base/bytes.ts";
import { varintSize, writeVarint } from "../../base/varint.ts";
import type { EvalBudget } from "../evaluation/budget.ts";
import { MAX_RESULT_BYTES } from "../evaluation/context.ts";
import { writeChunkTime } from "../time/codec.ts";
import { durationToNanos, MAX_FSP } from "../time/duration.ts";
import type { Duration } from "../time/duration.ts";
import { DATE, DATETIME, makeTime, TIMESTAMP } from "../time/time.ts";
import type { Time } from "../time/time.ts";
import { ErrorCode, SqlError } from "../types/errors.ts";
import type { Int } from "../types/integer.ts";
import type { Bytes } from "../types/value.ts";
import {
  childCount,
  childrenOf,
  HEADER_SIZE,
  isContainer,
  JsonType,
  KEY_ENTRY_SIZE,
  NODE_WORK,
  VALUE_ENTRY_SIZE,
  viewOf,
} from "./binary.ts";
import type { Json, JsonMember, JsonNode } from "./binary.ts";
import { keyTooLong, tooDeep } from "./errors.ts";

/** The most containers around one value. */
export const MAX_JSON_DEPTH = 100;
const MAX_KEY_SIZE = 0xffff;
const TIME_TYPES = {
  [DATE]: JsonType.date,
  [DATETIME]: JsonType.datetime,
  [TIMESTAMP]: JsonType.timestamp,
};

export const NULL_NODE: JsonNode = { type: JsonType.literal, body: Uint8Array.of(0) };

export function documentOf({ type, body }: JsonNode): Json {
  const json = new Uint8Array(1 + body.length);
  json[0] = type;
  json.set(body, 1);
  return json;
}

export function checkDepth(node: JsonNode, budget: EvalBudget, depth = 0): JsonNode {
  if (depth > MAX_JSON_DEPTH) throw tooDeep();
  if (isContainer(node)) budget.charge(NODE_WORK * childCount(node));
  for (const child of childrenOf(node)) checkDepth(child, budget, depth + 1);
  return node;
}

export const booleanNode = (value: boolean): JsonNode => ({
  type: JsonType.literal,
  body: Uint8Array.of(value ? 1 : 2),
});

export const intNode = (value: Int, unsigned: boolean): JsonNode =>
  fixed(unsigned ? JsonType.uint : JsonType.int, 8, (view) =>
    view.setBigInt64(0, BigInt(value), true),
  );

export const doubleNode = (value: number): JsonNode =>
  fixed(JsonType.double, 8, (view) => view.setFloat64(0, value, true));

export const timeNode = ({ ymd, micros, type }: Time): JsonNode =>
  fixed(TIME_TYPES[type], 8, (view) => writeChunkTime(makeTime(ymd, micros, DATETIME, 0), view, 0));

export const durationNode = (duration: Duration): JsonNode =>
  fixed(JsonType.duration, 12, (view) => {
    view.setBigInt64(0, durationToNanos(duration), true);
    view.setUint32(8, MAX_FSP, true);
  });

export const stringNode = (text: Bytes): JsonNode => ({
  type: JsonType.string,
  body: sized(text, 0),
});

export function opaqueNode(mysqlType: number, bytes: Bytes): JsonNode {
  const body = sized(bytes, 1);
  body[0] = mysqlType;
  return { type: JsonType.opaque, body };
}

export const arrayNode = (elements: readonly JsonNode[]): JsonNode =>
  container(JsonType.array, [], elements);

/** If several members have the same key, the last one is kept. */
export function objectNode(members: Iterable<JsonMember>): JsonNode {
  const sorted = [...new Map(members)].sort(([a], [b]) => (a < b ? -1 : 1));
  const keys = sorted.map(([key]) => key);
  if (keys.some((key) => key.length > MAX_KEY_SIZE)) throw keyTooLong();
  return container(
    JsonType.object,
    keys,
    sorted.map(([, value]) => value),
  );
}

function container(type: number, keys: readonly Bytes[], values: readonly JsonNode[]): JsonNode {
  let end = HEADER_SIZE + keys.length * KEY_ENTRY_SIZE + values.length * VALUE_ENTRY_SIZE;
  let size = end;
  for (const key of keys) size += key.length;
  for (const value of values) size += value.type === JsonType.literal ? 0 : value.body.length;
  if (size > MAX_RESULT_BYTES) {
    throw new SqlError(
      ErrorCode.AllowedPacketOverflowed,
      `A JSON result is larger than ${MAX_RESULT_BYTES} bytes`,
    );
  }

  const body = new Uint8Array(size);
  const view = viewOf(body);
  view.setUint32(0, values.length, true);
  view.setUint32(4, size, true);
  let entry = HEADER_SIZE;
  for (const key of keys) {
    view.setUint32(entry, end, true);
    view.setUint16(entry + 4, key.length, true);
    end = writeKey(key as Key, body, end);
    entry += KEY_ENTRY_SIZE;
  }
  for (const value of values) {
    body[entry] = value.type;
    if (value.type === JsonType.literal) body.set(value.body, entry + 1);
    else {
      view.setUint32(entry + 1, end, true);
      body.set(value.body, end);
      end += value.body.length;
    }
    entry += VALUE_ENTRY_SIZE;
  }
  return { type, body };
}

function fixed(type: number, size: number, write: (view: DataView) => void): JsonNode {
  const body = new Uint8Array(size);
  write(viewOf(body));
  return { type, body };
}

function sized(bytes: Bytes, offset: number): Uint8Array {
  const body = new Uint8Array(offset + varintSize(bytes.length) + bytes.length);
  writeKey(bytes as Key, body, writeVarint(bytes.length, body, offset));
  return body;
}
