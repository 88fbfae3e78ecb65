/** Makes the specification's raw calls, each client on keys of its own. */
import { RawClient } from "../../client/core/raw/raw-client.ts";
import { pickNamed } from "../base/decisions/choices.ts";
import { below, pick } from "../base/random.ts";
import { passed } from "../checkers/verdict.ts";
import { wallErrorUs } from "../clock/clock.ts";
import { faultLog } from "../cluster/fault-log.ts";
import { perRun } from "../kernel/run-state.ts";
import type { Audit } from "../liveness/phase.ts";
import type { Client } from "../kernel/world.ts";
import { sample } from "../specification/arguments.ts";
import { EXTREME_RAW_OPERATIONS, withExactArguments } from "../specification/extreme-calls.ts";
import { History } from "../specification/history.ts";
import { RAW_OPERATIONS, rawScan } from "../specification/raw-calls.ts";
import { type RawHost, RawKeys } from "../specification/raw-model.ts";
import { asyncAudit, asyncClient } from "./async-client.ts";
import { callerOf, counted, SPECIFIED } from "./callers.ts";
import { notingLosses, rawClusterOf, splitAt } from "./calls.ts";
import type { ClientContext, Counts, ExtremeParams, WorkloadDefinition } from "./definition.ts";
import { DelayedWrites } from "./delayed-writes.ts";
import { untilItSucceeds } from "./leftovers.ts";
import { failureOf, libraryOf } from "./library.ts";
import { HAND_OVER_MS } from "../../engine/store/timestamps/raw-clock.ts";

/** A client uses this think time when it runs beside other workloads. */
const THINK_US = 100_000;
/** A client then takes new keys, and still returns to the old ones. */
const CALLS_PER_RANGE = 30;
/** With extreme arguments there are at most three clients, each with all keys of one of these. */
const FAMILIES = ["default", "lock", "write"] as const;

/** Raw calls of this workload need a cluster without transactions. */
export const RAW_CALLS: WorkloadDefinition<Counts<"rawCallers"> & ExtremeParams> = {
  count: ({ rawCallers = 0 }) => rawCallers,
  client: (context) => rawClient(context, true, context.workload.hasExtremes),
  audit: rawAudit,
};

/** The same calls beside transactions, in the default column family. */
export const RANGE_DELETES: WorkloadDefinition<Counts<"rangeDeleters">> = {
  count: ({ rangeDeleters = 0 }) => rangeDeleters,
  client: (context) => rawClient(context, false),
  features: { "range deletion": { enable: { rangeDeleters: 1 }, happened: /^raw: deleteRange$/ } },
};

/** A new leader of PD begins at the end of the window that its predecessor has stored. */
const ORACLE_WINDOW_MS = 1000;

const allRanges = perRun((): RawKeys[] => []);

function rawClient(context: ClientContext, isAlone: boolean, hasExtremes = false): Client {
  const { world, node, name, thinkUs } = context;
  return asyncClient(world, node, name, (ports, operate) => {
    let unanswered = 0;
    const delayed = new DelayedWrites(ports);
    const counting = notingLosses(delayed.ports, () => (unanswered += 1));
    const cluster = rawClusterOf(world, counting);
    const client = new RawClient(cluster);
    let omitsUndefined = false;
    const host: RawHost = {
      client: hasExtremes ? withExactArguments(client, () => omitsUndefined) : client,
      hasFamilies: isAlone && !hasExtremes,
      ownFamily: hasExtremes ? FAMILIES[context.index] : undefined,
      hasTtl: world.knobs.ttlEnabled,
      unanswered: () => unanswered,
      clockErrorMs: () =>
        faultLog(world).some(({ event }) => event.type.startsWith("clock_"))
          ? Infinity
          : (faultLog(world).length > 0 ? ORACLE_WINDOW_MS : HAND_OVER_MS) +
            Math.max(
              ...world.members.map(({ clock }) => Math.abs(wallErrorUs(clock, world.timeUs))),
            ) /
              1000,
    };
    const caller = callerOf(context, libraryOf(world, ports), new History());
    const ranges: RawKeys[] = [];
    const operations = hasExtremes ? EXTREME_RAW_OPERATIONS : RAW_OPERATIONS;
    return operate(isAlone ? thinkUs : THINK_US, async (random, number) => {
      omitsUndefined = number % 2 === 0;
      if (hasExtremes ? ranges.length === 0 : ranges.length * CALLS_PER_RANGE <= number) {
        ranges.push(new RawKeys(host, `q/${name}/${10 + below(random, 90)}/${number}/`));
        allRanges(world).push(ranges.at(-1)!);
      }
      const keys = below(random, 4) === 0 ? pick(random, ranges) : ranges.at(-1)!;
      const { kind, arbitrary } = pickNamed(random, "kind", operations, (one) => one.kind);
      const splits = isAlone && below(random, 4 * CALLS_PER_RANGE) === 0;
      const splitting = splits && failureOf(splitAt(cluster, pick(random, keys.all), true));
      const step = sample(arbitrary, () => random.int32(), hasExtremes);
      delayed.beforeCall(random);
      if ((await counted(world, caller, `raw: ${kind}`, step(caller, keys))) === "ok")
        passed(world, SPECIFIED);
      await splitting;
    });
  });
}

/** Reads all keys once more, each by the client that wrote it. */
function rawAudit(context: ClientContext): Audit {
  const { world } = context;
  return asyncAudit(context, "reads all keys", async (ports) => {
    const caller = callerOf(context, libraryOf(world, ports), new History());
    for (const keys of allRanges(world))
      await untilItSucceeds(ports, () => rawScan(caller, keys, {}));
  });
}
