/** The mutable context of one step. `turn-ends.ts` creates and closes it. */
import { nextTicket, type RegionId, type Ticket } from "../base/ids.ts";
import type { ReadCall } from "../region/replica.ts";
import type { RawProposal } from "../region/propose.ts";
import type { Turn } from "../region/turn.ts";
import type { Wait } from "../concurrency/deadlock.ts";
import type { Verdict } from "./throttle.ts";
import type { StoreState } from "./state.ts";
import type { Transactions } from "./scheduler/state.ts";
import type { Batch } from "./scheduler/batch.ts";
import type { StoreEffect } from "./types.ts";
import type { StepWork } from "./reads/state.ts";

type Mutable<T> = { -readonly [Field in keyof T]: T[Field] };

/** The working copy of a store's state during one step, by subsystem. */
export interface StoreTurn extends Turn {
  readonly before: StoreState;
  readonly effects: StoreEffect[];
  identity: StoreState["identity"];
  storage: StoreState["storage"];
  readonly disk: Mutable<StoreState["disk"]>;
  readonly flow: Mutable<StoreState["flow"]>;
  readonly pd: Mutable<StoreState["pd"]>;
  transactions: Transactions;
  space: StoreState["space"];
  gc: StoreState["gc"];
  sizes: StoreState["sizes"];
  load: StoreState["load"];
  hibernation: StoreState["hibernation"];
  readPool: StoreState["readPool"];
  imports: StoreState["imports"];
  lastTicket: Ticket;
  readonly staged: Staged;
}

/** What one phase of a step leaves for a later one. None of it outlives the step. */
export interface Staged {
  readonly work: StepWork;
  /** Raw writes to propose, and reads that need a read index: one batch per region. */
  writes: Map<RegionId, RawProposal[]> | undefined;
  reads: Map<RegionId, ReadCall[]> | undefined;
  /** Evaluated transactional writes to propose. */
  batches: Map<RegionId, Batch> | undefined;
  /** Lock waits to report to the deadlock detector. */
  readonly waitsBegun: Wait[];
  readonly waitsEnded: Wait[];
  /** The last of `applyResults` whose in-memory locks a read has dropped. */
  lastSuperseding: Turn["applyResults"][number] | undefined;
  /** Deleted tables to evict from the cache. */
  readonly removedTables: number[];
  /** The flow control decision of this step, computed on first use. */
  verdict: Verdict | undefined;
}

export function takeTicket(turn: StoreTurn): Ticket {
  const ticket = turn.lastTicket;
  turn.lastTicket = nextTicket(ticket);
  return ticket;
}
