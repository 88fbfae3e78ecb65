/** Converts between the messages of the project's codecs and their written form. */
import protobuf from "protobufjs";
import { Key, keyToBytes } from "../../../engine/base/bytes.ts";
import type { MessageCodec } from "../../../engine/protocol/codec.ts";
import type { MethodRow } from "../../../engine/protocol/service.ts";
import type { Method } from "../../../runtime/grpc/method.ts";
import { codecOf, enumOf, type Field, messageOf } from "../protocol/descriptors.ts";
import { isList, type Json, type JsonObject, UNKNOWN_ID } from "./steps.ts";
import type { Symbols } from "./symbols.ts";

type Fields = Readonly<Record<string, unknown>>;
type Oneof<Value> = { readonly case: string; readonly value: Value } | undefined;

export interface Received<T> {
  readonly message: T;
  /** The paths of the fields that the project's `.proto` files lack, such as `error.#17`. */
  readonly unknownFields: readonly string[];
}

/** The fields that measure a request or describe a process, whose values are not compared. */
const MEASUREMENTS = new Set([
  "execDetails",
  "execDetailsV2",
  "durationToLastUpdateMs",
  "waitTime",
  "timeProcessedNs",
  "numIterations",
  "entrySize",
  "stats",
  "lastHeartbeat",
  "deployPath",
  "gitHash",
  "binaryVersion",
]);

/** The fields that each cluster fills in its own way. Only their presence is compared. */
const CHOSEN = new Set(
  `id regionId regionsId storeId clusterId memberId peerId current
   requestStoreId actualStoreId requestPeerId storePeerId
   address peerAddress statusAddress peerUrls clientUrls
   startTimestamp physical revision createdAt stateChangedAt
   feedbackSeqNo slowScore cacheLastVersion`.split(/\s+/),
);

/** Rutile's own fields have numbers from this one on. TiKV's clients skip them. */
const FIRST_EXTENSION = 1000;

/** The lists that have no order, with the field by which each is sorted. */
const UNORDERED: Readonly<Record<string, string>> = {
  currentRegions: "startKey",
  sharedLockInfos: "lockVersion",
};

/** These 64-bit fields are never timestamps. */
const DIGESTS = new Set(["checksum", "keyHash", "deadlockKeyHash"]);

export function messageFrom<T>(codec: MessageCodec<T>, written: object, symbols: Symbols): T {
  const fields: Record<string, unknown> = {};
  const { fields: declared } = messageOf(codec.name);
  for (const [name, given] of Object.entries(written as JsonObject)) {
    if (given === undefined) continue;
    const member = declared.some(({ oneof }) => oneof === name)
      ? (given as Oneof<Json>)
      : undefined;
    const field = declared.find((one) => one.name === (member?.case ?? name));
    if (field === undefined) throw new Error(`${codec.name} has no field ${name}`);
    const convert = (item: Json): unknown => valueFrom(field, item, symbols);
    if (member !== undefined) fields[name] = { case: member.case, value: convert(member.value) };
    else fields[name] = isList(given) ? given.map(convert) : convert(given);
  }
  return codec.make(fields as Partial<T>);
}

/** The member of a `oneof` appears under its own name. */
export function writtenFrom<T>(codec: MessageCodec<T>, message: T, symbols: Symbols): JsonObject {
  const written: Record<string, Json> = {};
  for (const field of messageOf(codec.name).fields) {
    const value = fieldOf(message as Fields, field);
    if (isDefault(value) || MEASUREMENTS.has(field.name) || field.number >= FIRST_EXTENSION)
      continue;
    const convert = (item: unknown): Json => jsonFrom(field, item, symbols);
    if (value instanceof Map)
      written[field.name] = Object.fromEntries(
        [...value].map(([key, item]) => [key, convert(item)]),
      );
    else if (Array.isArray(value)) written[field.name] = inOrder(field, value).map(convert);
    else written[field.name] = convert(value);
  }
  return written;
}

