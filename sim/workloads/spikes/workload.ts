/**
 * Spikes: calls arrive faster than the stores can serve them. The stores' processors are slowed
 * meanwhile, so that few calls are enough. The first client starts the calls of all three.
 */
import type { Clock, Priority } from "../../../engine/client/ports.ts";
import { below, pick, type Random } from "../../base/random.ts";
import { ServiceChecker } from "../../checkers/overload/service.ts";
import { clientState } from "../../cluster/client-state.ts";
import { faultLog } from "../../cluster/fault-log.ts";
import { reliableClients } from "../../cluster/service/server.ts";
import type { Client, World } from "../../kernel/world.ts";
import { asyncClient } from "../async-client.ts";
import {
  type ClientContext,
  hasReached,
  sharedState,
  type WorkloadDefinition,
} from "../definition.ts";
import { Caller, type Kind } from "./caller.ts";
import { withHiddenDeadlines } from "./hidden-deadlines.ts";
import { Traffic } from "./traffic.ts";
import { precondition } from "../../checkers/preconditions.ts";

export interface SpikeParams {
  /** A `measured` spike is judged by its successes too, so its run must have no other faults. */
  readonly spikes?: "brief" | "measured";
}

const PRIORITIES: readonly Priority[] = ["normal", "normal", "low"];
const TRANSACTIONS: readonly Kind[] = [
  "blind transaction",
  "reading transaction",
  "pessimistic transaction",
];
const ALL_KINDS: readonly Kind[] = ["get", "scan", "raw put", "raw put", ...TRANSACTIONS];
const READS: readonly Kind[] = ["get", "scan"];
const MIXES: readonly (readonly Kind[])[] = [
  ALL_KINDS,
  ALL_KINDS,
  TRANSACTIONS,
  READS,
  ["raw put", "blind transaction"],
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
const BRIEF = { scans: 100, perSecond: 120, forMs: 600, deadlineMs: 180 } as const;

export const SPIKES: WorkloadDefinition<SpikeParams> = {
  count: ({ spikes }) => (spikes === undefined ? 0 : PRIORITIES.length),
  client: spikeClient,
  features: {
    spikes: {
      enable: { spikes: "brief" },
      needsRequestPath: true,
      happened: hasReached("store overloaded"),
    },
  },
};

const callersOf = sharedState((): Caller[] => []);

function spikeClient(context: ClientContext<SpikeParams>): Client {
  const { world, node, name, index, workload } = context;
  const isMeasured = workload.spikes === "measured";
  clientState(world).isTransactional = true;
  if (isMeasured) clientState(world).silenceMs = Infinity;
  if (isMeasured || index !== 1) reliableClients(world).add(node);
  return asyncClient(world, node, name, async (ports, operate) => {
    const callers = callersOf(context);
    callers.push(new Caller(context, withHiddenDeadlines(context, ports), PRIORITIES[index]!));
    if (index > 0) return;
    await operate(THINK_US, async (random, number) => {
      // One spike costs as much as the rest of a short run.
      if (number > 0) return;
      if (below(random, 2) === 0) await callers[0]!.split();
      await ports.clock.sleep(
        isMeasured ? SETTLE_MS : below(random, context.safetyMs / 8),
        undefined,
      );
      await (isMeasured ? measuredSpike : briefSpike)(world, ports.clock, callers, random);
      await Promise.all(callers.map((caller) => caller.checkEffects()));
    });
  });
}

async function briefSpike(
  world: World,
  clock: Clock,
  callers: readonly Caller[],
  random: Random,
): Promise<void> {
  const traffic = new Traffic(world, clock, callers, ALL_KINDS, random);
  await traffic.connect();
  if (below(random, 4) === 0) callers[1]!.hideDeadlines();
  const { clientsActive } = clientState(world);
  if (!precondition(world, "spike", "its clients connect in time", clientsActive)) return;
  const { scans, perSecond, forMs, deadlineMs } = BRIEF;
  setSlowdown(world, SLOWDOWN / Math.max(1, world.timing.cpuFactor));
  // A turn starts few scans, so they are the cheapest way to make callers miss their deadlines.
  const burst = traffic.burst("scan", scans, deadlineMs);
  await clock.sleep(deadlineMs, undefined);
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
  const kinds = pick(random, MIXES);
  const all = new Traffic(world, clock, callers, kinds, random);
  // Earlier work counts against a connection for as much longer as the processors are slower.
  const normal = callers.filter(({ priority }) => priority === "normal");
  const traffic = new Traffic(world, clock, normal, kinds, random);
  await all.connect();
  if (kinds === READS && below(random, 2) === 0) for (const one of callers) one.hideDeadlines();
  // A store's first budget suits a real processor. A few long turns lower it.
  setSlowdown(world, 2 * SLOWDOWN);
  await traffic.saturate(24, 72);
  setSlowdown(world, SLOWDOWN);
  const checker = new ServiceChecker(world);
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

/** This is the fault `slow_cpu`, so the end of the faults also ends it. */
function setSlowdown(world: World, times: number): void {
  const { phase, stores, timeUs } = world;
  if (phase !== "safety") return;
  if (times > 1)
    faultLog(world).push({ event: { type: "slow_cpu" }, fromUs: timeUs, toUs: Infinity });
  for (const store of stores) store.cpuSlowdown = times;
}
