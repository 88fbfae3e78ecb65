/** What a fault can do while it acts on a request. */
import type { Cluster } from "../../cluster/cluster.ts";
import type { Outcome } from "../../relay/exchange.ts";
import type { Fault } from "../choices.ts";
import type { FaultTime } from "../fault-time.ts";
import type { Target } from "../traffic/targets.ts";
import type { Cut, CutOptions } from "./cuts.ts";

/** How a fault has turned out otherwise than it was drawn. */
export interface Deviation {
  /** The kind that has acted instead. */
  readonly kind?: Fault["kind"];
  /** Whether the request had its answer before the fault took effect. */
  readonly isMissed?: boolean;
}

export interface Action {
  readonly fault: Fault;
  readonly target: Target;
  readonly cluster: Cluster;
  readonly time: FaultTime;
  /** Whether the run has had transactions, whose clients must be able to decode region borders. */
  readonly hasTransactions: boolean;
  /** Whether the program has ended. */
  readonly hasEnded: () => boolean;
  /** Passes the request on as usual. */
  readonly forward: () => Promise<Outcome>;
  /** Passes the request on even if its client has given up. */
  readonly deliver: () => Promise<Outcome>;
  /** Fails the matching requests until their client has given up. */
  readonly cut: (options: Omit<CutOptions, "onSeen">) => Cut;
  /** Lets the locks of the request's transaction expire at once. */
  readonly expireLocks: () => void;
  /**
   * Waits for the fault's duration, or until the condition in its variant holds. Gives the request
   * that has met the condition. The answer to that request waits for `next`.
   */
  readonly wait: <T>(next: (other: Target | undefined) => T | Promise<T>) => Promise<T>;
  /** Work that outlasts the request. Healing waits for it. */
  readonly background: (work: Promise<unknown>) => void;
  /** Lists the fault as one that has acted. `effect` is asked when the report is written. */
  readonly record: (effect: () => string, deviation?: Deviation) => void;
  /** For a new border that a transactional client cannot decode. */
  readonly noteRawBorder: () => void;
  /** Counts the call as one that fails for the program. A cut does that itself. */
  readonly noteSeen: () => void;
}

export type Act = (action: Action) => Outcome | Promise<Outcome>;
