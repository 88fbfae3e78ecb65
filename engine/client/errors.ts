/** What an operation of the client ends with if it does not end well. */
import type { Timestamp } from "../base/timestamp.ts";
import type { Signal } from "./ports.ts";

/** In which way an operation failed. What to do about it follows from this, not from a message. */
export type FailureReason =
  /** Time ran out. A transaction has not happened; a raw write may have, as it is repeated. */
  | "timeout"
  /** The outcome is unknown: it may have been carried out, or may still be. */
  | "undetermined"
  /** By the caller's signal, whose reason is the error's `cause`. */
  | "cancelled"
  /** The cluster understood the request and will not do it; trying again is of no use. */
  | "refused"
  /** Another transaction has changed what this one rests on. It has not happened: do it again. */
  | "conflict"
  /** It waits for others that wait for it. It has not happened: do it again. */
  | "deadlock"
  /** A key that was to be inserted is there already. The transaction has not happened. */
  | "exists"
  /**
   * It reads, or began, further in the past than versions are kept. The transaction has not
   * happened: do it again, in less time.
   */
  | "expired"
  /** An ingestion or a range deletion has changed keys of a watch. Begin again with a snapshot. */
  | "gap"
  /** The client was used in a way that it does not offer. */
  | "misuse";

/** What became of a commit. One that has not committed never will. */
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

/** The one class of errors that operations reject with. */
export class ClientError extends Error {
  /** For programs; the message is for people. */
  readonly reason: FailureReason;
  /** The key that caused `exists`, `conflict` or `deadlock`, where a single one did. */
  readonly key: Uint8Array | undefined;

  constructor(reason: FailureReason, message: string, key?: Uint8Array) {
    super(message);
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
    const advice = this.reason === "undetermined" ? "that of a raw call" : this.reason;
    const text = `outcome() needs the undetermined error of a commit, and this is ${advice}`;
    return Promise.reject(new ClientError("misuse", text));
  }
}

/** Gives `error` the reason of the signal that has cancelled its operation. */
export const causedBy = (signal: object | undefined, error: ClientError): ClientError =>
  signal !== undefined && "reason" in signal && signal.reason !== undefined
    ? Object.defineProperty(error, "cause", { value: signal.reason, configurable: true })
    : error;

/** Each caller needs an error of its own, which gets that caller's stack. */
export const copyOf = (error: unknown): unknown =>
  error instanceof ClientError ? new ClientError(error.reason, error.message, error.key) : error;
