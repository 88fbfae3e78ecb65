/**
 * Compares admission with the same stores when they serve in order of arrival. Each trial runs its
 * loads twice. The first run measures how long their calls need, which gives the second its
 * deadlines. So these loads are below the capacity by construction.
 */
import { Ending } from "../../../client/core/calls/signals.ts";
import type { Clock, Priority } from "../../../client/core/ports.ts";
import { seededDraws, settle } from "../../base/decisions/decisions.ts";
import { below, between, chance, pick, type Random, shuffled } from "../../base/random.ts";
import { GRACE_US } from "../../checkers/client/ended-transactions.ts";
import {
  ARRIVAL_ORDER,
  type CallResult,
  deadlineAfter,
  ServiceChecker,
} from "../../checkers/overload/service.ts";
import { type Protocol, PROTOCOLS } from "../../cluster/service/batching.ts";
import { admissionBypass } from "../../cluster/service/observed-queue.ts";
import type { World } from "../../kernel/world.ts";
import { PATIENCE } from "../library.ts";
import { type Caller, callersOf, type Connection, type Deadline } from "./caller.ts";
import { type Kind, LARGE, RAW_WRITES, READS, TRANSACTIONS } from "./kinds.ts";
import { lowerBudget, setSlowdown } from "./slowdown.ts";

interface Load {
  readonly name: string;
  readonly connections: number;
  readonly priority: Priority;
  /** The calls take these in turn. */
  readonly kinds: readonly Kind[];
  /** Each user makes one call after another. */
  readonly users: number;
  readonly pauseMs?: number;
  /** Without it, the load lasts until the others have ended. */
  readonly calls?: number;
  readonly startMs?: number;
  /** The callers leave within this time, and tell the store nothing. Their calls may fail. */
  readonly leavesMs?: number;
  /** The load must tell the store its deadline, because low priority may otherwise wait longer. */
  readonly statesDeadline?: boolean;
  /** How long the load may take in all, as a multiple of its time in order of arrival. */
  readonly maxRatio?: number;
}

type Trial = (random: Random) => { readonly slowdown: number; readonly loads: readonly Load[] };

/** The most that one trial uses. */
export const CONNECTIONS = 6;
const PRIORITIES: readonly Priority[] = ["low", "normal", "high"];
const SCANS: readonly Kind[] = ["scan", "raw scan", "raw scan", "reverse scan", "query"];
/** A few dozen calls then fill a turn. */
const SLOW = 250;
const POLL_MS = 100;

const burst = (calls: number): Pick<Load, "users" | "calls"> => ({ users: calls, calls });

/** Another client decides how long the turns are. */
const readsBesideWriter: Trial = (random) => ({
  slowdown: 8,
  loads: [
    {
      name: "a writer",
      connections: 1,
      priority: pick(random, ["normal", "normal", "normal", "normal", "low"]),
      kinds: ["raw batch put"],
      users: 64,
    },
    {
      name: "a burst of small reads beside a writer",
      connections: between(random, 1, 4),
      priority: pick(random, ["normal", "high"]),
      kinds: [pick(random, below(random, 4) === 0 ? READS : SCANS)],
      ...burst(320),
      startMs: 100,
    },
  ],
});

/** The writer is not paced and the reads are cheap, so a limit on scans per turn would show. */
const scansBesideWriter: Trial = (random) => {
  const { slowdown, loads } = readsBesideWriter(random);
  const kind = pick(random, ["scan", "raw scan", "reverse scan"] as const);
  return {
    slowdown,
    loads: [
      { ...loads[0]!, priority: "normal" },
      { ...loads[1]!, kinds: [kind] },
    ],
  };
};

/** The other client leaves nearly all of the store to the job. */
const jobOnIdleStore: Trial = (random) => {
  const kind = pick(random, [...READS, ...RAW_WRITES, ...TRANSACTIONS, ...LARGE]);
  const users = isIn(LARGE, kind) ? 4 : isIn(TRANSACTIONS, kind) ? 12 : 32;
  return {
    slowdown: 60,
    loads: [
      {
        name: "ten calls a second",
        connections: 1,
        priority: pick(random, ["normal", "high"]),
        kinds: [pick(random, ["get", "raw get", "raw put"])],
        users: 1,
        pauseMs: 100,
      },
      {
        name: "a job beside ten calls a second",
        connections: pick(random, [1, 1, 2]),
        priority: pick(random, ["low", "low", "low", "normal"]),
        kinds: [kind],
        users,
        calls: 6 * users,
        startMs: 10,
        maxRatio: 1.6,
      },
    ],
  };
};

