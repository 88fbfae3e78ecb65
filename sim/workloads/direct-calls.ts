/**
 * The direct calls of an embedded database, in a cluster of any shape. The client reaches into any
 * running node between its steps, so that node alone must know whether it may answer.
 */
import { composeTimestamp, type Timestamp } from "../../engine/base/timestamp.ts";
import type { DirectCalls, Ports } from "../../client/core/ports.ts";
import { grantLocally } from "../../engine/placement/local-timestamp.ts";
import { GetRequest, ScanResponse } from "../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvReply } from "../../engine/protocol/services.ts";
import type { TableCache } from "../../engine/storage/table/cache.ts";
import { LocalReader, type StoreState } from "../../engine/store/index.ts";
import { timestampProblem } from "../checkers/published/allocators.ts";
import { publishedOf } from "../checkers/published-state.ts";
import { verify } from "../checkers/published-step.ts";
import { checkRead } from "../checkers/reads.ts";
import { DEFAULT_STORE } from "../../engine/store/defaults.ts";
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
  /** The first answer of a store's reader. */
  const ask = <T>(
    version: bigint,
    read: (
      reader: LocalReader,
      state: StoreState,
      nowMs: number,
      tables: TableCache,
    ) => T | undefined,
  ): { readonly answer: T; readonly by: Parameters<typeof checkRead>[1] } | undefined => {
    for (const machine of candidates(world.stores)) {
      const { state, tables, clock } = machine;
      if (state === undefined) continue;
      const { monotonicMs } = readClock(clock, world.timeUs);
      const reader = (machine.reader ??= new LocalReader());
      const issued = reader.covers(version) ? undefined : timestamp();
      // Members that have lost their disks are another cluster's oracle.
      if (issued === publishedOf(world).issuedTs) reader.noteIssued(issued);
      const answer = read(reader, state, monotonicMs, tables);
      if (answer === undefined) continue;
      return { answer, by: { store: machine.name, issuedTs: publishedOf(world).issuedTs } };
    }
    return undefined;
  };
  const direct: DirectCalls = {
    timestamp,
    get(key, version) {
      const served = ask(version, (reader, ...store) => reader.get(...store, key, version));
      if (served === undefined) return undefined;
      reached(world, "direct get served");
      const [method, request] = ["KvGet", GetRequest.make({ key, version })] as const;
      checkRead(world, served.by, { method, request }, { method, response: served.answer });
      return served.answer;
    },
    getLatest(key) {
      const version = timestamp();
      return version === undefined ? undefined : direct.get(key, version);
    },
    read(call) {
      const served = ask(call.request.version, (reader, state, ...rest) => {
        // With almost no budget, a batch get must still be complete or be left to a step.
        const config = { ...state.config, reads: { ...DEFAULT_STORE.reads, stepWork: 1 } };
        const whole = reader.read(state, ...rest, call);
        if (whole === undefined || call.method === "KvScan") return whole;
        return reader.read({ ...state, config }, ...rest, call) ?? whole;
      });
      if (served === undefined) return undefined;
      reached(world, call.method === "KvScan" ? "direct scan served" : "direct batch get served");
      const reply = { method: call.method, response: ScanResponse.make(served.answer) };
      checkRead(world, served.by, call, reply as TikvReply);
      return served.answer;
    },
  };
  return { ...ports, direct };
}
