/** The errors of the client's operations. */
import { withPartialRefusal } from "../../engine/protocol/overload.ts";
import type { Timestamp } from "../../engine/base/timestamp.ts";
import type { Signal } from "./signal.ts";

/** Why an operation failed. Programs should test this instead of the message. */
export type FailureReason =
  /** Time ran out. A transaction has not committed, but a raw write may have taken effect. */
  | "timeout"
  /** The outcome is unknown: the operation may have taken effect, or still may. */
  | "undetermined"
  /** `close` or the caller's signal ended it. The signal's reason is the error's `cause`. */
  | "cancelled"
  /** The cluster rejects the request, and a retry will not help. */
  | "refused"
  /** Another transaction changed a key that this one depends on. Nothing was committed: retry. */
  | "conflict"
  /** Transactions wait for each other's locks. This one has not committed: retry. */
  | "deadlock"
  /** The key of an `insert` already exists. Nothing was committed. */
  | "exists"
  /** The snapshot is older than the versions that are kept. Nothing was committed: retry. */
  | "expired"
  /** An ingestion or a range deletion has changed keys of a watch. Begin again with a snapshot. */
  | "gap"
  /** An argument is wrong, or the call is not allowed, as on a transaction that has ended. */
  | "misuse";

/** The outcome of a commit. A transaction that has not committed never will. */
export type CommitOutcome =
  | { readonly committed: true; readonly commitTs: Timestamp }
  | { readonly committed: false; readonly commitTs?: undefined };

/** The options of `ClientError.outcome`. */
export interface OutcomeOptions {
  /** The time for all attempts together. Default: 20,000. */
  readonly timeoutMs?: number | undefined;
  /** An `AbortSignal`: ends the wait as `cancelled`. */
  readonly signal?: Signal | undefined;
}

/** Every failed operation rejects with an error of this class. */
export class ClientError extends Error {
  /** The kind of failure. The message has the details. */
  readonly reason: FailureReason;
  /** The key that caused `exists`, `conflict` or `deadlock`, where a single one did. */
  readonly key: Uint8Array | undefined;

  constructor(reason: FailureReason, message: string, key?: Uint8Array) {
    super(reason === "undetermined" ? withPartialRefusal(message) : message);
    this.name = "ClientError";
    this.reason = reason;
    this.key = key;
  }

  /**
   * For an `undetermined` commit: waits until it is decided, and rolls it back unless it has
   * committed. The client must still be open. A rejection says nothing about the commit: call it
   * again after `timeout` or `cancelled`. It is `refused` if garbage collection may have removed
   * the commit's record, and `misuse` for any other error than that of a commit.
   */
  outcome(options?: OutcomeOptions): Promise<CommitOutcome>;
  /** The error of a commit overrides this. */
  outcome(): Promise<CommitOutcome> {
    const actual = this.reason === "undetermined" ? "that of a raw call" : this.reason;
    const text = `outcome() needs the undetermined error of a commit, and this is ${actual}`;
    return Promise.reject(new ClientError("misuse", text));
  }
}

// An application's bundles may each hold a copy of this class, and share one client. So
// `instanceof` tests a symbol that all copies have. Subclasses keep the usual test.
const BRAND = Symbol.for("rutile.ClientError");
Object.defineProperty(ClientError.prototype, BRAND, { value: true });
Object.defineProperty(ClientError, Symbol.hasInstance, {
  value(this: unknown, value: unknown): boolean {
    if (this !== ClientError) return Function.prototype[Symbol.hasInstance].call(this, value);
    return typeof value === "object" && value !== null && BRAND in value;
  },
});

/** Gives `error` the reason of the signal that has cancelled its operation. */
export const causedBy = (signal: object | undefined, error: ClientError): ClientError =>
  signal !== undefined && "reason" in signal && signal.reason !== undefined
    ? Object.defineProperty(error, "cause", { value: signal.reason, configurable: true })
    : error;

/** "store N is overloaded" promises no effect. This is for a call that may have had one. */
export function afterEffects(error: unknown): unknown {
  if (!(error instanceof ClientError)) return error;
  error.message = withPartialRefusal(error.message);
  if (error.stack !== undefined) error.stack = withPartialRefusal(error.stack);
  return error;
}

/** Each caller needs an error of its own, which gets that caller's stack. */
export const copyOf = (error: unknown): unknown =>
  error instanceof ClientError ? new ClientError(error.reason, error.message, error.key) : error;
