/**
 * A program in one keyspace runs client-go's `GC`, after a client outside it has died between
 * the commits of its two keys. `checkers/unresolved-locks.ts` judges the safe points.
 */
import { type Key, keyToBytes } from "../../../engine/base/bytes.ts";
import type { Cluster } from "../../../client/core/routing/cluster.ts";
import { Mutation, Op } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { pick } from "../../base/random.ts";
import { asynchronous } from "../async-client.ts";
import { attempt, backoffOf, send } from "../calls.ts";
import { collectAsClient } from "../client-gc.ts";
import type { Counts, WorkloadDefinition } from "../definition.ts";
import { libraryOf } from "../library.ts";
import { KEYSPACES } from "./workload.ts";

const LIFE_TIME_MS = 1000;

export const KEYSPACE_GC_CLIENTS: WorkloadDefinition<Counts<"keyspaceGcClients">> = {
  count: ({ keyspaceGcClients = 0 }) => keyspaceGcClients,
  client: asynchronous(async (context, ports, operate) => {
    const { world, name } = context;
    // TiDB's keys share the unified safe points, and no tenant's scan resolves their locks.
    const { cluster: other } = libraryOf(world, ports);
    const programs = KEYSPACES.map((keyspace) => libraryOf(world, ports, keyspace).cluster);
    await operate(500_000, async (random, number) => {
      const program = pick(random, programs);
      await attempt(
        context,
        "commit a primary only",
        commitPrimary(other, `m/gc/${name}/${number}`),
      );
      await ports.clock.sleep(LIFE_TIME_MS + 100, undefined);
      await attempt(
        context,
        "collect in a keyspace",
        collectAsClient(context, program, LIFE_TIME_MS),
      );
    });
  }),
  features: {
    "client GC in a keyspace": {
      enable: { keyspaceGcClients: 1 },
      happened: /collect in a keyspace/,
    },
  },
};

async function commitPrimary(cluster: Cluster, prefix: string): Promise<void> {
  const [primaryLock, secondary] = [`${prefix}/a` as Key, `${prefix}/b` as Key];
  const startVersion = await cluster.placement.timestamp(backoffOf(cluster));
  for (const key of [primaryLock, secondary]) {
    const mutations = [Mutation.make({ op: Op.Put, key, value: keyToBytes(key) })];
    const fields = { mutations, primaryLock, startVersion, lockTtl: LIFE_TIME_MS };
    if ((await send(cluster, key, "KvPrewrite", fields)).errors.length > 0) return;
  }
  const commitVersion = await cluster.placement.timestamp(backoffOf(cluster));
  await send(cluster, primaryLock, "KvCommit", {
    keys: [primaryLock],
    startVersion,
    commitVersion,
  });
}
