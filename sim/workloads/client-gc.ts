/**
 * A client that collects garbage as JuiceFS does: it resolves locks and calls `UpdateGCSafePoint`.
 * For its life time after each call, no leader of PD may let the built-in collector pass it.
 */
import { composeTimestamp, physicalOf } from "../../engine/base/timestamp.ts";
import type { Cluster } from "../../client/core/routing/cluster.ts";
import { clearLocks } from "../../client/core/locks/lock-scan.ts";
import { DEFAULT_PLAN } from "../../client/core/gc/collector.ts";
import { collectorScopes, isServing } from "../../engine/placement/index.ts";
import { pick } from "../base/random.ts";
import { checkName } from "../checkers/verdict.ts";
import { readClock } from "../clock/clock.ts";
import { asynchronous } from "./async-client.ts";
import { askPd, attempt, backoffOf, expect } from "./calls.ts";
import type { ClientContext, Counts, WorkloadDefinition } from "./definition.ts";
import { libraryOf } from "./library.ts";

const CLIENT_GC = checkName("client GC");

const MIN_LIFE_TIME_MS = 1000;
const SAMPLE_MS = 100;
const SAMPLES = 30;

type Params = Counts<"gcClients" | "collectors"> & { readonly lifeTimesMs?: readonly number[] };

export const GC_CLIENTS: WorkloadDefinition<Params> = {
  count: ({ gcClients = 0 }) => gcClients,
  client: asynchronous(async (context, ports, operate) => {
    const { world, workload } = context;
    const { cluster } = libraryOf(world, ports);
    await operate(3_000_000, async (random) => {
      const lifeTimeMs = Math.max(MIN_LIFE_TIME_MS, pick(random, workload.lifeTimesMs ?? []));
      await attempt(context, "collect as a client", collectAsClient(context, cluster, lifeTimeMs));
    });
  }),
  features: {
    "client GC": { enable: { gcClients: 1, collectors: 1 }, happened: CLIENT_GC },
  },
};

/** Resolves only the locks of the keyspace of `cluster`, if it has one, and names none to PD. */
export async function collectAsClient(
  context: ClientContext,
  cluster: Cluster,
  lifeMs: number,
): Promise<void> {
  const { world } = context;
  const now = await cluster.placement.timestamp(backoffOf(cluster));
  const target = composeTimestamp(Math.max(1, physicalOf(now) - lifeMs), 0);
  const { oldest } = await clearLocks(cluster, target, () => backoffOf(cluster));
  const safePoint = oldest === undefined ? target : oldest - 1n;
  const wallsMs = (): number[] =>
    world.members.map(({ clock }) => readClock(clock, world.timeUs).wallMs);
  const seenMs = wallsMs();
  await askPd(cluster, "UpdateGCSafePoint", { safePoint });
  // A leader of an earlier term may not know of the call, and can move no safe point either.
  const term = Math.max(...world.members.map(({ state }) => state?.raft.term ?? 0));
  if (term === 0) return;
  for (let i = 0; i < SAMPLES; i++) {
    const nowMs = wallsMs();
    seenMs.push(...nowMs);
    if (Math.max(...seenMs) - Math.min(...seenMs) > lifeMs) return;
    for (const [at, { state }] of world.members.entries()) {
      if (state === undefined || !isServing(state) || state.raft.term < term) continue;
      const scopes = collectorScopes(state, DEFAULT_PLAN, nowMs[at]!);
      const isLeftAlone = scopes.every(
        ({ keyspace, requested, limit }) =>
          requested !== undefined ||
          limit === 0n ||
          (keyspace !== undefined && limit === state.catalog.safePoints.transaction),
      );
      expect(context, CLIENT_GC, isLeftAlone, `keeps ${lifeMs} ms, but PD's own collector runs`);
    }
    await cluster.ports.clock.sleep(SAMPLE_MS, undefined);
  }
}
