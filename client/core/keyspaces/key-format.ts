/** Translates between the user's keys, the keys in requests, and region borders. */
import { assert } from "../../../engine/base/assert.ts";
import { EMPTY_KEY, type Key } from "../../../engine/base/bytes.ts";
import type { KeyMode } from "../../../engine/base/keyspace.ts";
import {
  ceilMemcomparable,
  decodeMemcomparable,
  encodeMemcomparable,
} from "../../../engine/base/memcomparable.ts";
import type { Context } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import type { Backoff } from "../calls/backoff.ts";
import { KeyspaceCodec } from "./keyspace-codec.ts";
import type { Placement } from "../pd/placement.ts";
import type { KeyTranslation } from "../ports.ts";
import type { KeyRange } from "../../../engine/base/range.ts";

export class KeyFormat {
  /** While false, call `load` before anything else. */
  isLoaded: boolean;
  readonly #mode: KeyMode;
  readonly #placement: Placement;
  readonly #hasRawBorders: boolean;
  readonly #inner: KeyTranslation | undefined;
  #codec: KeyspaceCodec | undefined;

  constructor(mode: KeyMode, placement: Placement, inner?: KeyTranslation) {
    this.#inner = inner;
    this.#codec = inner && new KeyspaceCodec(mode, undefined, inner);
    this.isLoaded = placement.keyspaceName === undefined;
    this.#mode = mode;
    this.#placement = placement;
    this.#hasRawBorders = mode === "raw" && placement.keyspaceName === undefined;
  }

  async load(backoff: Backoff): Promise<void> {
    const id = await this.#placement.keyspace(backoff);
    if (id !== undefined) this.#codec = new KeyspaceCodec(this.#mode, id, this.#inner);
    this.isLoaded = true;
  }

  /** The key in the form of region borders. */
  regionKey(key: Key): Key {
    return this.#hasRawBorders ? key : encodeMemcomparable(this.#codec?.encode.key(key) ?? key);
  }

  /** A range of transactional keys in the form of region borders. */
  regionRange(range: KeyRange): KeyRange {
    const { start, end } = this.#codec?.encode.range(range) ?? range;
    return { start: encodeMemcomparable(start), end: end && encodeMemcomparable(end) };
  }

  /** The user's form of a key in a response. */
  withoutPrefix(key: Key): Key {
    return this.#codec?.decode.key(key) ?? key;
  }

  /** The first user key that is not before `border`. Empty for a border outside the keyspace. */
  userKey(border: Key): Key {
    if (this.#hasRawBorders || border === EMPTY_KEY) return border;
    const decoded = decodeMemcomparable(ceilMemcomparable(border));
    assert(decoded.ok, "a key that was just encoded decodes");
    return this.#codec?.decode.key(decoded.key) ?? decoded.key;
  }

  /** Builds a call from user keys. */
  call<Call extends TikvCall>(make: (context: Context) => Call, context: Context): Call {
    const codec = this.#codec;
    return codec === undefined
      ? make(context)
      : codec.encodeCall(make({ ...context, ...codec.context }));
  }

  response({ response }: TikvReply): TikvReply["response"] {
    return this.#codec?.decodeResponse(response) ?? response;
  }
}
