/** The clients whose calls are checked. A workload adds them; all others are administrators. */
import type { Rights } from "../../../engine/access/rights.ts";
import type { Verdict } from "../../../engine/access/verdict.ts";
import { perRun, type PerRun } from "../../kernel/run-state.ts";
import type { Machine } from "../../kernel/world.ts";

export interface User {
  /** Returns the rights under the server's current policy. */
  rightsAt(machine: Machine): Rights;
  /** Runs `authorize` and checks its verdict. */
  decide(machine: Machine, rights: Rights, path: string, request: unknown): Verdict;
}

/** The user of each node. */
export const usersOf: PerRun<Map<number, User>> = perRun(() => new Map());
