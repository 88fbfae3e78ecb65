/**
 * A client that reads at timestamps the oracle never issued. It may be rejected or answered, but
 * must not affect other clients.
 */
import { assert } from "../../engine/base/assert.ts";
import {
  composeTimestamp,
  MAX_TIMESTAMP,
  physicalOf,
  type Timestamp,
} from "../../engine/base/timestamp.ts";
import { LockResolver } from "../../client/core/locks/resolver.ts";
import { Snapshot } from "../../client/core/reads/snapshot.ts";
import { pick } from "../base/random.ts";
import { clientState } from "../cluster/client-state.ts";
import { asynchronous } from "./async-client.ts";
import { attempt } from "./calls.ts";
import type { Counts, WorkloadDefinition } from "./definition.ts";
import { libraryOf, PATIENCE, readerOf } from "./library.ts";

const MINUTE_MS = 60_000;
/** Beyond `max-drift` and any injected clock step. */
const AHEAD_MS: readonly number[] = [60 * MINUTE_MS, 24 * 60 * MINUTE_MS, 2 ** 42];
/** Within the stores' tolerance, and within `max-drift`. */
const NEAR_MS: readonly number[] = [1, 20, 90, 500, 50_000];
/** As an unsigned number that was negative, and one that was small. */
const ABSURD: readonly bigint[] = [1n << 63n, MAX_TIMESTAMP - 1n];
const THINK_US = 700_000;

export const FUTURE_READS: WorkloadDefinition<Counts<"futureReaders">> = {
  count: ({ futureReaders = 0 }) => futureReaders,
  client: asynchronous(async ({ world, name }, ports, operate) => {
    const draw = clientState(world).transactionalKeys;
    assert(draw !== undefined, "future reads need the bank or recorded transactions");
    const { txn, cluster } = libraryOf(world, ports);
    const resolver = new LockResolver(cluster);
    await operate(THINK_US, async (random) => {
      const read = async (): Promise<void> => {
        const ahead =
          physicalOf(await txn.timestamp(PATIENCE)) + pick(random, [...AHEAD_MS, ...NEAR_MS]);
        const stray = pick(random, [composeTimestamp(ahead, 0), pick(random, ABSURD)]);
        const from = readerOf(random);
        // `txn.snapshot` would refuse the timestamp before a store sees it.
        const snapshot = new Snapshot(cluster, resolver, stray as Timestamp, from);
        await snapshot.get(draw(random), PATIENCE);
      };
      await attempt({ world, name }, "stray", read(), "refused");
    });
  }),
};
