/** What a workload's module exports. `registry.ts` lists them. */
import type { CheckName } from "../checkers/verdict.ts";
import { type CoveragePoint, coverageOf } from "../cluster/coverage-points.ts";
import type { Knobs } from "../kernel/knobs.ts";
import type { Client, World } from "../kernel/world.ts";
import type { Audit } from "../liveness/phase.ts";

/** `Params` are the fields of a scenario's `workload` that it reads. All are optional. */
export interface WorkloadDefinition<Params> {
  /** How many clients it has. With none, it takes no part in the run. */
  count(params: Params): number;
  client(context: ClientContext<Params>): Client;
  /** Replaces the client that reads all raw keys after the faults. */
  audit?(context: ClientContext<Params>): Audit;
  /** Runs once the cluster has recovered, once it is balanced, or once its state is checked. */
  afterRecovery?(context: ClientContext<Params>): Promise<void>;
  afterBalance?(context: ClientContext<Params>): Promise<void>;
  afterChecks?(context: ClientContext<Params>, auditor: Client): Promise<void>;
  /** By name, as schedules and reports have it. */
  readonly features?: Readonly<Record<string, WorkloadFeature<Params>>>;
}

/** Parameters that are numbers of clients. */
export type Counts<Name extends string> = { readonly [N in Name]?: number };

export interface ExtremeParams {
  /** The specification's callers draw extreme arguments. Nobody else may write any key. */
  readonly hasExtremes?: boolean;
}

export interface BoundParams {
  /** Whether the scenario has the default timeouts and no overload, as the failover bound needs. */
  readonly hasBounds?: boolean;
}

/** A client's place in the run, and what it knows of the scenario. */
export interface ClientContext<Params = unknown> {
  readonly world: World;
  readonly node: number;
  readonly name: string;
  /** Among the clients of its workload. */
  readonly index: number;
  /** Mean time between two operations. */
  readonly thinkUs: number;
  readonly workload: Params;
  readonly faults: readonly { readonly type: string }[];
  readonly faultRules?: readonly { readonly type: string }[];
  readonly network: "calm" | "any";
  readonly safetyMs: number;
  readonly livenessMs: number;
}

/** A feature that the seeds of a swarm switch on or off (`swarm-features.ts`). */
export interface WorkloadFeature<Params> {
  /** In millionths. Default: 300,000, because more clients make a run more expensive. */
  readonly chance?: number;
  /** The parameters of a seed that has it. Lists are appended. */
  readonly enable?: Params;
  readonly knobs?: Partial<Knobs>;
  readonly needsRequestPath?: boolean;
  /** The parameters of a seed without it, for a feature that scenarios have as written. */
  readonly disable?: Params;
  readonly happened: Evidence;
}

/** An operation whose name matches has succeeded, a check has passed, or the function says so. */
export type Evidence = RegExp | CheckName | ((world: World) => boolean);

export const hasReached =
  (point: CoveragePoint): Evidence =>
  (world) =>
    coverageOf(world).has(point);

export type Shared<Params, State> = (context: ClientContext<Params>) => State;

/** Declares state that the clients of a run share. The first to ask creates it. */
export function sharedState<Params, State>(create: Shared<Params, State>): Shared<Params, State> {
  return (context) => {
    const states = context.world.moduleStates;
    states.getOrInsertComputed(create, () => create(context) as object);
    return states.get(create) as State;
  };
}
