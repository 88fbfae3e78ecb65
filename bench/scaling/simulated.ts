/**
 * A simulated cluster with production's settings, in which each server has a core of its own.
 * Minutes at full speed would take hours to simulate. So the regions are spread while operations
 * cost many times as much, and the capacity is then measured at their real cost.
 */
import { setImmediate as drain } from "node:timers/promises";
import * as tree from "../../engine/base/tree.ts";
import { Cluster } from "../../client/core/routing/cluster.ts";
import { TxnClient } from "../../client/core/txn/txn-client.ts";
import { loadOf, size } from "../../engine/placement/catalog/registry.ts";
import { DEFAULT_CONFIG } from "../../engine/placement/config.ts";
import { DEFAULT_LOAD, DEFAULT_STORE } from "../../engine/store/defaults.ts";
import { calm } from "../../scenarios/calm.ts";
import { seededDraws } from "../../sim/base/decisions/decisions.ts";
import { below } from "../../sim/base/random.ts";
import { build, DEFAULT_OPTIONS } from "../../sim/build.ts";
import { watchFailures } from "../../sim/checkers/failures.ts";
import { clientState } from "../../sim/cluster/client-state.ts";
import { liveSites } from "../../sim/kernel/buggify.ts";
import { endpointsOf } from "../../sim/kernel/endpoints.ts";
import { pollUntil } from "../../sim/kernel/loop.ts";
import type { World } from "../../sim/kernel/world.ts";
import { startServers } from "../../sim/run.ts";
import type { Scenario } from "../../sim/runs/scenario.ts";
import { join } from "../../sim/workloads/async-client.ts";
import { chargeCosts } from "./costs.ts";
import {
  Callers,
  CALLERS_PER_CLIENT,
  fill,
  type Load,
  measure,
  type Measurement,
  sum,
} from "./loads.ts";
import { installRequestPath } from "./request-path.ts";

export interface Shape {
  readonly stores: number;
  /** The stores are dealt to so many nodes; 0 if each is a node. */
  readonly nodes: number;
  readonly seed: string;
}

export interface Spreading {
  /** Until the rate reached 90 % of its final value. */
  readonly seconds: number;
  /** Whether splits and moves came to an end. */
  readonly isAtRest: boolean;
  readonly failed: number;
}

/** With these factors, one region serves fewer than a hundred operations a second. */
export const COST_FACTORS: Readonly<Record<Load["operation"], number>> = {
  gets: 800,
  scans: 160,
  inserts: 300,
  updates: 220,
  transfers: 110,
};

/** Slow stores are saturated by fewer callers. */
const SLOW_CALLERS = 24;
/** The delay of a step stands for the batches of real clients. */
const TURN_DELAY_US = 500;
const SLOW_TURN_DELAY_US = 40_000;
const SLOW_TURN_REQUESTS = 10;
const INTERVAL_SECONDS = 5;
/** A cluster is at rest after so many intervals without a split or a move. */
const QUIET_INTERVALS = 4;
/** Slow stores need this long to sample enough requests for a split. */
const MIN_INTERVALS = 16;
const MAX_INTERVALS = 60;
/** Operations of each caller. */
const WARM_UP = 5;
const MEASURED = 10;

const scenarioOf = ({ stores, nodes }: Shape): Scenario => ({
  ...calm,
  name: "scaling",
  cluster: { stores: [stores], hosts: [nodes], members: [1], replicas: [3] },
  workload: { thinkMs: 1 },
  settings: "usual",
  extreme: [],
  requestPath: 0,
  knobs: { productionTimers: true, byReference: true, turnDelayUs: TURN_DELAY_US, turnUs: 1 },
  timing: { cpuFactor: 1, readUs: 0, pageCachePercent: 100 },
  checkers: [watchFailures],
});

export class SimulatedCluster {
  readonly world: World;
  readonly #clients: TxnClient[] = [];
  readonly #random: () => number;
  #factor = 1;

