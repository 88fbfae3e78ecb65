/** One caller's raw write in a shared request. It keeps its own deadline, signal and outcome. */
import { EMPTY_BYTES, type Key } from "../../../engine/base/bytes.ts";
import {
  type Context,
  KvPair,
  RawBatchDeleteRequest,
  RawBatchPutRequest,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Backoff } from "../calls/backoff.ts";
import { Ending } from "../calls/signals.ts";
import type { KeysCall } from "./write-calls.ts";
import type { Fencing } from "../routing/write-fence.ts";

/** A store refuses a longer key by default. */
const LONG_KEY_BYTES = 8 << 10;

export interface Item {
  readonly write: WaitingWrite;
  readonly key: Key;
  readonly value: Uint8Array;
}

export class WaitingWrite {
  readonly backoff: Backoff;
  /** Only writes of one kind can share a request. */
  readonly kind: string;
  readonly items: readonly Item[];
  readonly bytes: number;
  /** No attempt contains the write after this is aborted. */
  readonly ended: Ending = new Ending();
  readonly #fencing: Fencing;
  readonly #cf: string;
  /** Undefined for a delete. */
  readonly #ttl: bigint | undefined;
  #unwritten: number;
  #failure: { readonly error: unknown } | undefined;

  constructor(backoff: Backoff, call: KeysCall, fencing: Fencing) {
    const { method, request } = call;
    this.backoff = backoff;
    this.#fencing = fencing;
    this.#cf = request.cf;
    if (method === "RawPut") this.#ttl = request.ttl;
    else if (method === "RawBatchPut") this.#ttl = request.ttls[0] ?? 0n;
    this.items = pairsOf(call).map(({ key, value = EMPTY_BYTES }) => ({ write: this, key, value }));
    // A refusal of a TTL or a key makes the request's other writes repeat.
    const type = this.#ttl === undefined ? "delete" : this.#ttl === 0n ? "put" : "put with TTL";
    const hasLongKey = this.items.some(({ key }) => key.length > LONG_KEY_BYTES);
    this.kind = `${type} ${request.cf} ${hasLongKey}`;
    this.bytes = this.items.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
    this.#unwritten = this.items.length;
  }

  /** The request for `items`, which are of this write's kind. */
  callWith(context: Context, items: readonly Item[]): KeysCall {
    const fields = { context, cf: this.#cf, forCas: true };
    if (this.#ttl === undefined) {
      const keys = items.map(({ key }) => key);
      return { method: "RawBatchDelete", request: RawBatchDeleteRequest.make({ ...fields, keys }) };
    }
    const pairs = items.map(({ key, value }) => KvPair.make({ key, value }));
    const ttls = items.map(({ write }) => write.#ttl!);
    return { method: "RawBatchPut", request: RawBatchPutRequest.make({ ...fields, pairs, ttls }) };
  }

  /** One of its items is written. */
  noteWritten(): void {
    if (--this.#unwritten === 0) this.end();
  }

  end(failure?: { readonly error: unknown }): void {
    if (this.ended.aborted) return;
    this.#failure = failure;
    this.ended.abort();
  }

  async outcome(): Promise<void> {
    await this.backoff.waitFor(this.ended);
    if (this.#unwritten === 0) return;
    this.end();
    // The request may go on for the others. It must not overwrite this caller's next write.
    this.#fencing.advance();
    if (this.#failure !== undefined) throw this.#failure.error;
    this.backoff.giveUp();
  }
}

function pairsOf({ method, request }: KeysCall): readonly { key: Key; value?: Uint8Array }[] {
  if (method === "RawBatchPut") return request.pairs;
  return method === "RawBatchDelete" ? request.keys.map((key) => ({ key })) : [request];
}
