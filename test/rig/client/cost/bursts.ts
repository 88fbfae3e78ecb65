/** The law for the requests of a burst. */
import * as assert from "uvu/assert";
import { measure } from "./measure.ts";

/** One search for a leader makes at most this many requests during the mock's elections. */
const SEARCH = 30;
/** The searches of a client that are not shared, and the one for PD's leader. */
const SEPARATE_SEARCHES = 9;

/** Stores get what the calls would send alone, and PD's load does not depend on their number. */
export async function checkBurst(name: string, calls: number, regions: number): Promise<void> {
  const alone = await measure({ name, calls: 1, size: 1, regions });
  const costs = await measure({ name, calls, size: 1, regions });
  const { cold, warm, failover } = costs;
  const text = `${calls} of ${name} in ${regions} regions: ${JSON.stringify({ alone, cold, warm, failover })}`;
  assert.ok(warm.pd <= 4 * alone.warm.pd, text);
  assert.ok(cold.pd <= 4 * alone.cold.pd + Math.min(regions, calls / 1000), text);
  // A watch deregisters, unless it is the last one of its stream.
  const deregistrations = alone.warm.streams * (calls - 1);
  assert.ok(warm.stores <= calls * alone.warm.stores + deregistrations, text);
  assert.ok(cold.stores <= calls * alone.cold.stores + deregistrations, text);
  const streams = name.startsWith("client.watch") ? 1 : 0;
  assert.equal([cold.streams, warm.streams], [streams, streams], text);
  assert.ok(failover.streams <= SEARCH * streams, text);
  // A call may lose one attempt, and the heartbeats of a delayed commit add to that.
  const searches = SEARCH * (regions + SEPARATE_SEARCHES);
  assert.ok(failover.stores <= warm.stores + 2 * calls + searches, text);
  assert.ok(failover.pd <= 2 * SEARCH + regions * (1 + warm.pd), text);
}
