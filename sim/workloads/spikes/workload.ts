/**
 * Spikes: calls arrive faster than the stores can serve them. The stores' processors are slowed
 * meanwhile, so that few calls are enough. The first client starts the calls of all.
 */
import type { Clock, Priority } from "../../../client/core/ports.ts";
import { below, pick, type Random } from "../../base/random.ts";
import { SERVICE, ServiceChecker } from "../../checkers/overload/service.ts";
import { clientState } from "../../cluster/client-state.ts";
import { type Protocol, PROTOCOLS } from "../../cluster/service/batching.ts";
import { reliableClients } from "../../cluster/service/server.ts";
import type { Client, World } from "../../kernel/world.ts";
import { asyncClient } from "../async-client.ts";
import {
  type ClientContext,
  hasReached,
  sharedState,
  type WorkloadDefinition,
} from "../definition.ts";
import { Caller, callersOf, type Connection } from "./caller.ts";
import { Comparison, CONNECTIONS } from "./comparison.ts";
import { type Kind, RAW_WRITES, READS, TRANSACTIONS } from "./kinds.ts";
import { lowerBudget, setSlowdown } from "./slowdown.ts";
import { Traffic } from "./traffic.ts";
import { precondition } from "../../checkers/preconditions.ts";

export interface SpikeParams {
  /** Only a `brief` spike may meet other faults. The others are judged by their successes too. */
  readonly spikes?: "brief" | "measured" | "compared";
}

const PRIORITIES: readonly Priority[] = ["normal", "normal", "low"];
const USUAL_TRANSACTIONS: readonly Kind[] = [
  "blind transaction",
  "reading transaction",
  "pessimistic transaction",
];
const USUAL_KINDS: readonly Kind[] = ["get", "scan", "raw put", "raw put", ...USUAL_TRANSACTIONS];
/** A store may refuse one of its requests, and start the other. */
const TWO_REQUESTS = "raw batch put of two requests";
const BRIEF_KINDS: readonly Kind[] = [
  ...[READS, RAW_WRITES, TRANSACTIONS, USUAL_KINDS, USUAL_KINDS].flat(),
  ...Array<Kind>(4).fill(TWO_REQUESTS),
];
/**
 * What a measured spike consists of, and which callers admission must then protect. A slowed store
 * cannot answer a write in the last quarter of a `grpc-timeout`, so the part `admission` has those.
 */
const MIXES: readonly (readonly [kinds: readonly Kind[], protocols: readonly Protocol[]])[] = [
  [USUAL_KINDS, ["rutile"]],
  [USUAL_KINDS, ["rutile"]],
  [USUAL_TRANSACTIONS, ["rutile"]],
  [
    ["get", "scan"],
    ["rutile", "client-go", "client-rust"],
  ],
  [["raw put", "blind transaction"], ["rutile"]],
  [["raw put", TWO_REQUESTS], ["rutile"]],
];

const SLOWDOWN = 300;
const THINK_US = 200_000;
/** The regions have their replicas by then. */
const SETTLE_MS = 5000;
/** A turn of a slowed store takes about 120 ms, and a pessimistic transaction up to 12 turns. */
const DEADLINE_MS = 2500;
const SPIKE_MS = 10_000;
/** Service must be steady this long after the beginning of a spike. */
const ADAPT_MS = 7000;
/** Service must be normal this long after its end. */
const RECOVERY_MS = 4000;
const SPIKE_LOAD = 3;
const NORMAL_MS = 600;
const NORMAL_LOAD = 0.25;
/** Dense runs give up a silent call after 200 ms, so the deadline is shorter. */
const BRIEF = { gets: 100, perSecond: 120, forMs: 600, deadlineMs: 180 } as const;

export const SPIKES: WorkloadDefinition<SpikeParams> = {
  count: ({ spikes }) =>
    spikes === undefined ? 0 : spikes === "compared" ? CONNECTIONS : PRIORITIES.length,
  client: spikeClient,
  features: {
    spikes: {
      enable: { spikes: "brief" },
      needsRequestPath: true,
      happened: hasReached("store overloaded"),
    },
  },
};

const connectionsOf = sharedState((): Connection[] => []);

