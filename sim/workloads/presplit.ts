/** Splits the keys of the recorded transactions into many regions, a batch per operation. */
import { inRange, type Key } from "../../engine/base/bytes.ts";
import { type Cluster, REPEATABLE } from "../../client/core/routing/cluster.ts";
import { isLearner } from "../../engine/placement/catalog/peer.ts";
import { narrateNow } from "../base/trace/trace.ts";
import { replicasOf } from "../cluster/replicas.ts";
import type { Client } from "../kernel/world.ts";
import { asyncClient } from "./async-client.ts";
import { attempt, backoffOf, callOf } from "./calls.ts";
import type { ClientContext, WorkloadDefinition } from "./definition.ts";
import { type RecordedParams, recordedState } from "./recorded/client.ts";
import type { Pools } from "./recorded/pools.ts";
import { libraryOf } from "./library.ts";

const BATCH = 32;
const THINK_US = 400_000;

type Params = RecordedParams & { readonly regions?: number };

export const PRESPLIT: WorkloadDefinition<Params> = {
  count: ({ regions }) => Number(regions !== undefined),
  client: presplitClient,
};

function presplitClient(context: ClientContext<Params>): Client {
  const { world, node, name } = context;
  const { regions = 1 } = context.workload;
  const state = recordedState(context);
  const borders = bordersOf(state, regions - 1);
  // Splitting the first region while it has one peer would cost hundreds of snapshots.
  const isReplicated = (): boolean =>
    world.stores.some((store) =>
      replicasOf(store).some(
        ({ region }) =>
          region.peers.filter((peer) => !isLearner(peer)).length >= world.knobs.replicas,
      ),
    );
  return asyncClient(world, node, name, async (ports, operate) => {
    const { cluster } = libraryOf(world, ports);
    await operate(THINK_US, async () => {
      if (borders.length === 0 || !isReplicated()) return;
      await attempt(context, "split", splitNext(cluster, borders), "unknown");
      if (borders.length === 0)
        narrateNow(world, "cluster", `the keys are split into ${regions} regions`);
    });
  });
}

/** Removes the borders that it has made from the start of `borders`. */
async function splitNext(cluster: Cluster, borders: Key[]): Promise<void> {
  const backoff = backoffOf(cluster);
  while (borders[0] !== undefined) {
    const located = await cluster.locate(backoff, borders[0]);
    if (located.start === borders[0]) {
      borders.shift();
      continue;
    }
    const splitKeys = borders
      .slice(0, BATCH)
      .filter((key) => inRange(key, located.start, located.end));
    const sent = await cluster.sendTo(backoff, located, REPEATABLE, (context) =>
      callOf("SplitRegion", context, { splitKeys }),
    );
    if (sent.type === "moved") continue;
    borders.splice(0, splitKeys.length);
    return;
  }
}

/** Sorted. Each name of a pool starts a region, and so does each key of the first large writes. */
function bordersOf({ lists, registers, inserts, sets, skews, many }: Pools, count: number): Key[] {
  const borders: string[] = [];
  for (let n = 1; borders.length < count; n++) {
    for (const { prefix } of [lists, registers, inserts, skews])
      borders.push(`${prefix}/${String(n).padStart(4, "0")}`);
    for (const { prefix } of [sets, many])
      borders.push(`${prefix}/0001/${String(n).padStart(3, "0")}`);
  }
  return borders.slice(0, count).sort((a, b) => (a < b ? -1 : 1)) as Key[];
}
