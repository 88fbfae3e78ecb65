/** The clients of a scenario, as data: the parameters of all workloads in the registry. */
import type { WorkloadDefinition } from "./definition.ts";
import * as registry from "./registry.ts";

type Registered = (typeof registry)[keyof typeof registry];

/** Inference from the argument of a union of methods gives the intersection. */
type Params = Registered["count"] extends (params: infer All) => number ? All : never;

/** `thinkMs` is the mean time between two operations of one client. */
export type Workload = Params & { readonly thinkMs: number };

/** No built-in clients. */
export const NO_WORKLOAD: Workload = { thinkMs: 1 };

export const WORKLOADS: readonly WorkloadDefinition<Params>[] = Object.entries(registry)
  .sort(([a], [b]) => (a < b ? -1 : 1))
  .map(([, definition]) => definition);
