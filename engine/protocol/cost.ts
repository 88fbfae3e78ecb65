/** What admission needs to know of a request before it runs: its kind, work and size. */
import { readWork, writeWork } from "./work.ts";

/** Each kind waits apart from the others, because different things can block it. */
export type Kind =
  /** Commits, rolls back or resolves locks, or prewrites keys that are locked already. */
  | "finish"
  /** Locks further keys for a transaction that holds some. */
  | "next_lock"
  | "first_lock"
  | "write"
  /** Raw writes start in the order of their arrival, even in an overload. */
  | "raw_write"
  | "read"
  /** A read that may visit many keys. Its limit says little about how many it will. */
  | "scan";

export interface Cost {
  readonly kind: Kind;
  /** For a read, this is an estimate. */
  readonly work: number;
  /** The size of its keys and values. */
  readonly bytes: number;
}

const FEW_KEYS = 64;

export const readCost = (keys: number, bytes: number): Cost => ({
  kind: keys > FEW_KEYS ? "scan" : "read",
  work: readWork(1, Math.min(keys, FEW_KEYS), 0),
  bytes,
});

export const writeCost = (kind: Kind, keys: number, bytes: number): Cost => ({
  kind,
  work: writeWork(1, keys, bytes),
  bytes,
});