export const writtenReply = <T>(
  codec: MessageCodec<T>,
  { message, unknownFields }: Received<T>,
  symbols: Symbols,
): JsonObject => ({
  ...writtenFrom(codec, message, symbols),
  ...Object.fromEntries(unknownFields.map((path) => [path, true])),
});

/** The codecs skip unknown fields, so a field that only TiKV sends would go unnoticed. */
export const withUnknownFields = <Request, Response>(
  row: MethodRow<Request, Response>,
): Method<Request, Received<Response>> => ({
  ...row,
  response: {
    write: (writer, { message }) => row.response.write(writer, message),
    decode(bytes) {
      const decoded = row.response.decode(bytes);
      if (!decoded.ok) return decoded;
      const unknownFields = [...unknownFieldsOf(row.response.name, bytes)];
      return { ok: true, value: { message: decoded.value, unknownFields } };
    },
  },
});

function* unknownFieldsOf(messageName: string, bytes: Uint8Array): Generator<string> {
  const { fields } = messageOf(messageName);
  for (const reader = protobuf.Reader.create(bytes); reader.pos < reader.len;) {
    const tag = reader.uint32();
    const field = fields.find(({ number }) => number === tag >>> 3);
    if (field === undefined) yield `#${tag >>> 3}`;
    if (field?.kind.type !== "message" || field.mapKey || MEASUREMENTS.has(field.name)) {
      reader.skipType(tag & 7);
      continue;
    }
    for (const path of unknownFieldsOf(field.kind.of!.id, reader.bytes()))
      yield `${field.name}.${path}`;
  }
}

function inOrder({ name }: Field, items: readonly unknown[]): readonly unknown[] {
  const by = UNORDERED[name];
  if (by === undefined) return items;
  return (items as Readonly<Record<string, string | bigint>>[]).toSorted((a, b) =>
    a[by]! < b[by]! ? -1 : 1,
  );
}

function fieldOf(message: Fields, field: Field): unknown {
  if (field.oneof === undefined) return message[field.name];
  const member = message[field.oneof] as Oneof<unknown>;
  return member?.case === field.name ? member.value : undefined;
}

const isDefault = (value: unknown): boolean =>
  !value ||
  (value instanceof Map && value.size === 0) ||
  ((Array.isArray(value) || value instanceof Uint8Array) && value.length === 0);

function valueFrom({ kind, name }: Field, written: Json, symbols: Symbols): unknown {
  switch (kind.type) {
    case "message":
      return messageFrom(codecOf(kind.of!.id), written as JsonObject, symbols);
    case "enum": {
      const found = enumOf(kind.of!.id).values.find((value) => value.name === written);
      if (found === undefined) throw new Error(`${name} cannot be ${JSON.stringify(written)}`);
      return found.number;
    }
    case "key":
      return Key(symbols.bytesOf(written as string));
    case "bytes":
      return keyToBytes(Key(symbols.bytesOf(written as string)));
    case "uint64":
    case "int64":
      return symbols.numberOf(written as number | string);
    default:
      return written;
  }
}

function jsonFrom({ kind, name }: Field, value: unknown, symbols: Symbols): Json {
  if (CHOSEN.has(name) && value !== UNKNOWN_ID) return "some";
  switch (kind.type) {
    case "message":
      return writtenFrom(codecOf(kind.of!.id), value as Fields, symbols);
    case "enum":
      return (
        enumOf(kind.of!.id).values.find(({ number }) => number === value)?.name ?? Number(value)
      );
    case "key":
      return symbols.textOf(value as string);
    case "bytes":
      return symbols.textOf(Buffer.from(value as Uint8Array).toString("latin1"));
    case "uint64":
    case "int64":
      return DIGESTS.has(name) ? String(value) : symbols.nameOf(value as bigint);
    default:
      return value as Json;
  }
}