  constructor(shape: Shape) {
    const options = { ...DEFAULT_OPTIONS, guests: shape.stores };
    const { world } = build(scenarioOf(shape), shape.seed, () => drain(), options);
    this.world = world;
    liveSites(world).clear();
    const load = { ...DEFAULT_LOAD, lightWork: DEFAULT_LOAD.lightWork / COST_FACTORS.gets };
    // The simulated disk copies the preallocated part of a file at each write.
    const storage = { ...DEFAULT_STORE.storage, preallocateBytes: 0 };
    for (const store of world.stores) {
      store.config = { ...store.config, ...DEFAULT_STORE, load, storage, capacityBytes: 2 ** 40 };
      store.skipsTicks = true;
    }
    for (const member of world.members)
      member.config = { ...member.config, ...DEFAULT_CONFIG, schedule: {} };
    clientState(world).silenceMs = 60_000;
    chargeCosts(world, () => this.#factor);
    installRequestPath(world, () => (this.#factor === 1 ? Infinity : SLOW_TURN_REQUESTS));
    const draws = seededDraws(world.decisions, "scaling/keys");
    this.#random = () => below(draws, 2 ** 20) / 2 ** 20;
    startServers(world, world.members);
  }

  /** Starts stores, each with a client, until `count` run. The first call also writes the rows. */
  async growTo(count: number): Promise<void> {
    const { world } = this;
    const running = this.#clients.length;
    startServers(world, world.stores.slice(running, count));
    for (let i = running; i < count; i++) {
      const ports = join(world, `client ${i + 1}`);
      this.#clients.push(new TxnClient(new Cluster(ports, endpointsOf(world), "transactional")));
    }
    if (running > 0) return;
    await this.#sleep(10);
    await this.#complete(fill(this.#clients[0]!));
    await this.#sleep(10);
  }

  get regions(): number {
    return size(this.world.members[0]!.state!.leadership!.registry);
  }

  /** Counts the operators that have begun. */
  get operators(): number {
    const { totals, running } = this.world.members[0]!.state!.leadership!.scheduling;
    return running.size + sum(Array.from(tree.entries(totals), ([, count]) => count));
  }

  /** Runs the load on slow stores until the cluster is at rest. */
  async spread(load: Load, isVerbose = false): Promise<Spreading> {
    this.#slowDown(COST_FACTORS[load.operation], SLOW_TURN_DELAY_US);
    const callers = new Callers([], SLOW_CALLERS, load, this.#random);
    let started = 0;
    const rates: number[] = [];
    let quiet = 0;
    while (rates.length < MAX_INTERVALS) {
      // The callers of all clients would give one slow store a queue of many seconds.
      const wanted = Math.max(started, this.#leadingStores() + 2);
      callers.add(this.#clients.slice(started, wanted));
      started = wanted;
      const changes = this.regions + this.operators;
      const { rate, storeUs } = await this.#measure(callers, () => this.#sleep(INTERVAL_SECONDS));
      rates.push(rate);
      quiet = this.regions + this.operators === changes ? quiet + 1 : 0;
      if (quiet >= (quiet === rates.length || this.regions === 1 ? MIN_INTERVALS : QUIET_INTERVALS))
        break;
      if (!isVerbose) continue;
      const percents = storeUs.map((us) => Math.round((us * rate) / 1e4)).join(" ");
      console.log(
        `${rates.length * INTERVAL_SECONDS} s: ${Math.round(rate)}/s, ${this.regions} regions, ${this.operators} operators, % busy: ${percents}`,
      );
    }
    await this.#complete(callers.stop());
    const final = sum(rates.slice(-QUIET_INTERVALS)) / QUIET_INTERVALS;
    const seconds = INTERVAL_SECONDS * (rates.findIndex((rate) => rate >= 0.9 * final) + 1);
    return { seconds, isAtRest: quiet >= QUIET_INTERVALS, failed: callers.failed };
  }

  /** Runs the load at its real cost, too briefly for any split. */
  async capacity(load: Load, clients: number = this.#clients.length): Promise<Measurement> {
    this.#slowDown(1, TURN_DELAY_US);
    const callers = new Callers(
      this.#clients.slice(0, clients),
      CALLERS_PER_CLIENT,
      load,
      this.#random,
    );
    const untilEach = (operations: number): Promise<void> =>
      this.#until(
        () =>
          callers.succeeded + callers.failed >=
          operations * Math.max(clients, 6) * CALLERS_PER_CLIENT,
      );
    await untilEach(WARM_UP);
    const measurement = await this.#measure(callers, () => untilEach(WARM_UP + MEASURED));
    await this.#complete(callers.stop());
    return measurement;
  }

  #slowDown(factor: number, turnDelayUs: number): void {
    this.#factor = factor;
    Object.assign(this.world.knobs, { turnDelayUs });
  }

  #leadingStores(): number {
    const { registry } = this.world.members[0]!.state!.leadership!;
    return this.world.stores.filter(({ id }) => loadOf(registry, id).leaders > 0).length;
  }

  #measure(callers: Callers, wait: () => Promise<void>): Promise<Measurement> {
    const { world } = this;
    const servers = [...world.members, ...world.stores.slice(0, this.#clients.length)];
    const readTimes = (): readonly number[] => [
      world.timeUs,
      ...servers.map(({ busyUs, busyUntilUs }) => busyUs - Math.max(busyUntilUs - world.timeUs, 0)),
    ];
    return measure(callers, readTimes, wait);
  }

  #sleep(seconds: number): Promise<void> {
    const untilUs = this.world.timeUs + seconds * 1e6;
    return this.#until(() => this.world.timeUs >= untilUs);
  }

  async #complete(work: Promise<void>): Promise<void> {
    let hasEnded = false;
    await Promise.all([work.finally(() => (hasEnded = true)), this.#until(() => hasEnded)]);
  }

  async #until(isDone: () => boolean): Promise<void> {
    this.world.needsDrain = true;
    await pollUntil(this.world, isDone, this.world.knobs.turnDelayUs);
    const { violation } = this.world.checks;
    if (violation !== undefined) throw new Error(violation.text);
  }
}
