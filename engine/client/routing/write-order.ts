/**
 * Keeps the order of a client's raw writes to one key in an overload. A store may refuse a write
 * with a signal, and that write must not be sent again behind a later one.
 */
import { inRange, type Key } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import type { TikvCall } from "../../protocol/services.ts";
import { ClientError } from "../errors.ts";

const OVERTAKEN = "the write was not repeated, because it would follow a later write of its key";

export class OvertakenError extends ClientError {
  readonly #keys: ReadonlySet<Key>;

  constructor(keys: ReadonlySet<Key>, cause: string) {
    super("timeout", `${OVERTAKEN}: ${cause}`);
    this.#keys = keys;
  }

  concerns(key: Key): boolean {
    return this.#keys.has(key);
  }
}

export class OrderedWrite {
  keys: readonly Key[] | undefined;
  /** Those of its keys for which a later write has been sent, if any. */
  overtaken: Set<Key> | undefined;

  noteLater(key: Key): void {
    (this.overtaken ??= new Set()).add(key);
  }
}

export class WriteOrder {
  /** The writes in progress that a store may refuse, and that are the latest of their key. */
  readonly #latest = new Map<Key, OrderedWrite>();
  readonly #ranges = new Map<OrderedWrite, KeyRange>();

  /** Call this before each attempt. Only the first one counts. */
  begin(write: OrderedWrite, call: TikvCall, hasSignal: boolean): void {
    if (write.keys !== undefined) return;
    write.keys = [];
    if (!hasSignal && this.#latest.size + this.#ranges.size === 0) return;
    if (call.method === "RawDeleteRange") {
      const { startKey: start, endKey: end } = call.request;
      // The order of two deletions does not matter.
      for (const [key, earlier] of this.#latest)
        if (inRange(key, start, end)) earlier.noteLater(key);
      if (hasSignal) this.#ranges.set(write, { start, end });
      return;
    }
    write.keys = keysOf(call);
    for (const key of write.keys) {
      const latest = this.#latest.get(key);
      if (latest !== undefined && latest !== write) latest.noteLater(key);
      if (hasSignal) this.#latest.set(key, write);
      for (const [earlier, { start, end }] of this.#ranges)
        if (inRange(key, start, end)) earlier.noteLater(key);
    }
  }

  end(write: OrderedWrite): void {
    if (this.#ranges.size > 0) this.#ranges.delete(write);
    for (const key of write.keys ?? [])
      if (this.#latest.get(key) === write) this.#latest.delete(key);
  }
}

function keysOf({ method, request }: TikvCall): readonly Key[] {
  if (method === "RawBatchPut") return request.pairs.map(({ key }) => key);
  return method === "RawBatchDelete" ? request.keys : [(request as { readonly key: Key }).key];
}
