/** What the clients of all workloads share. */
import { type PerRun, perRun } from "../kernel/run-state.ts";
import type { Random } from "../base/random.ts";
import type { Key } from "../../engine/base/bytes.ts";

/** Keys at which the workload lets regions be split. */
export interface SplitKeys {
  readonly draw: (random: Random) => Key;
  readonly isRaw: boolean;
}

interface ClientState {
  /** Whether clients begin new operations. */
  clientsActive: boolean;
  operationsInFlight: number;
  /** The next position in the total order of invocations and responses. */
  nextOrder: number;
  /** Whether the clients use transactions, rather than raw keys. */
  isTransactional: boolean;
  /** Draws a key of the bank or of the recorded transactions, if the run has either. */
  transactionalKeys?: SplitKeys["draw"];
  /** Undefined if the workload splits no regions. */
  splitKeys: SplitKeys | undefined;
  /** If set, a call without a response is given up this early during the faults. */
  silenceMs: number | undefined;
  /** The quiet time that a deployment has skipped, for which the clients' clocks stood still. */
  skippedUs: number;
  /** How many loads were started (`workloads/load.ts`). */
  loads: number;
  /** By client, ends its current process or tool. The next operation starts a new one. */
  readonly kills: Map<string, () => void>;
}

export const clientState: PerRun<ClientState> = perRun(() => ({
  clientsActive: true,
  operationsInFlight: 0,
  nextOrder: 0,
  isTransactional: false,
  splitKeys: undefined,
  silenceMs: undefined,
  skippedUs: 0,
  loads: 0,
  kills: new Map(),
}));
