/**
 * Serves a collection from a bundle of release 0.12.0 that is given a transaction of this release.
 * Such a collection first asks for the transaction's parts, and then passes options with symbols
 * for names to four public methods. Only the transactions that it has asked learn those options.
 */
import type { Timestamp } from "../../base/timestamp.ts";
import { type BytesLike, type KeyValue, keyOf } from "../bytes.ts";
import { batchGetThrough } from "../reads/internals.ts";
import type { ScanOptions } from "../reads/snapshot.ts";
import type { Buffer } from "../writes/buffer.ts";
import { setExpiry } from "./expiry.ts";
import type { TransactionParts } from "./internals.ts";
import { TransactionView } from "./transaction-view.ts";

/** The method that returns the `TransactionParts` in release 0.12.0. */
export const PARTS_OF_0_12: unique symbol = Symbol.for("rutile.Transaction.internals");
const EXPIRES_AT: unique symbol = Symbol.for("rutile.expiresAtMs");
const VIEW: unique symbol = Symbol.for("rutile.view");
const IS_ADAPTED = Symbol("is adapted to 0.12.0");

interface Options extends ScanOptions {
  /** The exact time of expiry of a put, or 0 for never. */
  readonly [EXPIRES_AT]?: number;
  readonly [VIEW]?: { readonly timestamp: Timestamp; readonly writes: Buffer };
}

interface Methods {
  put(key: BytesLike, value: BytesLike, options?: Options): Promise<void>;
  insert(key: BytesLike, value: BytesLike, options?: Options): Promise<void>;
  batchGet(keys: readonly BytesLike[], options?: Options): Promise<readonly KeyValue[]>;
  scan(options?: Options): AsyncGenerator<KeyValue, void, undefined>;
}

export function serveRelease012<T extends Methods>(
  prototype: T,
  partsOf: (t: T) => TransactionParts,
): void {
  function value(this: T): TransactionParts {
    const parts = partsOf(this);
    if (!(IS_ADAPTED in this)) adapt(this, parts);
    return parts;
  }
  Object.defineProperty(prototype, PARTS_OF_0_12, { value });
}

function adapt(t: Methods, parts: TransactionParts): void {
  Object.defineProperty(t, IS_ADAPTED, { value: true });
  for (const name of ["put", "insert"] as const) {
    const write = t[name].bind(t);
    t[name] = async (key, value, options) => {
      await write(key, value, options);
      const expiresAtMs = options?.[EXPIRES_AT];
      if (expiresAtMs !== undefined) setExpiry(parts.buffer, keyOf(key), expiresAtMs);
    };
  }
  const viewOf = (options: Options | undefined): TransactionView | undefined => {
    const state = options?.[VIEW];
    return state && new TransactionView(parts, state.timestamp, state.writes);
  };
  const [batchGet, scan] = [t.batchGet.bind(t), t.scan.bind(t)];
  t.batchGet = (keys, options) => {
    const view = viewOf(options);
    if (view === undefined) return batchGet(keys, options);
    return batchGetThrough(parts.cluster, keys, (unique) => view.getPairs(unique, options!));
  };
  t.scan = (options) => viewOf(options)?.scan(options!) ?? scan(options);
}
