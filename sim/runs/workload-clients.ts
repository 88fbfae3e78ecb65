/** Creates the clients of a scenario's workloads, and runs their last steps. */
import { seededDraws } from "../base/decisions/decisions.ts";
import { isOver } from "../kernel/loop.ts";
import { AUDITOR } from "../kernel/names.ts";
import type { World } from "../kernel/world.ts";
import type { Audit } from "../liveness/phase.ts";
import type { Scenario } from "./scenario.ts";
import { auditOf } from "../workloads/audit.ts";
import type { ClientContext } from "../workloads/definition.ts";
import { type Workload, WORKLOADS } from "../workloads/spec.ts";

export interface Workloads {
  readonly audit: Audit;
  /** Does nothing once the run has failed or is over. */
  finish(stage: "afterRecovery" | "afterBalance" | "afterChecks"): Promise<void>;
}

/** All clients of the workloads, and the auditor. */
export const clientCount = ({ workload }: Scenario): number =>
  WORKLOADS.reduce((sum, one) => sum + one.count(workload), 1);

export function addClients(world: World, scenario: Scenario): Workloads {
  const { clients, servers } = world;
  const { workload } = scenario;
  const thinkUs = workload.thinkMs * 1000;
  const contextOf = (node: number, name: string, index: number): ClientContext<Workload> => ({
    ...scenario,
    world,
    node,
    name,
    index,
    thinkUs,
  });
  const active = WORKLOADS.filter((one) => one.count(workload) > 0);
  for (const one of active) {
    for (let index = 0; index < one.count(workload); index++) {
      const { length } = clients;
      clients.push(one.client(contextOf(servers.length + length, `client${length + 1}`, index)));
    }
  }
  const last = contextOf(world.network.size - 1, AUDITOR, 0);
  const audit =
    active.findLast((one) => one.audit !== undefined)?.audit?.(last) ??
    auditOf(world, last.node, seededDraws(world.decisions, "auditor"));
  return {
    audit,
    async finish(stage) {
      for (const one of active) {
        if (isOver(world)) return;
        await one[stage]?.(last, audit.client);
      }
    },
  };
}
