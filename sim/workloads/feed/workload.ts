/** The change feed's workload: its clients, and what must hold once the faults have ended. */
import { allows } from "../../../engine/base/features.ts";
import type { Ports, Transport } from "../../../engine/client/ports.ts";
import { feedViolated } from "../../checkers/feed.ts";
import { seededDraws } from "../../base/decisions/decisions.ts";
import { converge } from "../../liveness/phase.ts";
import type { Client, World } from "../../kernel/world.ts";
import { chance } from "../../base/random.ts";
import { runUntil } from "../../kernel/loop.ts";
import { asyncClient } from "../async-client.ts";
import { failureOf, libraryOf } from "../library.ts";
import { withGrants } from "./grants.ts";
import { GRANTED_PREFIXES, Watcher } from "./watcher.ts";
import { feedWriter } from "./writer.ts";
import { WatchSteps } from "../../checkers/client/watch-steps.ts";
import { watchedKeyspace } from "../../cluster/keyspaces.ts";
import { leftOutOf } from "../../cluster/left-out.ts";
import { unavailableOf } from "../../cluster/unavailable.ts";
import type { Counts, WorkloadDefinition } from "../definition.ts";
import { asRelease, oldestRelease, type Release } from "../old-releases.ts";
import { perRun } from "../../kernel/run-state.ts";

const POLL_US = 100_000;

class FeedWorkload {
  readonly #world: World;
  readonly #watchers: Watcher[] = [];

  constructor(world: World) {
    this.#world = world;
  }

  /** It has two watchers, which share its streams and its GC barrier. */
  watchingClient(node: number, name: string, release: Release, smallBufferBytes: number): Client {
    const world = this.#world;
    const hasGrants = chance(seededDraws(world.decisions, `client/${name}/grants`), 400_000);
    const steps = new WatchSteps(world);
    const own = [false, true].map(
      (isQuiet) => new Watcher(world, name, steps, { hasGrants, isQuiet, smallBufferBytes }),
    );
    this.#watchers.push(...own);
    const live = async (ports: Ports): Promise<void> => {
      const checked: Transport = {
        ...ports.transport,
        pd(endpoint, call, options) {
          steps.onPdCall(call);
          return ports.transport.pd(endpoint, call, options);
        },
      };
      const keyspace = watchedKeyspace(world);
      const transport = hasGrants ? withGrants(checked, GRANTED_PREFIXES, keyspace.id) : checked;
      const library = libraryOf(
        world,
        asRelease(world, { ...ports, transport }, release),
        keyspace.name,
      );
      await Promise.all(own.map((watcher) => watcher.run(library)));
    };
    // Convergence does not wait for it.
    return Object.assign(asyncClient(world, node, name, live), { isIdle: () => true });
  }

  /** Rule 8: every watch reaches the present. */
  async finish(withinMs: number): Promise<void> {
    const world = this.#world;
    const watchers = this.#watchers;
    if (this.#canAdvance()) {
      const present = await this.#timestamp(withinMs);
      if (present === 0n)
        feedViolated(world, watchers[0]!.name, 8, "no timestamp is issued after the faults");
      const isBehind = ({ position }: Watcher): boolean => position < present;
      await this.#wait(withinMs, () => !watchers.some(isBehind));
      for (const { name, position } of watchers.filter(isBehind)) {
        const text = `${withinMs / 1000} s after the faults the watch of ${name} stands at ${position}`;
        feedViolated(world, name, 8, text);
      }
    }
    for (const watcher of watchers) watcher.stop();
    await this.#wait(withinMs, () => watchers.every(({ hasStopped }) => hasStopped));
    // Watches resolve locks.
    if (world.checks.violation === undefined) await converge(world, withinMs, "the watches ended");
  }

  /** A store that is left out can hold the level back. */
  #canAdvance(): boolean {
    const world = this.#world;
    const { stores } = world;
    const leftOut = leftOutOf(world);
    const hasFeed = stores.every(
      (store) => leftOut.has(store) || allows(store.state?.storage.log.level ?? 0, "change_feed"),
    );
    return unavailableOf(world).exemptions.size === 0 && hasFeed;
  }

  async #timestamp(withinMs: number): Promise<bigint> {
    let present = 0n;
    const ask = async (): Promise<void> => {
      present = await this.#watchers[0]!.library!.txn.timestamp({ timeoutMs: withinMs });
    };
    void failureOf(ask());
    this.#world.needsDrain = true;
    await this.#wait(withinMs, () => present > 0n);
    return present;
  }

  async #wait(withinMs: number, isDone: () => boolean): Promise<void> {
    const world = this.#world;
    const deadlineUs = world.timeUs + withinMs * 1000;
    while (!isDone() && world.timeUs < deadlineUs && world.checks.violation === undefined)
      await runUntil(world, world.timeUs + POLL_US);
  }
}

const feedOf = perRun((world) => new FeedWorkload(world));

/** One more client writes for the watchers. */
export const CHANGE_FEED: WorkloadDefinition<Counts<"watchers" | "appenders">> = {
  count: ({ watchers }) => (watchers === undefined ? 0 : watchers + 1),
  client({ world, node, name, index, workload }) {
    const feed = feedOf(world);
    if (index === 0) return feedWriter(world, node, name);
    const release = index === 1 ? "current" : oldestRelease(world);
    // A watch catches up by half of its buffer in each pass, so the buffer must grow with the load.
    return feed.watchingClient(node, name, release, workload.appenders ? 400_000 : 4000);
  },
  afterRecovery: ({ world, livenessMs }) => feedOf(world).finish(livenessMs),
  features: { "change feed": { enable: { watchers: 2 }, happened: "change feed" } },
};
