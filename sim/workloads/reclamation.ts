/** The last phase of a run with churn: the cluster is idle, and must give its disk space back. */
import { collect } from "../../engine/client/collector.ts";
import { excessSpace } from "../checkers/space.ts";
import { passed, violated } from "../checkers/verdict.ts";
import type { Client, World } from "../kernel/world.ts";
import { narrateNow } from "../base/trace/trace.ts";
import { asyncClient } from "./async-client.ts";
import { failureOf, libraryOf } from "./library.ts";
import { COLLECT_ALL, reclaimInShortRuns } from "./short-runs.ts";
import { runUntil } from "../kernel/loop.ts";
import { leftOutOf } from "../cluster/left-out.ts";
import { unavailableOf } from "../cluster/unavailable.ts";

/** At least 32 space checks. GC, which TTL excludes, may scan only a few records per tick. */
const WITHIN_S = { raw: 32, transactional: 120 };
/** Long enough for the last TTLs to expire, and for stores to learn the safe point. */
const POLL_S = 4;

/** `auditor` has finished; its network node advances the safe point once more. */
export async function awaitReclamation(world: World, auditor: Client): Promise<void> {
  if (unavailableOf(world).exemptions.size > 0) return;
  narrateNow(world, "phase", "idle; disk space must be reclaimed");
  asyncClient(world, auditor.node, auditor.name, async (ports) => {
    const { cluster } = libraryOf(world, ports);
    while ((await failureOf(collect(cluster, COLLECT_ALL, undefined))) !== undefined) {
      await ports.clock.sleep(1000, undefined);
    }
  }).start();
  const withinS = world.knobs.ttlEnabled ? WITHIN_S.raw : WITHIN_S.transactional;
  const stores = world.stores.filter((store) => !leftOutOf(world).has(store));
  for (let idleS = POLL_S; world.checks.violation === undefined; idleS += POLL_S) {
    await runUntil(world, world.timeUs + POLL_S * 1_000_000);
    if (world.phase === "over") return;
    const store = stores.find((one) => excessSpace(world, one) !== undefined);
    if (store === undefined) {
      passed(world, "disk space", stores.length);
      return world.knobs.ttlEnabled ? undefined : reclaimInShortRuns(world, auditor, stores);
    }
    if (idleS < withinS) continue;
    const text = `after ${withinS} idle seconds ${excessSpace(world, store)}`;
    violated(world, "disk space", text, { nodes: [store.name] });
  }
}