/** The service leaves no long gaps, but both fit the store. */
const jobBesideService: Trial = (random) => ({
  slowdown: 60,
  loads: [
    {
      name: "a busy service",
      connections: between(random, 1, 2),
      priority: pick(random, ["normal", "high"]),
      kinds: ["raw get", pick(random, ["raw get", "raw put"])],
      users: 1,
      pauseMs: between(random, 2, 8),
    },
    {
      name: "a job beside a busy service",
      connections: 1,
      priority: "low",
      kinds: [pick(random, [...READS, ...RAW_WRITES])],
      users: 32,
      calls: 64,
      startMs: 10,
      statesDeadline: true,
    },
  ],
});

/** The locks of callers that leave wait behind the burst, and their rollbacks follow. */
const burstWithLeavers: Trial = (random) => {
  const kinds = shuffled(random, [...READS, ...RAW_WRITES, ...TRANSACTIONS, ...LARGE, ...LARGE]);
  return {
    slowdown: SLOW,
    loads: [
      {
        name: "a burst of all kinds",
        connections: between(random, 1, 4),
        priority: pick(random, PRIORITIES),
        kinds,
        ...burst(2 * kinds.length),
        maxRatio: 2.5,
      },
      {
        name: "callers that leave",
        connections: 1,
        priority: pick(random, PRIORITIES),
        kinds: ["pessimistic transaction", "locking transaction", pick(random, kinds)],
        ...burst(12),
        startMs: between(random, 5, 40),
        leavesMs: 80,
      },
    ],
  };
};

/** A connection need not wait for another's backlog if it asks for less, or has priority. */
const besideBacklog: Trial = (random) => {
  const rank = below(random, 2);
  const hasPriority = below(random, 2) === 0;
  const kinds = ["raw get"] as const;
  return {
    slowdown: SLOW,
    loads: [
      { name: "a backlog", connections: 1, priority: PRIORITIES[rank]!, kinds, ...burst(300) },
      {
        name: `${hasPriority ? "a burst of higher priority" : "a few calls"} beside a backlog`,
        connections: 1,
        priority: PRIORITIES[hasPriority ? rank + 1 : rank]!,
        kinds,
        ...burst(hasPriority ? 200 : 8),
        startMs: 10,
        maxRatio: 0.75,
      },
    ],
  };
};

/** No trial is faster than the one before, whose small budget would delay it. */
const LATER_TRIALS = [jobOnIdleStore, jobBesideService, burstWithLeavers, besideBacklog];

const isIn = (kinds: readonly Kind[], kind: Kind): boolean => kinds.includes(kind);

function waysOf(load: Load): [readonly Protocol[], readonly Deadline["by"][]] {
  if (load.leavesMs !== undefined) return [["client-go", "silent"], ["signal"]];
  if (load.statesDeadline === true) return [["rutile", "client-rust"], ["option"]];
  return [PROTOCOLS, ["option", "signal", "none"]];
}

interface Assigned extends Load {
  readonly callers: readonly Caller[];
  readonly by: Deadline["by"];
}

export class Comparison {
  readonly #world: World;
  readonly #clock: Clock;
  readonly #connections: readonly Connection[];
  readonly #random: Random;
  readonly #checker: ServiceChecker;

  constructor(world: World, clock: Clock, connections: readonly Connection[], random: Random) {
    this.#world = world;
    this.#clock = clock;
    this.#connections = connections;
    this.#random = random;
    this.#checker = new ServiceChecker(world, ARRIVAL_ORDER);
  }

