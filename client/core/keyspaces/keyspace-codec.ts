/** Adds a keyspace's prefix to the keys of requests, and removes it from those of responses. */
import { EMPTY_KEY, type Key } from "../../../engine/base/bytes.ts";
import { type KeyMode, keyspaceRange, stripPrefix } from "../../../engine/base/keyspace.ts";
import { EVERYWHERE } from "../../../engine/base/range.ts";
import { APIVersion, type Context } from "../../../engine/protocol/gen/kvrpcpb.ts";
import {
  type KeyMapping,
  mapRequestKeys,
  mapResponseKeys,
} from "../../../engine/protocol/message-keys.ts";
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import type { KeyTranslation } from "../ports.ts";

export class KeyspaceCodec {
  readonly encode: KeyMapping;
  readonly decode: KeyMapping;
  /** The fields of a request's context that name the keyspace. */
  readonly context: Pick<Context, "apiVersion" | "keyspace">;

  /** `inner` applies within the keyspace, or without an `id` to all keys. */
  constructor(mode: KeyMode, id: number | undefined, inner?: KeyTranslation) {
    const range = id === undefined ? EVERYWHERE : keyspaceRange(mode, id);
    const prefix = range.start;
    const last = inner === undefined ? range.end : ((prefix + inner.end) as Key);
    const add = (key: Key): Key => (prefix + (inner?.add(key) ?? key)) as Key;
    const strip = (key: Key): Key => {
      const rest = stripPrefix(prefix, key);
      return inner?.strip(rest) ?? rest;
    };
    this.encode = {
      key: add,
      range: ({ start, end }) => ({ start: add(start), end: end === EMPTY_KEY ? last : add(end) }),
    };
    this.decode = {
      key: strip,
      range: ({ start, end }) => ({ start: strip(start), end: strip(end) }),
    };
    this.context =
      id === undefined
        ? { apiVersion: APIVersion.V1, keyspace: undefined }
        : { apiVersion: APIVersion.V2, keyspace: { case: "keyspaceId", value: id } };
  }

  encodeCall<Call extends TikvCall>(call: Call): Call {
    return mapRequestKeys(call, this.encode);
  }

  decodeResponse<Response extends TikvReply["response"]>(response: Response): Response {
    return mapResponseKeys(response, this.decode);
  }
}
