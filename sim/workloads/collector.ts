/**
 * Garbage collection, as the placement driver's leader runs it, but by clients that may fall silent
 * or meet each other, and far more often: old versions go while others read the past.
 */
import { collect, type CollectionPlan, type GcProgress } from "../../client/core/gc/collector.ts";
import type { World } from "../kernel/world.ts";
import { seededDraws } from "../base/decisions/decisions.ts";
import { pick } from "../base/random.ts";
import { readClock } from "../clock/clock.ts";
import { countOutcome } from "../checkers/history.ts";
import { asynchronous } from "./async-client.ts";
import { attempt } from "./calls.ts";
import { restartingLibrary } from "./library.ts";
import { withRefusals } from "./refused-calls.ts";
import type { Cluster } from "../../client/core/routing/cluster.ts";
import { ClientError } from "../../client/core/errors.ts";
import { type GcWorker, runGcWorker } from "../../client/core/gc/gc-worker.ts";
import { Ending } from "../../client/core/calls/signals.ts";
import { runsCollector, collectorScopes } from "../../engine/placement/index.ts";
import { type Counts, hasReached, type WorkloadDefinition } from "./definition.ts";

const MAX_ROUNDS_PER_LIFE_TIME = 40;

/** Each collector keeps versions for one of `lifeTimesMs`. */
type Params = Counts<"collectors"> & { readonly lifeTimesMs?: readonly number[] };

export const COLLECTORS: WorkloadDefinition<Params> = {
  count: ({ collectors = 0 }) => collectors,
  client: asynchronous(async ({ world, name, workload }, ports, operate) => {
    const random = seededDraws(world.decisions, `client/${name}`);
    const lifeTimeMs = pick(random, workload.lifeTimesMs ?? []);
    const plan: CollectionPlan = {
      lifeTimeMs,
      intervalMs: Math.max(lifeTimeMs / MAX_ROUNDS_PER_LIFE_TIME, pick(random, [100, 500, 2000])),
      longestMs: pick(random, [1000, 60_000]),
    };
    const library = restartingLibrary(world, name, withRefusals(world, ports, "GC"));
    const progress: GcProgress = {};
    await operate(plan.intervalMs * 1000, async (_, number) => {
      const { cluster } = library();
      if (number % 4 === 3) return runWorkers(world, name, cluster, plan);
      const round = collect(cluster, plan, undefined, {}, Infinity, progress);
      await attempt({ world, name }, "collect", round, "refused");
    });
  }),
  features: {
    GC: {
      chance: 500_000,
      enable: { collectors: 1 },
      happened: hasReached("old version removed"),
    },
  },
};

const WORKERS_MS = 2000;

/** Runs the GC worker of every placement member, until one has finished a round or time is up. */
export async function runWorkers(
  world: World,
  name: string,
  cluster: Cluster,
  plan: CollectionPlan,
): Promise<void> {
  const stop = new Ending();
  const report: GcWorker["report"] = (result) => {
    countOutcome(world, name, "collect", result instanceof ClientError ? "refused" : "ok");
    stop.abort();
  };
  const workers = world.members.map((member) => {
    const leads = (): boolean => member.state !== undefined && runsCollector(member.state);
    const wallMs = (): number => readClock(member.clock, world.timeUs).wallMs;
    const scopes: GcWorker["scopes"] = () => collectorScopes(member.state!, plan, wallMs());
    return runGcWorker({ cluster, plan, leads, scopes, wallMs, report }, stop);
  });
  const timeout = cluster.ports.clock.sleep(WORKERS_MS, stop).then(() => stop.abort());
  await Promise.all([...workers, timeout]);
}