function spikeClient(context: ClientContext<SpikeParams>): Client {
  const { world, node, name, index, workload } = context;
  const isMeasured = workload.spikes !== "brief";
  clientState(world).isTransactional = true;
  if (isMeasured) clientState(world).silenceMs = Infinity;
  if (isMeasured || index !== 1) reliableClients(world).add(node);
  return asyncClient(world, node, name, async (ports, operate) => {
    const connections = connectionsOf(context);
    const at = (priority: Priority): Caller => new Caller(context, ports, priority);
    connections.push({ low: at("low"), normal: at("normal"), high: at("high") });
    if (index > 0) return;
    await operate(THINK_US, async (random, number) => {
      // One spike costs as much as the rest of a short run.
      if (number > 0) return;
      if (below(random, 2) === 0) await connections[0]!.normal.split();
      if (!isMeasured) await ports.clock.sleep(below(random, context.safetyMs / 8), undefined);
      else if (world.stores.length > 1) await ports.clock.sleep(SETTLE_MS, undefined);
      const callers = PRIORITIES.map((priority, i) => connections[i]![priority]);
      if (workload.spikes === "compared")
        await new Comparison(world, ports.clock, connections, random).run();
      else await (isMeasured ? measuredSpike : briefSpike)(world, ports.clock, callers, random);
      await Promise.all(callersOf(connections).map((caller) => caller.checkEffects()));
    });
  });
}

async function briefSpike(
  world: World,
  clock: Clock,
  callers: readonly Caller[],
  random: Random,
): Promise<void> {
  const traffic = new Traffic(world, clock, callers, BRIEF_KINDS, random);
  await traffic.connect();
  for (const caller of callers) if (below(random, 3) === 0) caller.use(pick(random, PROTOCOLS));
  // The setting concerns only callers that hide their deadlines.
  if ((world.knobs.assumedDeadlineMs ?? 0) > 0)
    callers[0]!.use(pick(random, ["client-go", "silent"] as const));
  const { clientsActive } = clientState(world);
  if (!precondition(world, "spike", "its clients connect in time", clientsActive)) return;
  const { gets, perSecond, forMs, deadlineMs } = BRIEF;
  setSlowdown(world, SLOWDOWN / Math.max(1, world.timing.cpuFactor));
  await lowerBudget(callers[0]!, deadlineMs, random);
  // Gets are the cheapest way to make callers miss their deadlines.
  const burst = traffic.burst("raw get", gets, deadlineMs);
  const results = await traffic.offer(perSecond, forMs, deadlineMs);
  await clock.sleep(deadlineMs, undefined);
  setSlowdown(world, 1);
  await Promise.all([...burst, ...results]);
}

async function measuredSpike(
  world: World,
  clock: Clock,
  callers: readonly Caller[],
  random: Random,
): Promise<void> {
  const [kinds, protocols] = pick(random, MIXES);
  const all = new Traffic(world, clock, callers, kinds, random);
  // Earlier work counts against a connection for as much longer as the processors are slower.
  const normal = callers.filter(({ priority }) => priority === "normal");
  const traffic = new Traffic(world, clock, normal, kinds, random);
  await all.connect();
  const protocol = pick(random, protocols);
  for (const caller of callers) caller.use(protocol);
  // Long turns lower the budget of each store that these calls use.
  setSlowdown(world, 2 * SLOWDOWN);
  await traffic.saturate(24, 72);
  setSlowdown(world, SLOWDOWN);
  const checker = new ServiceChecker(world, SERVICE);
  const closed = await traffic.saturate(24, 96);
  checker.checkNormal("in a closed loop", closed, traffic.refusals);
  const capacity = (1000 * closed.length) / closed.at(-1)!.endMs;
  const offerLittle = (forMs: number): ReturnType<Traffic["offer"]> =>
    traffic.offer(NORMAL_LOAD * capacity, forMs, DEADLINE_MS);
  const checkNormal = async (when: string): Promise<void> => {
    const { refusals } = traffic;
    const results = await Promise.all(await offerLittle(NORMAL_MS));
    checker.checkNormal(when, results, traffic.refusals - refusals);
  };
  await checkNormal("below the capacity");
  const spike = await all.offer(SPIKE_LOAD * capacity, SPIKE_MS, DEADLINE_MS);
  const recovery = await offerLittle(RECOVERY_MS);
  await checkNormal("after a spike");
  checker.checkSpike(await Promise.all(spike), capacity, ADAPT_MS, SPIKE_MS);
  await Promise.all(recovery);
  checker.finish();
  setSlowdown(world, 1);
}
