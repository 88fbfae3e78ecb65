/**
 * What a collection needs of a transaction beyond its public methods. The symbols are the same in
 * all copies of the package, because an application's bundles may share one client.
 */
import type { Timestamp } from "../../base/timestamp.ts";
import type { Backoff } from "../calls/backoff.ts";
import type { Signal } from "../ports.ts";
import type { ReadOptions, Snapshot } from "../reads/snapshot.ts";
import type { Cluster } from "../routing/cluster.ts";
import type { Buffer } from "../writes/buffer.ts";
import type { TransactionDependencies } from "./transaction-end.ts";

/** The method of a transaction that returns its `TransactionInternals`. */
export const INTERNALS: unique symbol = Symbol.for("rutile.Transaction.internals");
/** An option of a put: the exact time of expiry, or 0 for never. It overrides `expireInMs`. */
export const EXPIRES_AT: unique symbol = Symbol.for("rutile.expiresAtMs");
/** An option of `scan` and `batchGet`, with which several of them read the same state. */
export const VIEW: unique symbol = Symbol.for("rutile.view");

interface InternalOptions {
  readonly [EXPIRES_AT]?: number;
  /** The timestamp under `read_committed`, and a copy of the writes. */
  readonly [VIEW]?: { readonly timestamp: Timestamp; readonly writes: Buffer };
}

export const internalOf = (options: object): InternalOptions => options;

export interface TransactionInternals extends TransactionDependencies {
  readonly cluster: Cluster;
  readonly signal: Signal | undefined;
  /** Each runs when `commit` is called, and throws if the transaction must stay open. */
  readonly beforeCommit: (() => void)[];
  /** Throws if the transaction has ended. */
  readonly checkOpen: () => void;
  readonly backoff: (options: ReadOptions) => Backoff;
  /** Its reads ignore the transaction's writes, and are not validated. */
  readonly snapshotAt: (timestamp: Timestamp) => Snapshot;
}
