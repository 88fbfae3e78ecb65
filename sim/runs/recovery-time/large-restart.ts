/**
 * The restart of stores with 30,000 replicas each, to scale. A few dozen regions stand for them:
 * the work for a region costs more, and the limit on elections is lower, by the same factor. If all
 * regions campaign at once, the stores fall behind their timeouts and never finish.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import {
  DEFAULT_BASE,
  DEFAULT_MAX_ELECTIONS,
  defaultStoreSettings,
} from "../../../engine/store/defaults.ts";
import type { StoreConfig } from "../../../engine/store/types.ts";
import { ledBy, requestSplit } from "../../cluster/splits.ts";
import type { World } from "../../kernel/world.ts";
import { narrateNow } from "../../base/trace/trace.ts";
import { runUntil } from "../../kernel/loop.ts";
import { restartAndAwaitLeaders } from "./elections.ts";
import { placedReplicas } from "../../cluster/replicas.ts";
import { precondition } from "../../checkers/preconditions.ts";

const REGIONS = 50;
const SCALE = 30_000 / REGIONS;
const ELECTION_TIMEOUTS = 60;
const SPLIT_US = 500_000;
/** PD's limits are below one when scaled: each operator would move hundreds of regions. */
const NO_OPERATORS = {
  "leader-schedule-limit": 0,
  "region-schedule-limit": 0,
  "hot-region-schedule-limit": 0,
  "merge-schedule-limit": 0,
} as const;

export async function testLargeRestart(world: World): Promise<void> {
  narrateNow(world, "phase", `recovery test: a split into ${REGIONS} regions`);
  // The split keys sort after all keys of the workloads.
  const keys = Array.from({ length: REGIONS }, (_, i) => `~${100 + i}` as Key);
  const wanted = placedReplicas(world).size + REGIONS;
  for (const store of world.stores) {
    const replica = ledBy(store, encodeKey(keys[0]!));
    if (replica !== undefined) requestSplit(world, store, replica, keys, false);
  }
  await runUntil(world, world.timeUs + SPLIT_US);
  if (world.checks.violation !== undefined) return;
  // The split may have met a leader transfer or a merge.
  const isSplit = placedReplicas(world).size >= wanted;
  if (!precondition(world, "large restart", "there are many regions", isSplit)) return;
  const { knobs, timing, stores } = world;
  // The same load relative to the timeouts, and to the number of followers, as with the defaults.
  const followers = Math.max(
    2,
    ...[...placedReplicas(world).values()].map(({ length }) => length - 1),
  );
  const relative = Math.min(1, knobs.electionMs / DEFAULT_BASE.electionMs) * (2 / followers);
  for (const store of stores) {
    store.config = scaled(store.config);
    store.regionScale = (SCALE * relative) / timing.cpuFactor;
  }
  for (const member of world.members) {
    const { config } = member;
    member.config = { ...config, schedule: { ...config.schedule, ...NO_OPERATORS } };
  }
  await restartAndAwaitLeaders(world, ELECTION_TIMEOUTS);
}

/** Periodic work per region has production's intervals, or it alone would saturate a store. */
function scaled(config: StoreConfig): StoreConfig {
  const { raft } = config.region;
  const production = defaultStoreSettings({ ...DEFAULT_BASE, electionMs: raft.electionMs });
  return {
    ...config,
    maxElections: Math.ceil(DEFAULT_MAX_ELECTIONS / SCALE),
    hibernation: production.hibernation,
    resolveMs: production.resolveMs,
    regionHeartbeatMs: production.regionHeartbeatMs,
    region: {
      ...config.region,
      raft: { ...raft, heartbeatMs: production.region.raft.heartbeatMs },
    },
  };
}
