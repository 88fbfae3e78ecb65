/**
 * When a leader takes its `max_ts` as synced, that covers every timestamp that PD had issued at its
 * election or its last merge, and so every read of earlier leaders. No commit need follow.
 */
import { EMPTY_KEY } from "../../../engine/base/bytes.ts";
import type { Region } from "../../../engine/protocol/gen/metapb.ts";
import { isSynced } from "../../../engine/store/timestamps/max-ts.ts";
import { STORE_STEPPED } from "../../kernel/events.ts";
import { on } from "../../kernel/run-state.ts";
import type { StoreMachine, World } from "../../kernel/world.ts";
import { expectedFailures } from "../failures.ts";
import { publishedOf } from "../published-state.ts";
import { replicaIn, verify } from "../published-step.ts";

export function watchMaxTsSyncs(world: World): void {
  /** By store and region, the timestamps that leaders have yet to cover. */
  const owed = new Map<StoreMachine, Map<number, bigint>>();
  on(world, STORE_STEPPED, (_, { machine, after, changes }) => {
    const floors = owed.getOrInsertComputed(machine, () => new Map<number, bigint>());
    for (const [old, { raft, region }] of changes) {
      if (raft.role !== "leader") continue;
      const isElected = old?.raft.role !== "leader" || old.raft.term !== raft.term;
      if (isElected || hasGrown(old.region, region))
        floors.set(region.id, publishedOf(world).issuedTs);
    }
    for (const [region, floor] of floors) {
      const replica = replicaIn(after, region);
      const leads = replica?.raft.role === "leader";
      if (leads && !isSynced(after, replica)) continue;
      floors.delete(region);
      if (!leads || expectedFailures(world).hasOldCopy) continue;
      const { maxTs } = after.timestamps.concurrency;
      const problem = `takes max_ts ${maxTs} as synced, but earlier leaders may have read at ${floor}`;
      verify({ world, machine }, "synced max_ts", maxTs < floor ? problem : undefined, region);
    }
  });
}

const hasGrown = (old: Region, { startKey, endKey }: Region): boolean =>
  startKey < old.startKey ||
  (old.endKey !== EMPTY_KEY && (endKey === EMPTY_KEY || endKey > old.endKey));
