/** The change feed's workload: its clients, and what must hold once the faults have ended. */
import { BUFFER_BYTES } from "../../../client/core/feed/backlog-budget.ts";
import { Watches } from "../../../client/core/feed/watch.ts";
import type { Ports } from "../../../client/core/ports.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { feedViolated } from "../../checkers/feed.ts";
import { seededDraws, settle } from "../../base/decisions/decisions.ts";
import { withPdListener } from "../../checkers/safe-points.ts";
import { pollUntil } from "../../kernel/loop.ts";
import { converge } from "../../liveness/phase.ts";
import type { Client, World } from "../../kernel/world.ts";
import { chance } from "../../base/random.ts";
import { asyncClient } from "../async-client.ts";
import { failureOf, libraryOf } from "../library.ts";
import { runFinisher } from "../finisher.ts";
import { withGrants } from "./grants.ts";
import { GRANTED_PREFIXES, Watcher } from "./watcher.ts";
import { feedWriter } from "./writer.ts";
import { WatchSteps } from "../../checkers/client/watch-steps.ts";
import { watchedKeyspace } from "../../cluster/keyspaces.ts";
import { unavailableOf } from "../../cluster/unavailable.ts";
import type { ClientContext, Counts, WorkloadDefinition } from "../definition.ts";
import { perRun } from "../../kernel/run-state.ts";

type Params = Counts<"watchers" | "appenders">;

const POLL_US = 100_000;
const BUDGET = "watchBudgetBytes";

const watchersOf = perRun((): Watcher[] => []);

/** A client with two watchers, which share its streams and its GC barrier. */
function watchingClient({ world, node, name, workload }: ClientContext<Params>): Client {
  // A watch catches up by half of its buffer in each pass, so the buffer must grow with the load.
  const smallBufferBytes = workload.appenders ? 400_000 : 4000;
  const hasGrants = chance(seededDraws(world.decisions, `client/${name}/grants`), 400_000);
  const budgetBytes = budgetOf(world, 2 * smallBufferBytes);
  const steps = new WatchSteps(world);
  const own = [false, true].map(
    (isQuiet) => new Watcher(world, name, steps, { hasGrants, isQuiet, smallBufferBytes }),
  );
  watchersOf(world).push(...own);
  const live = async (ports: Ports): Promise<void> => {
    const checked = withPdListener(ports, (call) => steps.onPdCall(call)).transport;
    const keyspace = watchedKeyspace(world);
    if (hasGrants) runFinisher(world, ports);
    const transport = hasGrants ? withGrants(checked, GRANTED_PREFIXES, keyspace.id) : checked;
    const library = libraryOf(world, { ...ports, transport }, keyspace.name);
    const txn = new TxnClient(library.cluster, new Watches(library.cluster, budgetBytes));
    await Promise.all(own.map((watcher) => watcher.run({ ...library, txn })));
  };
  // Convergence does not wait for it.
  return Object.assign(asyncClient(world, node, name, live), { isIdle: () => true });
}

/** The memory that the watches of a client share. A run never reaches the default. */
function budgetOf({ decisions }: World, smallBytes: number): number {
  const isSmall = chance(seededDraws(decisions, `knob/${BUDGET}`), 300_000);
  return settle(decisions, BUDGET, isSmall ? smallBytes : BUFFER_BYTES, BUFFER_BYTES);
}

/** Rule 8: every watch reaches the present. */
async function finish({ world, livenessMs: withinMs }: ClientContext): Promise<void> {
  const watchers = watchersOf(world);
  const wait = (isDone: () => boolean): Promise<void> =>
    pollUntil(world, isDone, POLL_US, withinMs * 1000);
  if (canAdvance(world)) {
    let present = 0n;
    const asking = watchers[0]!.library!.txn.timestamp({ timeoutMs: withinMs });
    void failureOf(asking.then((ts) => (present = ts)));
    world.needsDrain = true;
    await wait(() => present > 0n);
    if (present === 0n)
      feedViolated(world, watchers[0]!.name, 8, "no timestamp is issued after the faults");
    const isBehind = ({ position }: Watcher): boolean => position < present;
    await wait(() => !watchers.some(isBehind));
    for (const { name, position } of watchers.filter(isBehind)) {
      const text = `${withinMs / 1000} s after the faults the watch of ${name} stands at ${position}`;
      feedViolated(world, name, 8, text);
    }
  }
  for (const watcher of watchers) watcher.stop();
  await wait(() => watchers.every(({ hasStopped }) => hasStopped));
  // Watches resolve locks.
  if (world.checks.violation === undefined) await converge(world, withinMs, "the watches ended");
}

/** A store that is left out can hold the level back. */
function canAdvance(world: World): boolean {
  return unavailableOf(world).exemptions.size === 0;
}

/** One more client writes for the watchers. */
export const CHANGE_FEED: WorkloadDefinition<Params> = {
  count: ({ watchers }) => (watchers === undefined ? 0 : watchers + 1),
  client: (context) => (context.index === 0 ? feedWriter(context) : watchingClient(context)),
  afterRecovery: finish,
  features: { "change feed": { enable: { watchers: 2 }, happened: "change feed" } },
};
