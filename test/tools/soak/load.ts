/** The paced workloads of one round. Its lists have keys of their own, and so a closed history. */
import { setMaxListeners } from "node:events";
import { waitFor } from "../../../bench/cluster/processes.ts";
import { ClientError, type TxnClient } from "../../../client/index.ts";
import { LIST_PREFIXES, Lists } from "../../rig/cluster/partitions/lists.ts";
import { type Draw, nowUs, outcomeOf } from "../../rig/cluster/partitions/workload.ts";
import type { Batch } from "./batches.ts";
import { MARKER, missingKinds } from "./checks.ts";
import { PATIENCE_MS, type SoakCluster, type Tenant, TENANTS } from "./cluster.ts";
import { pause, type Recorder } from "./record.ts";

const CLIENTS_PER_TENANT = 2;
/**
 * Each client has two sessions. One waits this long, and so makes progress on a slow machine. The
 * other has a short timeout, which causes unknown outcomes.
 */
const LONG_TIMEOUT = { timeoutMs: 15_000 };
const LIST_EVERY_MS = 1200;

/** Draws the pause before an operation, in milliseconds. */
type Pace = (draw: Draw) => number;

/** All sessions begin at the same instants, so that transactions overlap although they are few. */
const together: Pace = (draw) => LIST_EVERY_MS - (performance.now() % LIST_EVERY_MS) + draw(15);
/** Leaves out ten turns if this process has been busy, or has lacked a processor, half the time. */
function togetherUnlessBusy(): Pace {
  let last = performance.eventLoopUtilization();
  return (draw) => {
    const { utilization } = performance.eventLoopUtilization(last);
    last = performance.eventLoopUtilization();
    return together(draw) + (utilization > 0.5 ? 10 * LIST_EVERY_MS : 0);
  };
}

const about =
  (meanMs: number): Pace =>
  (draw) =>
    draw(2 * meanMs);

/** The lists of one tenant with one prefix. They share a region. */
export interface Place {
  readonly tenant: Tenant;
  readonly prefix: string;
}

export const PLACES: readonly Place[] = TENANTS.flatMap((tenant) =>
  LIST_PREFIXES.map((prefix) => ({ tenant, prefix })),
);

/** They are kept through all rounds, with their caches. */
export interface Clients {
  readonly lists: readonly { readonly tenant: Tenant; readonly client: TxnClient }[];
  /** Each with a key for which it has no grant. */
  readonly confined: readonly (readonly [TxnClient, string])[];
}

export const connectClients = (cluster: SoakCluster): Clients => ({
  lists: TENANTS.flatMap((tenant) =>
    Array.from({ length: CLIENTS_PER_TENANT }, () => ({
      tenant,
      client: cluster.connect(`${tenant}-app`, tenant),
    })),
  ),
  confined: [
    [cluster.connect("blog-app", "shop"), "t0/"],
    [cluster.connect("shop-reader", "shop"), "t2/"],
  ],
});

export class Load {
  readonly lists: Readonly<Record<Tenant, Lists>>;
  /** What neither faults nor contention explain. Each has ended its client. */
  readonly errors: string[] = [];
  readonly #recorder: Recorder;
  readonly #round: number;
  readonly #stop = new AbortController();
  readonly #running: Promise<void>[] = [];
  #refusals = 0;

  constructor(round: number, clients: Clients, batches: readonly Batch[], recorder: Recorder) {
    this.#recorder = recorder;
    this.#round = round;
    setMaxListeners(0, this.#stop.signal);
    const options = { tag: `r${round}/`, marker: MARKER, mixesLevels: true };
    this.lists = { shop: new Lists(options), blog: new Lists(options) };
    for (const [i, { tenant, client }] of clients.lists.entries()) {
      const lists = this.lists[tenant];
      const isDone = (): boolean => missingKinds(lists.history).length === 0;
      const [patient, hasty] = [`${tenant}${i}.patient`, `${tenant}${i}.hasty`];
      this.#repeat(patient, together, isDone, (draw) =>
        lists.transact(client, patient, draw, LONG_TIMEOUT),
      );
      this.#repeat(
        hasty,
        togetherUnlessBusy(),
        () => true,
        (draw) => lists.transact(client, hasty, draw),
      );
    }
    for (const batch of batches) {
      const { acknowledged, plan } = batch;
      const isDone = (): boolean => batch.acknowledged > acknowledged;
      this.#repeat(plan.name, about(plan.everyMs), isDone, (draw) => batch.write(draw));
    }
    const { confined } = clients;
    this.#repeat(
      "reads without a grant",
      about(3000),
      () => this.#refusals > 0,
      (draw) => this.#readWithoutGrant(...confined[draw(confined.length)]!),
    );
  }

  /** Waits until each place has taken a write that began after this call. */
  async progress(when: string, places: readonly Place[] = PLACES): Promise<void> {
    const sinceUs = nowUs();
    for (const { tenant, prefix } of places) {
      await waitFor(`a write to ${prefix} in ${tenant} succeeds ${when}`, PATIENCE_MS, () =>
        Promise.resolve((this.lists[tenant].writtenUs.get(prefix) ?? 0) > sinceUs),
      );
    }
  }

  /** Each workload goes on until it has made progress in this round. */
  async stop(): Promise<void> {
    this.#stop.abort();
    await Promise.all(this.#running);
  }

  #repeat(
    name: string,
    pace: Pace,
    hasProgress: () => boolean,
    operation: (draw: Draw) => Promise<void>,
  ): void {
    const [draw, { signal }] = [this.#recorder.stream(`${this.#round}/${name}`), this.#stop];
    const run = async (): Promise<void> => {
      await pause(pace(draw) / 2, signal);
      while (!signal.aborted) {
        await operation(draw);
        await pause(pace(draw), signal);
      }
      for (const deadlineMs = performance.now() + PATIENCE_MS; !hasProgress();) {
        if (performance.now() > deadlineMs) throw new Error("it has made no progress");
        await operation(draw);
      }
    };
    const report = (error: unknown): void => {
      this.#recorder.note(`${name} has failed: ${String(error)}`);
      this.errors.push(`${name}: ${error instanceof Error ? error.stack : String(error)}`);
    };
    this.#running.push(run().catch(report));
  }

  async #readWithoutGrant(client: TxnClient, key: string): Promise<void> {
    try {
      await client.get(key, LONG_TIMEOUT);
    } catch (error) {
      if (!(error instanceof ClientError && error.message.includes("permission denied"))) {
        return void outcomeOf(error);
      }
      this.#refusals += 1;
      return this.#recorder.count("reads without a grant: refused");
    }
    throw new Error(`the read of ${key} was served`);
  }
}
