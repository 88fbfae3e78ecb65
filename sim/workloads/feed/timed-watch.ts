/**
 * Rule 9 of docs/design/backups.md#the-change-feed: without faults, an event does not wait for a
 * periodic round. A client watches eight regions, commits to them in all modes, and times each
 * event.
 */
import { Key, prefixEnd } from "../../../engine/base/bytes.ts";
import { below, chance, type Random } from "../../base/random.ts";
import { causeLog } from "../../checkers/client/causes.ts";
import { CheckedWatch, FEED_PREFIX } from "../../checkers/feed.ts";
import { subscriptionsOf } from "../../checkers/feed-streams.ts";
import { checkName, skipped } from "../../checkers/verdict.ts";
import { clientState } from "../../cluster/client-state.ts";
import { watchedKeyspace } from "../../cluster/keyspaces.ts";
import { asynchronous } from "../async-client.ts";
import { attempt, commit, expect, splitAt } from "../calls.ts";
import type { Counts, WorkloadDefinition } from "../definition.ts";
import { libraryOf, mixOf, modeOf, PATIENCE } from "../library.ts";

const CHECK = checkName("watch delay");

const REGIONS = 8;
/** The time counts from the commit's reply, after which secondary locks may still be there. */
const MAX_DELAY_US = 150_000;
/** During such a pause, subscriptions become idle and regions hibernate. */
const LONG_PAUSE_MS = 3000;

export const TIMED_WATCHES: WorkloadDefinition<Counts<"timedWatchers">> = {
  count: ({ timedWatchers = 0 }) => timedWatchers,
  client: asynchronous(async (context, ports, operate) => {
    const { world, name, thinkUs } = context;
    const causes = causeLog(world);
    const keyspace = watchedKeyspace(world);
    const { txn, cluster } = libraryOf(world, ports, keyspace.name);
    const prefix = Key(`${FEED_PREFIX}-${name}/`);
    for (let i = 1; i < REGIONS; i++)
      await attempt(context, "split", splitAt(cluster, `${prefix}${i}`), "unknown");
    const from = await txn.timestamp(PATIENCE);
    const range = { start: prefix, end: prefixEnd(prefix) };
    const delivery = new CheckedWatch(world, name, keyspace, range, from);
    delivery.hasSnapshot = true;
    const events = txn.watch({ prefix, from });
    const subscriptions = subscriptionsOf(world, name);
    let registered = 0;
    /** The start of the last commit whose event needed no new subscription. */
    let steadyUs = 0;

    const timeEvent = async (random: Random, value: string): Promise<void> => {
      const [event, beganUs] = [events.next(), world.timeUs];
      if (chance(random, 50_000)) await ports.clock.sleep(LONG_PAUSE_MS, undefined);
      if (!clientState(world).clientsActive) return;
      const pairs = Array.from(
        { length: 1 + below(random, 3) },
        () => [`${prefix}${below(random, REGIONS)}`, value] as const,
      );
      await commit(txn, pairs, modeOf(random, mixOf(random)));
      const committedUs = world.timeUs;
      delivery.onEvent((await event).value!);
      const delayUs = world.timeUs - committedUs;
      const problem = `gets an event ${Math.round(delayUs / 1000)} ms after its commit`;
      if (!clientState(world).clientsActive)
        skipped(world, CHECK, "the final phase cuts off a store");
      else if (subscriptions.length > registered && causes.movedUs >= steadyUs)
        skipped(world, CHECK, "a leader or region has changed");
      else expect(context, CHECK, delayUs <= MAX_DELAY_US, problem);
      if (subscriptions.length === registered) steadyUs = beganUs;
      registered = subscriptions.length;
    };

    await operate(thinkUs, async (random, number) => {
      const outcome = await attempt(context, "timed watch", timeEvent(random, `${number}`));
      if (outcome !== "ok")
        expect(context, CHECK, false, "fails to commit or watch without faults");
    });
    await events.return();
  }),
};
