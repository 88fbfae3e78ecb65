/**
 * `rutile/sim`: a user's own code against a simulated cluster. See docs/simulate/testing.md.
 */
export { defineScenario } from "./scenarios/define.ts";
export type {
  ClusterDefinition,
  CustomWorkload,
  Duration,
  DurationRange,
  FaultDefinition,
  FaultTarget,
  ScenarioContext,
  ScenarioDefinition,
  StepDefinition,
} from "../sim/frontends/custom/definition.ts";
export { ClientError } from "../client/core/errors.ts";
export { collection } from "../client/collections/collection.ts";
export { codecs, subspace } from "../client/typed/index.ts";
export {
  CALL_FAULT_NAMES,
  type AnyFaultName,
  type CallFaultName,
  FAULT_NAMES,
  type FaultName,
} from "../sim/frontends/proptest/faults.ts";
export type { Schedule } from "../sim/base/decisions/schedule.ts";
export { simulate, type SimulationOptions, type SimulationResult } from "./simulate.ts";
export { type EachFaultOptions, type EachFaultResult, simulateEachFault } from "./each-fault.ts";
export { SimulationError } from "./error.ts";
export { Coverage } from "./coverage.ts";
export type {
  LoadOptions,
  SimulatedProcess,
  ProcessOptions,
  RunningProcess,
  Held,
  History,
  Simulation,
  StartProcess,
} from "../sim/frontends/proptest/first-process.ts";
export { NondeterminismError } from "./nondeterminism.ts";
