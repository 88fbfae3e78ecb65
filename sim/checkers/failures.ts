/** The engine throws nothing, opens its own data, and reports no inconsistency. */
import { AssertionError } from "../../engine/base/assert.ts";
import { INCONSISTENT } from "../../engine/base/problems.ts";
import { type PerRun, perRun, emit, on } from "../kernel/run-state.ts";
import type { Machine, World } from "../kernel/world.ts";
import { ENGINE_THREW, OPEN_FAILED, WARNING_LOGGED } from "../kernel/events.ts";
import { violated } from "./verdict.ts";

/** Once a directory was restored from a copy, nodes may report an inconsistency. */
export const expectedFailures: PerRun<{ hasOldCopy: boolean }> = perRun(() => ({
  hasOldCopy: false,
}));

/** For a checker that runs the engine's encoders or decoders, whose exceptions are violations. */
export function runCodec<T>(world: World, machine: Machine, body: () => T): T | undefined {
  try {
    return body();
  } catch (error) {
    emit(world, ENGINE_THREW, machine, error as Error);
    return undefined;
  }
}

export function watchFailures(world: World): void {
  on(world, ENGINE_THREW, (_, { name }, error) => {
    const what = error instanceof AssertionError ? "an assertion failed" : "the engine threw";
    const text = `${name}: ${what}: ${error.message}`;
    violated(world, "assertions", text, { nodes: [name] }, error.stack);
  });
  on(world, OPEN_FAILED, (_, { name }, text) =>
    violated(world, "recovery", text, { nodes: [name] }),
  );
  on(world, WARNING_LOGGED, (_, { name }, { message }, text) => {
    if (message === INCONSISTENT && !expectedFailures(world).hasOldCopy)
      violated(world, "assertions", text, { nodes: [name] });
  });
}
