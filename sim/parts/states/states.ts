/**
 * The part `rare-states` (docs/design/simulator.md#rare-states). A seed starts a few stores once,
 * and makes several short runs on them. Each run combines generated states, takes some steps in any
 * order, and ends its faults. The next one begins with whatever it has left.
 */
import { LATEST_LEVEL, OLDEST_LEVEL } from "../../../engine/base/features.ts";
import { ZERO_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import type { StoreConfig } from "../../../engine/store/types.ts";
import { decide, pickNamed } from "../../base/decisions/choices.ts";
import { seededDraws } from "../../base/decisions/decisions.ts";
import { below, pick, type Random } from "../../base/random.ts";
import { countOutcome } from "../../checkers/history.ts";
import { CHECKERS } from "../../checkers/registry.ts";
import { watchMessageVariants } from "../../checkers/variants/messages.ts";
import { watchStepVariants } from "../../checkers/variants/steps.ts";
import { splitConfig } from "../../cluster/configs.ts";
import { RUN_CONVERGED } from "../../cluster/phases.ts";
import { emit } from "../../kernel/run-state.ts";
import type { World } from "../../kernel/world.ts";
import { type PartRun, partSetting, type Step } from "../part.ts";
import { drawSettings } from "../raft/faults.ts";
import { hasConverged } from "../raft/groups.ts";
import { moveTo } from "../raft/placement.ts";
import type { Node } from "../raft/stores.ts";
import { lastBackups } from "./backups.ts";
import { Cluster } from "./cluster.ts";
import { ACTIONS, deliverSome } from "./faults.ts";
import { runWithoutFaults } from "./first-attempts.ts";
import { GENERATORS } from "./catalog.ts";
import { expireSnapshots } from "./generators.ts";
import { awaitClients, loseAfterCommit, loseStore } from "./lost-store.ts";
import { operate, RANGES } from "./placement.ts";
import { checkRawHistories } from "./raw.ts";
import { endFaults, recover } from "./recovery.ts";
import { type Run, startClient } from "./run.ts";

/** The steps of one run are its states, its actions and its end. */
const [RUNS, STATES, STEPS] = [5, 3, 12];
/** Other states have the weight 1. */
const WEIGHTS: Readonly<Record<string, number>> = {
  "interrupted work": 4,
  "logged split": 4,
  "divided ingestion": 7,
  "divided change": 3,
  "logged ingestion": 3,
  "unreported peer": 2,
};
const START_US = 30_000_000;
/** Stores remember a restart, a request for a snapshot and a full disk for up to two seconds. */
const QUIET_US = 2_200_000;

/**
 * Checkers that try variants of the first input of each kind, which costs as much as several runs.
 */
const VARIANTS = [watchMessageVariants, watchStepVariants];
export const STATE_CHECKERS: typeof CHECKERS = CHECKERS.filter((one) => !VARIANTS.includes(one));

export function rareStates(world: World): PartRun {
  const cluster = startCluster(world);
  const { nodes } = cluster;
  if (partSetting(world, "variants", false, [true, false, false]))
    for (const watch of VARIANTS) watch(world);
  const damageable = partSetting(world, "damages", false, [true, false]) ? nodes[2] : undefined;
  const losesStore = partSetting(world, "losesStore", false, [true]);
  const unheard = partSetting<string>(world, "unheardCommit", "none", ["split", "split", "merge"]);
  const actions = ACTIONS.map(
    (action) =>
      [
        action[1] * partSetting(world, action[0], 1, action[0] === "start" ? [3] : [0, 3]),
        action,
      ] as const,
  );
  let [range, node] = [RANGES[0]!, nodes[0]!];
  const step = (random: Random, number: number): Step => {
    cluster.random.reseed(random.int32(), 0);
    const place = number % STEPS;
    const prefer = <T>(all: readonly T[], one: T): (readonly [number, T])[] =>
      all.map((other) => [other === one && place > 0 ? 5 : 1, other]);
    const run: Run = {
      cluster,
      random,
      damageable,
      range: pickNamed(random, "range", prefer(RANGES, range), ({ key }) => key),
      node: pickNamed(random, "store", prefer(nodes, node), ({ machine }) => machine.name),
    };
    if (
      number === RUNS * STEPS - 1 &&
      (loseAfterCommit(run, unheard) || (losesStore && loseStore(run)))
    )
      return ["lose a store", `${cluster.lost?.machine.name}, and the others lose power`];
    if (place === STEPS - 1)
      return endRun(run, number === RUNS * STEPS - 1 || below(random, 12) === 0);
    if (place < STATES && below(random, STATES) >= place) {
      const text = generate(run);
      ({ range, node } = run);
      return ["generate", text];
    }
    const [kind, , act] = pickNamed(random, "kind", actions, ([name]) => name);
    const text = act(run);
    deliverSome(run);
    return [kind, text];
  };
  const finish = (): void => {
    const settle = (): void => (cluster.lost ? awaitClients(cluster) : recover(cluster, 0));
    settle();
    for (const own of cluster.hasFailed ? [] : RANGES) {
      const run = {
        cluster,
        random: cluster.random,
        damageable,
        range: own,
        node: own.leaderIn(cluster)!,
      };
      for (const kind of ["audit", "raw read"] as const) startClient(run, kind);
      if (lastBackups(world).has(own.key)) startClient(run, "backup");
    }
    settle();
    checkRawHistories(world);
    emit(world, RUN_CONVERGED);
  };
  return { steps: RUNS * STEPS, meanGapUs: 0, step, finish };
}

function generate(run: Run): string {
  // Otherwise the outcome below becomes the kind, and a schedule would name the state twice.
  decide(run.random, "kind", "generate", () => false);
  const name = pickNamed(
    run.random,
    "state",
    Object.keys(GENERATORS).map((one) => [WEIGHTS[one] ?? 1, one]),
  );
  // An operator of an earlier state would keep a new one waiting. Its orders stay in progress.
  run.cluster.pd.operators = [];
  const isReached = GENERATORS[name]!(run);
  countOutcome(run.cluster.world, "part", `state: ${name}`, isReached ? "ok" : "refused");
  const result = isReached ? `reached on ${run.node.machine.name}` : "not reached";
  return `${name} at ${run.range.key}: ${result}`;
}

function endRun(run: Run, recovers: boolean): Step {
  const { cluster } = run;
  if (!recovers || cluster.hasLastingFault) {
    endFaults(cluster);
    cluster.runUntil(
      (isIdle) => isIdle && RANGES.every((range) => range.leaderIn(cluster)),
      START_US,
    );
    return ["short run", "ends its faults"];
  }
  recover(cluster, QUIET_US);
  const texts = ["ends with a recovery"];
  for (let i = 0; i < 3 && !cluster.hasFailed; i++) {
    texts.push(`a run without faults ${runWithoutFaults(run)}`);
    countOutcome(cluster.world, "part", "run without faults", "ok");
  }
  return ["short run", texts.join("; ")];
}

/** Small logs, pieces and records bring the rare states within a few writes. */
function drawConfig(usual: StoreConfig, random: Random): StoreConfig {
  const config = drawSettings(usual, random);
  const { region, hibernation, load, feed, collection } = config;
  return {
    ...config,
    resolveMs: pick(random, [400, 2000]),
    ingestBytes: pick(random, [1, 1, 1, 1 << 20]),
    load: { ...load!, splitQps: 0, splitBytesPerSecond: 0 },
    feed: { ...feed, resolveMs: 200 },
    collection: { ...collection, pollMs: 600 },
    hibernation: hibernation && {
      idleMs: pick(random, [400, hibernation.idleMs]),
      checkMs: 2 * region.raft.electionMs,
    },
    region: { ...region, retainedEntries: pick(random, [0, 0, 0, 1]), maxStoreSlots: 16 },
  };
}

function startCluster(world: World): Cluster {
  // With a smaller split size of its own, a store could divide the range of a client.
  const { bytes, keys } = splitConfig(world.knobs);
  const nodes = world.stores.map((machine): Node => {
    machine.config = drawConfig(
      { ...machine.config, split: { ...machine.config.split, bytes, keys } },
      seededDraws(world.decisions, `settings/${machine.name}`),
    );
    // The first store bootstraps the cluster.
    const stoppedUntilUs = machine.node === 0 ? 0 : Infinity;
    return { machine, work: [], responses: [], stalledUntilUs: 0, stoppedUntilUs };
  });
  // A saved schedule may name a level that is too old.
  const level = Math.max(OLDEST_LEVEL, partSetting(world, "level", LATEST_LEVEL, [OLDEST_LEVEL]));
  const cluster = new Cluster(world, nodes, {
    level,
    lastId: 0,
    lastTs: ZERO_TIMESTAMP,
    regions: [],
    operators: [],
  });
  cluster.hasSlowReads = partSetting(world, "slowReads", false, [true]);
  const reach = (isDone: () => boolean): void =>
    cluster.verify(
      nodes[0]!,
      "convergence",
      cluster.runUntil(isDone, START_US),
      "does not form a cluster",
    );
  reach(() => cluster.pd.regions.length > 0);
  endFaults(cluster);
  reach(() => nodes.every(({ machine }) => machine.id !== 0));
  const voters = nodes.slice(0, world.knobs.replicas).map(({ machine }) => machine.id);
  operate(cluster, RANGES[0]!, moveTo(voters, [], true));
  reach(
    () => cluster.pd.operators.length === 0 && nodes.every((node) => hasConverged(cluster, node)),
  );
  expireSnapshots(cluster);
  return cluster;
}
