/** The settings and state of the read pool. Work is in the units of `storage/read-budget.ts`. */
import type { RegionId, Ticket } from "../../base/ids.ts";
import type { Coprocessor } from "../../coprocessor/job.ts";
import type { Pin } from "../../storage/lsm/pin.ts";
import type { ReadTask } from "./task.ts";
import type { StoreConfig, ReadConfig } from "../types.ts";
import { defaultReads } from "../defaults.ts";
import type { Context } from "../../protocol/gen/kvrpcpb.ts";
import type { RegionError } from "../../region/errors.ts";

/** The tasks that wait only for the thread, except long ones. Admission bounds them. */
export interface ReadBacklog {
  readonly small: number;
  readonly large: number;
}

export const NO_BACKLOG: ReadBacklog = { small: 0, large: 0 };

export interface ReadPool {
  /** Suspended reads, next to run first. Some may wait for the disk. */
  readonly tasks: readonly ReadTask[];
  /** Transactional writes whose evaluation continues in a later step. */
  readonly writes: readonly Ticket[];
  /** The sets of tables that `tasks` read. */
  readonly pinned: readonly Pin[];
  /** True while a `resume` input is expected. */
  readonly hasYielded: boolean;
  readonly backlog: ReadBacklog;
}

export const EMPTY_POOL: ReadPool = {
  tasks: [],
  writes: [],
  pinned: [],
  hasYielded: false,
  backlog: NO_BACKLOG,
};

export interface StepPorts {
  /** Without it, coprocessor requests fail. */
  readonly coprocessor?: Coprocessor;
  /** A failpoint for the simulator: the error that refuses an import job's next request. */
  readonly refuseImport?: (context: Context | undefined) => RegionError | undefined;
}

/** The work done in one step, and what it has put off. */
export interface StepWork {
  readonly config: ReadConfig;
  readonly ports: StepPorts;
  newReads: number;
  resumedReads: number;
  writes: number;
  /** The value of `writes` from which further writes are suspended. */
  writeLimit: number;
  /** True if suspended work continues in this step. */
  resumes: boolean;
  readonly suspendedReads: ReadTask[];
  readonly suspendedWrites: Ticket[];
  cancelled: Set<Ticket> | undefined;
  /** The regions to split, with the limit that a scan has exceeded in each. */
  largeScans: Map<RegionId, number> | undefined;
}

const NO_PORTS: StepPorts = {};

export function noWork({ reads, throttle }: StoreConfig, ports: StepPorts = NO_PORTS): StepWork {
  const config = reads ?? defaultReads(throttle.memoryBytes);
  return {
    config,
    ports,
    newReads: 0,
    resumedReads: 0,
    writes: 0,
    writeLimit: config.stepWork,
    resumes: false,
    suspendedReads: [],
    suspendedWrites: [],
    cancelled: undefined,
    largeScans: undefined,
  };
}
