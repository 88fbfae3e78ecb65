/**
 * The last phase of a run with churn: the cluster is idle, and must give its disk space back,
 * also if each store runs for only a second at a time.
 */
import type { Timestamp } from "../../engine/base/timestamp.ts";
import { collect, type CollectionPlan } from "../../client/core/gc/collector.ts";
import type { Ports } from "../../client/core/ports.ts";
import { excessSpace, excessTables } from "../checkers/space.ts";
import { passed, violated } from "../checkers/verdict.ts";
import { restart } from "../kernel/machines/process.ts";
import type { Client, StoreMachine, World } from "../kernel/world.ts";
import { narrateNow } from "../base/trace/trace.ts";
import { converge } from "../liveness/phase.ts";
import { asyncClient } from "./async-client.ts";
import { failureOf, libraryOf } from "./library.ts";
import { isOver, pollUntil, runUntil } from "../kernel/loop.ts";
import { leftOutOf } from "../cluster/left-out.ts";
import { unavailableOf } from "../cluster/unavailable.ts";
import { precondition } from "../checkers/preconditions.ts";

/** At least 32 space checks. GC, which TTL excludes, may scan only a few records per tick. */
const WITHIN_S = { raw: 32, transactional: 120 };
/** Long enough for the last TTLs to expire, and for stores to learn the safe point. */
const POLL_S = 4;

/** `auditor` has finished; its network node advances the safe point once more. */
export async function awaitReclamation(world: World, auditor: Client): Promise<void> {
  const isWhole = unavailableOf(world).exemptions.size === 0;
  if (!precondition(world, "reclamation", "no region is lost", isWhole)) return;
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

const COLLECT_ALL: CollectionPlan = { lifeTimeMs: 1, intervalMs: 1, longestMs: 60_000 };
const RUN_US = 1_000_000;
const RUNS = 40;
const PATIENCE_US = 60_000_000;
const POLL_US = 20_000;
const KEYS = 16;
const VERSIONS = 8;
const VALUE = new Uint8Array(3000);
/** A store with fewer memtables' worth of tables waits for its usual checks. */
const SLACK_MEMTABLES = 5;

async function reclaimInShortRuns(
  world: World,
  auditor: Client,
  stores: readonly StoreMachine[],
): Promise<void> {
  const slackBytes = SLACK_MEMTABLES * world.knobs.memtableBytes;
  if (slackBytes > (KEYS * VERSIONS * VALUE.length) / 2) return;
  narrateNow(world, "phase", "stores restart every second; GC must go on");
  const made: { safePoint?: Timestamp } = {};
  asyncClient(world, auditor.node, auditor.name, async (ports) => {
    await failureOf(makeGarbage(world, ports).then((point) => Object.assign(made, point)));
  }).start();
  await pollUntil(world, () => made.safePoint !== undefined, POLL_US, PATIENCE_US);
  const { safePoint } = made;
  if (safePoint === undefined) return;
  for (let run = 1; !isOver(world); run++) {
    for (const store of stores) restart(world, store, "process", 1000);
    await runUntil(world, world.timeUs + RUN_US);
    const excess = stores.flatMap(
      (store) => excessTables(world, store, 1, { slackBytes, safePoint }) ?? [],
    );
    if (excess.length === 0) {
      passed(world, "disk space", stores.length);
      await converge(world, PATIENCE_US / 1000, "the restarts ended");
      return;
    }
    const text = `after ${run} short runs ${excess[0]}`;
    if (run === RUNS)
      violated(world, "disk space", text, { nodes: stores.map(({ name }) => name) });
  }
}

async function makeGarbage(world: World, ports: Ports): Promise<{ safePoint?: Timestamp }> {
  const { cluster, txn } = libraryOf(world, ports);
  for (let version = 0; version < VERSIONS; version++) {
    await txn.transaction(async (transaction) => {
      for (let key = 0; key < KEYS; key++) await transaction.put(`short-runs/${key}`, VALUE);
    });
  }
  await ports.clock.sleep(200, undefined);
  const round = await collect(cluster, COLLECT_ALL, undefined);
  return round === undefined ? {} : { safePoint: round.points.garbage };
}
