/**
 * The part `raft-groups`: a few stores with a few regions. Each step is a request, an operator or a
 * fault, and is followed by the probes of `probes.ts`.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import { LATEST_LEVEL } from "../../../engine/base/features.ts";
import { ZERO_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import { seededDraws } from "../../base/decisions/decisions.ts";
import { below, between, pick, pickWeighted, type Random, sample } from "../../base/random.ts";
import { schedule } from "../../kernel/event-queue.ts";
import type { World } from "../../kernel/world.ts";
import { type PartRun, partSetting, type Step } from "../part.ts";
import { drawSettings, faultsOf } from "./faults.ts";
import {
  issueTimestamp,
  mergeAt,
  moveTo,
  type Operator,
  splitAt,
  transferTo,
} from "./placement.ts";
import { probeIsolation, probeLeases, probeProgress, probeReads } from "./probes.ts";
import { Register } from "./registers.ts";
import { type Action, type Node, replicasOf, Stores, TICK_US } from "./stores.ts";

const OPERATOR_US = 3_000_000;
/** A removed follower that hibernates asks PD after 35 election timeouts. */
const CONVERGENCE_US = 120_000_000;

export function raftGroups(world: World): PartRun {
  const registers = Array.from("abcd", (key) => new Register(key as Key));
  const stores = startStores(world, registers);
  const tick = (): void => {
    stores.tick(world.timeUs);
    schedule(world.queue, world.timeUs + TICK_US, { type: "action", name: "tick", run: tick });
  };
  tick();
  // Each seed leaves some kinds of steps out, and has many of others.
  const actions = [...requestsOf(stores, registers), ...faultsOf(stores)].map(
    (action) => [action[1] * partSetting(world, action[0], 1, [0, 0, 4]), action] as const,
  );
  const step = (random: Random): Step => {
    stores.timeUs = world.timeUs;
    stores.random.reseed(random.int32(), 0);
    const [kind, , act] = pickWeighted<Action>(random, [[1, ["wait", 1, () => ""]], ...actions]);
    const [any, register] = [pick(random, stores.nodes), pick(random, registers)];
    const leader = register.leaderIn(stores) ?? any;
    const text = act(below(random, 3) === 0 ? leader : any, random);
    // Some steps leave work half done for the next fault.
    stores.settle(pick(random, [1, 3, Infinity, Infinity]));
    for (const node of stores.nodes) {
      probeLeases(stores, node);
      probeReads(stores, node, registers);
    }
    if (below(random, 16) === 0) probeIsolation(stores, leader);
    // This probe is dear, so it prefers groups whose terms have drifted apart.
    const terms = stores.nodes.flatMap((node) => register.replicaOn(node)?.raft.term ?? []);
    const spread = Math.max(...terms, 0) - Math.min(...terms);
    if (below(random, spread > 1 ? 4 : spread === 1 ? 16 : 64) === 0)
      probeProgress(stores, registers, below(random, 4) === 0);
    return [kind, text];
  };
  const meanGapUs = partSetting(world, "gapUs", 200_000, [50_000, 500_000]);
  return { steps: 100, meanGapUs, step, finish: () => converge(stores) };
}

