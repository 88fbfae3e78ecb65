/** The law for the requests of a burst. */
import * as assert from "uvu/assert";
import { type Costs, measure } from "./measure.ts";

/** One search for a leader makes at most this many requests during the mock's elections. */
const SEARCH = 30;
/** The searches of a client that are not shared, and the one for PD's leader. */
const SEPARATE_SEARCHES = 9;
/** A watch registers at most this often during those elections, with pauses of 5 to 500 ms. */
const REGISTRATIONS = 15;

/** Stores get what the calls would send alone, and PD's load does not depend on their number. */
export async function checkBurst(name: string, calls: number, regions: number): Promise<void> {
  const alone = await measure({ name, calls: 1, size: 1, regions });
  const costs = await measure({ name, calls, size: 1, regions });
  const { cold, warm, failover } = costs;
  const text = `${calls} of ${name} in ${regions} regions: ${JSON.stringify({ alone, cold, warm, failover })}`;
  assert.ok(warm.pd <= 4 * alone.warm.pd, text);
  assert.ok(cold.pd <= 4 * alone.cold.pd + Math.min(regions, calls / 1000), text);
  if (name.startsWith("client.watch")) return checkWatches(alone, costs, calls, regions, text);
  assert.ok(warm.stores <= calls * alone.warm.stores, text);
  assert.ok(cold.stores <= calls * alone.cold.stores, text);
  // A call may lose one attempt, and the heartbeats of a delayed commit add to that.
  const searches = SEARCH * (regions + SEPARATE_SEARCHES);
  assert.ok(failover.stores <= warm.stores + 2 * calls + searches, text);
  assert.ok(failover.pd <= 2 * SEARCH + regions * (1 + warm.pd), text);
}

/** Watches share streams and lookups, but each retries its own subscription after a failover. */
function checkWatches(
  alone: Costs,
  { cold, warm, failover }: Costs,
  calls: number,
  regions: number,
  text: string,
): void {
  // A watch deregisters, unless it is the last one of its stream.
  assert.ok(warm.stores < calls * (alone.warm.stores + 1), text);
  assert.ok(cold.stores < calls * (alone.cold.stores + 1), text);
  assert.equal([cold.streams, warm.streams], [1, 1], text);
  assert.ok(failover.streams <= SEARCH, text);
  const searches = SEARCH * (regions + SEPARATE_SEARCHES);
  assert.ok(failover.stores <= warm.stores + REGISTRATIONS * calls + searches, text);
  // A watch checks up to twice for a stall, and eight checks share one request for a timestamp.
  assert.ok(failover.pd <= 3 * SEARCH + 2 * regions + calls / 4, text);
}
