/** What the internal interface (`reads/internals.ts`) offers of a transaction. */
import type { Timestamp } from "../../base/timestamp.ts";
import type { Backoff } from "../calls/backoff.ts";
import type { Signal } from "../ports.ts";
import type { ReaderInternals } from "../reads/internals.ts";
import type { ReadOptions, Snapshot } from "../reads/snapshot.ts";
import type { Cluster } from "../routing/cluster.ts";
import type { TransactionDependencies } from "./transaction-end.ts";

/** The method of a transaction that returns its `TransactionParts`, since release 0.12.0. */
export const PARTS: unique symbol = Symbol.for("rutile.Transaction.internals");

/**
 * The parts that transactions have had since release 0.12.0. Collections use only these, so that
 * they work with a client from a bundle of that release, and its collections with this client.
 */
export interface TransactionParts extends TransactionDependencies {
  readonly cluster: Cluster;
  readonly signal: Signal | undefined;
  /** Each runs when `commit` is called, and throws if the transaction must stay open. */
  readonly beforeCommit: (() => void)[];
  /** Throws if the transaction has ended. */
  readonly checkOpen: () => void;
  readonly backoff: (options: ReadOptions) => Backoff;
  /** The snapshot's reads ignore the transaction's writes, and are not validated. */
  readonly snapshotAt: (timestamp: Timestamp) => Snapshot;
}

export interface TransactionInternals extends TransactionParts, ReaderInternals<ReadOptions> {}