function requestsOf(stores: Stores, registers: readonly Register[]): readonly Action[] {
  const { pd, nodes } = stores;
  type Keyed = (register: Register, node: Node, random: Random) => string;
  const operate = ({ stored: key }: Register, next: Operator, text: string): string => {
    pd.operators = [...pd.operators, { key, untilUs: stores.timeUs + OPERATOR_US, next }];
    return text;
  };
  const write: Keyed = (register, node) => {
    const leader = register.leaderIn(stores) ?? node;
    register.write(stores, leader);
    return `on ${leader.machine.name}`;
  };
  const read: Keyed = (register, node) => {
    const ts = issueTimestamp(pd, stores.timeUs);
    if (register.replicaOn(node) !== undefined)
      stores.request(node, ...register.read(stores, node, ts, { replicaRead: true }));
    return `on ${node.machine.name}`;
  };
  const move: Keyed = (register, _, random) => {
    const count = between(random, 1 + below(random, 3), nodes.length);
    const ids = sample(random, nodes, count).map(({ machine }) => machine.id);
    const learners = sample(random, ids, count > 1 && below(random, 3) === 0 ? 1 : 0);
    const text = `to the store ids ${ids.join()}, with the learners [${learners.join()}]`;
    return operate(register, moveTo(ids, learners, below(random, 2) === 0), text);
  };
  const keyed: readonly (readonly [string, number, Keyed])[] = [
    ["write", 20, write],
    ["read", 8, read],
    ["transfer", 4, (at, { machine }) => operate(at, transferTo(machine.id), `to ${machine.name}`)],
    ["move", 3, move],
    ["split", 2, (at) => operate(at, splitAt(at.stored), "from the keys before it")],
    [
      "merge",
      2,
      (at, _, random) => operate(at, mergeAt(pick(random, registers).stored), "into a neighbour"),
    ],
    ["upgrade", 1, () => `to level ${(pd.level = Math.min(LATEST_LEVEL, pd.level + 1))}`],
  ];
  return keyed.map(([kind, weight, act]) => [
    kind,
    weight,
    (node, random) => {
      const register = pick(random, registers);
      return `${register.key} ${act(register, node, random)}`;
    },
  ]);
}

/** Bootstraps a cluster whose regions have all their replicas. */
function startStores(world: World, registers: readonly Register[]): Stores {
  const level = partSetting(world, "level", LATEST_LEVEL, [LATEST_LEVEL, LATEST_LEVEL, 3, 4]);
  const nodes = world.stores.map((machine): Node => {
    const random = seededDraws(world.decisions, `settings/${machine.name}`);
    machine.config = drawSettings(machine.config, random);
    // The first store bootstraps the cluster.
    const stoppedUntilUs = machine.node === 0 ? 0 : 3 * TICK_US;
    return { machine, work: [], responses: [], stalledUntilUs: 0, stoppedUntilUs };
  });
  const pd = { level, lastId: 0, lastTs: ZERO_TIMESTAMP, regions: [], operators: [] };
  const stores = new Stores(world, nodes, pd);
  awaitAll(stores, "gets no id", ({ machine }) => machine.id !== 0);
  const voters = nodes.slice(0, world.knobs.replicas).map(({ machine }) => machine.id);
  stores.pd.operators = registers
    .slice(0, partSetting(world, "regions", 2, [1, 3, 4]))
    .map(({ stored: key }, i) => ({
      key,
      untilUs: Infinity,
      next: i === 0 ? moveTo(voters, [], false) : splitAt(key),
    }));
  awaitAll(stores, "does not get its regions", () => stores.pd.operators.length === 0);
  return stores;
}

/** Without faults, each store gets exactly its replicas, and each applies its leader's log. */
function converge(stores: Stores): void {
  const { pd, nodes } = stores;
  [stores.rules, pd.operators] = [[], []];
  for (const node of nodes) node.stalledUntilUs = node.stoppedUntilUs = 0;
  awaitAll(stores, "keeps, lacks or does not update a replica", (node) => {
    const own = pd.regions
      .flatMap(({ peers }) => peers)
      .filter((p) => p.storeId === node.machine.id);
    const leaders = nodes.flatMap(replicasOf).filter(({ raft }) => raft.role === "leader");
    const isCurrent = replicasOf(node).map(
      ({ peer, region, applied, merge }) =>
        merge === undefined &&
        own.some(({ id }) => id === peer.id) &&
        leaders.some(
          (leader) => leader.region.id === region.id && leader.raft.log.last === applied,
        ),
    );
    return isCurrent.length === own.length && !isCurrent.includes(false);
  });
}

function awaitAll(stores: Stores, problem: string, isDone: (node: Node) => boolean): void {
  const { world, nodes } = stores;
  const untilUs = world.timeUs + CONVERGENCE_US;
  while (!nodes.every(isDone) && world.timeUs < untilUs && world.checks.violation === undefined)
    stores.tick((world.timeUs += TICK_US));
  for (const node of nodes) stores.verify(node, "convergence", isDone(node), problem);
}
