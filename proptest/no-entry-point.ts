/**
 * What `import "rutile"` loads. It exports the names of the entry points only so that a named
 * import gets as far as this error.
 */
export * from "../client/index.ts";
export { open, restore } from "../embedded/index.ts";
export { defineScenario, simulate, SimulationError } from "./index.ts";

throw new Error(
  'the package has no main entry point: import "rutile/client" for a cluster, "rutile/embedded" ' +
    'for a database in this process, or "rutile/sim" for the simulator',
);
