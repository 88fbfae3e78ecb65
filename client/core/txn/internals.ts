/** What the internal interface (`reads/internals.ts`) offers of a transaction. */
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import type { Backoff } from "../calls/backoff.ts";
import type { Signal, TransactionFacts, TransactionNotes } from "../ports.ts";
import type { ReaderInternals } from "../reads/internals.ts";
import type { ReadOptions, Snapshot } from "../reads/snapshot.ts";
import type { Cluster } from "../routing/cluster.ts";
import type { TransactionDependencies } from "./transaction-end.ts";

export interface TransactionInternals
  extends TransactionDependencies, ReaderInternals<ReadOptions> {
  readonly cluster: Cluster;
  readonly signal: Signal | undefined;
  /** Each runs when `commit` is called, and throws if the transaction must stay open. */
  readonly beforeCommit: (() => void)[];
  /** Only a simulated transaction has them. */
  readonly facts: TransactionFacts | undefined;
  /** Whether the function of another transaction has begun this one, which then may only read. */
  readonly isNested: () => boolean;
  /** Where the reads go that a commit must validate: its own, or that of an enclosing one. */
  readonly notes: TransactionNotes | undefined;
  /** Throws if the transaction has ended. */
  readonly checkOpen: () => void;
  readonly backoff: (options: ReadOptions) => Backoff;
  /** The snapshot's reads ignore the transaction's writes, and are not validated. */
  readonly snapshotAt: (timestamp: Timestamp) => Snapshot;
}
