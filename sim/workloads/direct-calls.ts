/**
 * The direct calls of an embedded database, in a cluster of any shape. The client reaches into any
 * running node between its steps, so that node alone must know whether it may answer.
 */
import { composeTimestamp, type Timestamp } from "../../engine/base/timestamp.ts";
import type { DirectCalls, Ports } from "../../engine/client/ports.ts";
import { grantLocally } from "../../engine/placement/local-timestamp.ts";
import { GetRequest } from "../../engine/protocol/gen/kvrpcpb.ts";
import { LocalReader } from "../../engine/store/index.ts";
import { timestampProblem } from "../checkers/published/allocators.ts";
import { publishedOf } from "../checkers/published/state.ts";
import { verify } from "../checkers/published/step.ts";
import { checkRead } from "../checkers/reads.ts";
import { readClock } from "../clock/clock.ts";
import { reached } from "../cluster/coverage-points.ts";
import type { World } from "../kernel/world.ts";

/** The other calls become requests, as at the end of a time slice. */
const DIRECT_SHARE = 0.75;

export function withDirectCalls(world: World, ports: Ports): Ports {
  const candidates = <T extends { readonly status: string }>(nodes: readonly T[]): readonly T[] =>
    ports.random.next() < DIRECT_SHARE ? nodes.filter(({ status }) => status === "up") : [];
  const timestamp = (): Timestamp | undefined => {
    for (const machine of candidates(world.members)) {
      const now = readClock(machine.clock, world.timeUs);
      const result = machine.state && grantLocally(machine.state, now);
      if (result === undefined) continue;
      machine.state = result.state;
      const { physical, logical } = result.granted;
      const problem = timestampProblem({ world, after: result.state }, physical, logical, 1);
      verify({ world, machine }, "allocator bounds", problem);
      return composeTimestamp(physical, logical);
    }
    return undefined;
  };
  const direct: DirectCalls = {
    timestamp,
    get(key, version) {
      for (const machine of candidates(world.stores)) {
        const { state, tables, clock } = machine;
        if (state === undefined) continue;
        const { monotonicMs } = readClock(clock, world.timeUs);
        const reader = (machine.reader ??= new LocalReader());
        const issued = reader.covers(version) ? undefined : timestamp();
        // Members that have lost their disks are another cluster's oracle.
        if (issued === publishedOf(world).issuedTs) reader.noteIssued(issued);
        const response = reader.get(state, monotonicMs, tables, key, version);
        if (response === undefined) continue;
        reached(world, "direct get served");
        const [method, request] = ["KvGet", GetRequest.make({ key, version })] as const;
        const by = { store: machine.name, issuedTs: publishedOf(world).issuedTs };
        checkRead(world, by, { method, request }, { method, response });
        return response;
      }
      return undefined;
    },
  };
  return { ...ports, direct };
}
