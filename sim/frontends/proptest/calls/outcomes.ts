/** Records what a run has reached: the outcomes of its calls, and the program's own conditions. */
import { ClientError, type FailureReason } from "../../../../client/core/errors.ts";
import type { Observer } from "../../../../client/core/ports.ts";
import { type PerRun, perRun } from "../../../kernel/run-state.ts";
import type { ProcessFaults } from "./process-faults.ts";
import type { Reached } from "./reached.ts";

export const reachedIn: PerRun<Reached> = perRun(() => ({
  outcomes: new Map(),
  conditions: new Map(),
  reads: new Map(),
  writes: new Map(),
  countsCalls: false,
}));

/** The errors that faults and other transactions can cause, where that is more than `timeout`. */
const ERRORS: Readonly<Record<string, readonly FailureReason[]>> = {
  commit: ["timeout", "undetermined", "conflict", "expired"],
  lock: ["timeout", "deadlock"],
  compareAndSwap: ["undetermined"],
};

/** Wraps `observer`, so that it tells `reached` and `process` of each call. */
export const observingCalls = (
  observer: Observer,
  reached: Reached,
  process: ProcessFaults | undefined,
): Observer => ({
  ...observer,
  trace(operation, key, run) {
    if (!reached.countsCalls) return observer.trace(operation, key, run);
    const { outcomes } = reached;
    if (!outcomes.has(`${operation}: ok`))
      for (const outcome of ["ok", ...(ERRORS[operation] ?? ["timeout"])])
        outcomes.set(`${operation}: ${outcome}`, false);
    const call = { operation };
    process?.open.add(call);
    const onError = (error: unknown): void => {
      if (error instanceof ClientError) outcomes.set(`${operation}: ${error.reason}`, true);
      process?.endCall(call, error);
    };
    const onResult = (): void => {
      outcomes.set(`${operation}: ok`, true);
      process?.endCall(call, undefined);
    };
    // A second handler on the call's promise would cut the caller from an error's stack.
    return observer.trace(operation, key, async () => {
      try {
        const result = await run();
        onResult();
        return result;
      } catch (error) {
        onError(error);
        throw error;
      }
    });
  },
});
