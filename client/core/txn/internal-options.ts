/**
 * The options that collections and subspaces add to public methods. They call those methods
 * so that a simulation records their reads. The symbols are the same in all copies of the package.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import { isObject } from "../arguments.ts";
import { isRecord } from "../options.ts";
import type { Buffer } from "../writes/buffer.ts";
import type { TransactionInternals } from "./internals.ts";

const EXPIRES_AT: unique symbol = Symbol.for("rutile.expiresAtMs");
const VIEW: unique symbol = Symbol.for("rutile.view");
const GUARD: unique symbol = Symbol.for("rutile.guard");
const OWN_CHECK: unique symbol = Symbol.for("rutile.ownCheck");
const SOURCE: unique symbol = Symbol.for("rutile.requestSource");

/** Runs when a write has entered the buffer. The write fails if the result rejects. */
export type WriteGuard = (parts: TransactionInternals, key: Key) => Promise<unknown> | undefined;

/** A transaction as it was at one moment. */
export interface TransactionView {
  /** The timestamp of reads under the isolation `read_committed`. */
  readonly timestamp: Timestamp;
  /** A copy of the transaction's buffer. */
  readonly writes: Buffer;
  /** The caller reads ahead, and itself tells a serializable transaction what the program gets. */
  readonly readsAhead: boolean;
}

/** Gives a put an exact time of expiry, or with 0 none. It overrides `expireInMs`. */
export const expiringAt = (expiresAtMs: number): object => ({ [EXPIRES_AT]: expiresAtMs });
export const exactExpiryIn = (options: object): number | undefined =>
  Reflect.get(options, EXPIRES_AT) as number | undefined;

/** Gives the request of a client's `get` this `request_source`. */
export const fromSource = (source: string): object => ({ [SOURCE]: source });
export const sourceIn = (options: object): string | undefined =>
  Reflect.get(options, SOURCE) as string | undefined;

/** For a transaction of the library itself, whose reads no enclosing transaction validates. */
export const AS_OWN_CHECK: object = { [OWN_CHECK]: true };
export const isOwnCheck = (options: unknown): boolean => isObject(options) && OWN_CHECK in options;

/** Lets several calls of `scan` and `batchGet` read one state, although the transaction goes on. */
export const inView = (view: TransactionView): object => ({ [VIEW]: view });
export const viewIn = (options: object): TransactionView | undefined =>
  Reflect.get(options, VIEW) as TransactionView | undefined;

/** `reads`, unless the call with these options must not be added to them. */
export const unlessAhead = <Reads>(options: unknown, reads: Reads): Reads | undefined =>
  isObject(options) && viewIn(options)?.readsAhead === true ? undefined : reads;

/** `options` for a write that runs `guard`. They also inherit what the caller's do. */
export const guarded = <Options>(options: Options, guard: WriteGuard): Options =>
  isRecord(options)
    ? {
        __proto__: Object.getPrototypeOf(options) as object,
        ...options,
        [GUARD]: guard,
      }
    : options;
export const guardIn = (options: object): WriteGuard | undefined =>
  Reflect.get(options, GUARD) as WriteGuard | undefined;