  async run(): Promise<void> {
    // This fills the callers' caches.
    const none = { by: "none", ms: 0 } as const;
    for (const kind of ["raw get", "batch get"] as const)
      await Promise.all(
        callersOf(this.#connections).map((one) => one.call(kind, none, this.#random)),
      );
    const { decisions } = this.#world;
    const drawn = chance(seededDraws(decisions, "knob/scansBesideWriter"), 700_000);
    const hasScans = settle<boolean>(decisions, "scansBesideWriter", drawn, false);
    for (const trial of [hasScans ? scansBesideWriter : readsBesideWriter, ...LATER_TRIALS]) {
      const { slowdown, loads } = trial(this.#random);
      await this.#slowDown(slowdown);
      await this.#compare(this.#assign(loads));
    }
    this.#checker.finish();
    setSlowdown(this.#world, 1);
  }

  async #slowDown(times: number): Promise<void> {
    if (times === this.#world.stores[0]!.cpuSlowdown) return;
    setSlowdown(this.#world, times);
    if (times < SLOW) return;
    const { normal } = this.#connections[0]!;
    normal.use("rutile");
    await lowerBudget(normal, PATIENCE.timeoutMs, this.#random);
  }

  #assign(loads: readonly Load[]): Assigned[] {
    const random = this.#random;
    const free = [...this.#connections];
    return loads.map((load) => {
      const callers = free.splice(0, load.connections).map((one) => one[load.priority]);
      const [protocols, deadlines] = waysOf(load);
      const protocol = pick(random, protocols);
      const by = pick(random, deadlines);
      for (const caller of callers) caller.use(protocol);
      const name = `${load.name} (${load.priority} priority, as ${protocol}, deadline: ${by})`;
      return { ...load, name, callers, by };
    });
  }

  async #compare(loads: readonly Assigned[]): Promise<void> {
    const bypass = admissionBypass(this.#world);
    bypass.isOn = true;
    const fromMs = this.#clock.nowMs();
    const inOrder = await this.#runAll(loads, () => undefined);
    bypass.isOn = false;
    const refusals = this.#refusals;
    // The few calls of a load in the background may have missed the longest queue.
    const usual = loads.map(({ calls }, i) => (calls === undefined ? inOrder.flat() : inOrder[i]!));
    const running = this.#runAll(loads, (i) => deadlineAfter(usual[i]!));
    const name = loads.at(-1)!.name;
    const ended = new Ending();
    void this.#clock
      .sleep(4 * (this.#clock.nowMs() - fromMs) + GRACE_US / 1000, ended)
      .then(() => this.#checker.checkEnded(name, ended.aborted));
    const admitted = await running;
    ended.abort();
    loads.forEach(({ name: load, leavesMs, maxRatio }, i) => {
      if (leavesMs === undefined) this.#checker.compare(load, usual[i]!, admitted[i]!, maxRatio);
    });
    if (loads.every(({ leavesMs }) => leavesMs === undefined))
      this.#checker.checkNormal(`in ${name}`, [], this.#refusals - refusals);
  }

  get #refusals(): number {
    return callersOf(this.#connections).reduce((sum, { refusals }) => sum + refusals, 0);
  }

  /** Returns the results of each load, when the stores have also finished the clean-ups. */
  async #runAll(
    loads: readonly Assigned[],
    deadlineMsOf: (index: number) => number | undefined,
  ): Promise<CallResult[][]> {
    const shared = { isOver: false };
    const running = loads.map((load, i) => this.#runLoad(load, deadlineMsOf(i), shared));
    await Promise.all(running.filter((_, i) => loads[i]!.calls !== undefined));
    shared.isOver = true;
    const results = await Promise.all(running);
    const untilMs = this.#clock.nowMs() + GRACE_US / 1000;
    let locked: readonly string[];
    do {
      await this.#clock.sleep(POLL_MS, undefined);
      locked = await this.#connections[0]!.normal.lockedKeys();
    } while (locked.length > 0 && this.#clock.nowMs() < untilMs);
    this.#checker.checkRemains(locked);
    return results;
  }

  async #runLoad(
    load: Assigned,
    deadlineMs: number | undefined,
    shared: { readonly isOver: boolean },
  ): Promise<CallResult[]> {
    const { callers, kinds, calls = Infinity, leavesMs, pauseMs } = load;
    const [clock, random] = [this.#clock, this.#random];
    await clock.sleep(load.startMs ?? 0, undefined);
    const firstMs = clock.nowMs();
    const results: CallResult[] = [];
    let started = 0;
    const user = async (): Promise<void> => {
      while (started < calls && !shared.isOver) {
        const caller = callers[started % callers.length]!;
        const kind = kinds[started++ % kinds.length]!;
        const ms = leavesMs === undefined ? deadlineMs : between(random, 1, leavesMs);
        const startMs = clock.nowMs() - firstMs;
        const deadline = { by: ms === undefined ? "none" : load.by, ms: ms ?? 0 };
        const error = await caller.call(kind, deadline, random);
        results.push({ kind, startMs, endMs: clock.nowMs() - firstMs, error });
        if (pauseMs !== undefined) await clock.sleep(pauseMs, undefined);
      }
    };
    await Promise.all(Array.from({ length: load.users }, user));
    return results;
  }
}
