/**
 * The part `raft-groups`: a few stores with a few regions. Each step is a request, an operator or a
 * fault, and is followed by the probes of `probes.ts`. A run ends with a few uploads, and
 * some with the loss of replicas' data.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import { type FeatureLevel, LATEST_LEVEL, OLDEST_LEVEL } from "../../../engine/base/features.ts";
import { ZERO_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import type { Peer } from "../../../engine/protocol/gen/metapb.ts";
import { seededDraws } from "../../base/decisions/decisions.ts";
import { below, between, pick, pickWeighted, type Random, sample } from "../../base/random.ts";
import { inventoryOf } from "../../checkers/resources/inventory.ts";
import { schedule } from "../../kernel/event-queue.ts";
import type { World } from "../../kernel/world.ts";
import { type PartRun, partSetting, type Step } from "../part.ts";
import { type Action, drawSettings, faultsOf } from "./faults.ts";
import { loseData } from "./lost-data.ts";
import * as placement from "./placement.ts";
import { probeIsolation, probeLeases, probeProgress, probeReads } from "./probes.ts";
import { Register } from "./registers.ts";
import { type Node, replicasOf, type Rule, Stores, TICK_US } from "./stores.ts";
import { isReadyForUpload, upload } from "./uploads.ts";

const OPERATOR_US = 3_000_000;
/** A removed follower that hibernates asks PD after 35 election timeouts. */
const CONVERGENCE_US = 120_000_000;
const OF_UPLOADS = /^(import|incoming tables|staged|the closed|the orphan)/;

export function raftGroups(world: World): PartRun {
  const registers = Array.from("abcd", (key) => new Register(key as Key));
  // A saved schedule may name a level that is too old.
  const level = Math.max(OLDEST_LEVEL, partSetting(world, "level", LATEST_LEVEL, [OLDEST_LEVEL]));
  const starts = registers.slice(0, partSetting(world, "regions", 2, [1, 3, 4]));
  const chunkBytes = partSetting(world, "pieceBytes", world.knobs.chunkBytes, [100, 300]);
  for (const machine of world.stores)
    machine.config = { ...machine.config, region: { ...machine.config.region, chunkBytes } };
  const stores = startStores(
    world,
    level,
    starts.map(({ stored }) => stored),
  );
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
    if (below(random, 24) === 0) probeIsolation(stores, leader);
    // The probes below are expensive, so they prefer groups whose terms have drifted apart.
    const terms = stores.nodes.flatMap((node) => register.replicaOn(node)?.raft.term ?? []);
    const spread = Math.max(...terms, 0) - Math.min(...terms);
    const draw = below(random, spread > 1 ? 16 : spread === 1 ? 48 : 256);
    if (draw < 4) probeProgress(stores, registers, draw === 0);
    else if (draw === 4) converge(stores.copy(stores.nodes));
    return [kind, text];
  };
  const meanGapUs = partSetting(world, "gapUs", 200_000, [50_000, 500_000]);
  const fault = (node: Node): void => {
    const { random, timeUs, nodes } = stores;
    pick(random, actions)[1][2](pick(random, [node, pick(random, nodes)]), random);
    // Tables then travel slowly, so that an operator can run meanwhile.
    const delaysUs: Rule["delaysUs"] = (_from, _to, kind) =>
      kind.startsWith("ingest") ? pick(random, [[], [0], [0, 1], [900_000]]) : undefined;
    stores.rules.push({ untilUs: timeUs + OPERATOR_US, delaysUs });
  };
  const lossSteps = partSetting<number>(world, "lossSteps", 0, [30]);
  const finish = (): void => {
    converge(stores);
    for (const { key } of registers) {
      if (world.checks.violation !== undefined) return;
      // A leader that a fault has just isolated steps down unless it hears from its followers.
      for (let ticks = 0; ticks < 2; ticks++) stores.tick(stores.timeUs + TICK_US);
      converge(stores);
      awaitAll(stores, "does not become ready for an upload", isReadyForUpload);
      const checkReplicas = upload(stores, key, fault);
      converge(stores);
      checkReplicas();
    }
    awaitAll(stores, "keeps the remains of an upload", ({ machine }) =>
      [...inventoryOf(world, machine)].every((item) => !OF_UPLOADS.test(item)),
    );
    if (lossSteps === 0) return;
    loseData(
      stores,
      registers,
      actions.map(([, action]) => action),
      lossSteps,
    );
    converge(stores);
    probeProgress(stores, registers, false);
  };
  return { steps: 100, meanGapUs, step, finish };
}

function requestsOf(stores: Stores, registers: readonly Register[]): readonly Action[] {
  const { pd, nodes } = stores;
  const operate = (
    random: Random,
    text: string,
    next: (key: Key) => placement.Operator,
  ): string => {
    const [{ key, stored }, untilUs] = [pick(random, registers), stores.timeUs + OPERATOR_US];
    pd.operators = [...pd.operators, { key: stored, untilUs, next: next(stored) }];
    return `at ${key} ${text}`;
  };
  const write = (node: Node, random: Random): string => {
    const register = pick(random, registers);
    const leader = register.leaderIn(stores) ?? node;
    register.write(stores, leader);
    return `${register.key} on ${leader.machine.name}`;
  };
  const read = (node: Node, random: Random): string => {
    const [register, ts] = [pick(random, registers), placement.issueTimestamp(pd, stores.timeUs)];
    if (register.replicaOn(node) !== undefined)
      stores.request(node, ...register.read(stores, node, ts, { replicaRead: true }));
    return `${register.key} on ${node.machine.name}`;
  };
  const transfer = ({ machine }: Node, random: Random): string =>
    operate(random, `to ${machine.name}`, () => placement.transferTo(machine.id));
  const move = (_: Node, random: Random): string => {
    const count = between(random, 1 + below(random, 3), nodes.length);
    const ids = sample(random, nodes, count).map(({ machine }) => machine.id);
    const learners = sample(random, ids, count > 1 && below(random, 3) === 0 ? 1 : 0);
    const text = `to the store ids ${ids.join()}, with the learners [${learners.join()}]`;
    return operate(random, text, () => placement.moveTo(ids, learners, below(random, 2) === 0));
  };
  const merge = (_: Node, random: Random): string =>
    operate(random, "into a neighbour", () => placement.mergeAt(pick(random, registers).stored));
  return [
    ["write", 20, write],
    ["read", 8, read],
    ["transfer", 4, transfer],
    ["move", 3, move],
    ["split", 2, (_, random) => operate(random, "exactly", placement.splitAt)],
    ["merge", 2, merge],
    ["upgrade", 1, () => `to level ${(pd.level = Math.min(LATEST_LEVEL, pd.level + 1))}`],
  ];
}

/** Bootstraps a cluster with a region for each of `starts`, which has all its replicas. */
export function startStores(world: World, level: FeatureLevel, starts: readonly Key[]): Stores {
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
  stores.pd.operators = starts.map((key, i) => {
    const next = i === 0 ? placement.moveTo(voters, [], false) : placement.splitAt(key);
    return { key, untilUs: Infinity, next };
  });
  awaitAll(stores, "does not get its regions", () => stores.pd.operators.length === 0);
  return stores;
}

/** Without faults, each store gets exactly its replicas, and each applies its leader's log. */
function converge(stores: Stores): void {
  const { pd, nodes } = stores;
  [stores.rules, pd.operators] = [[], []];
  for (const node of nodes) node.stalledUntilUs = node.stoppedUntilUs = 0;
  awaitAll(stores, "keeps, lacks or does not update a replica", (node) =>
    hasConverged(stores, node),
  );
}

export function hasConverged({ pd, nodes }: Stores, node: Node): boolean {
  const isOwn = ({ storeId }: Peer): boolean => storeId === node.machine.id;
  const leaders = nodes.flatMap(replicasOf).filter(({ raft }) => raft.role === "leader");
  const wanted = leaders.flatMap(({ region, raft }) =>
    region.peers.filter(isOwn).map(({ id }) => `${id} ${raft.log.last} undefined`),
  );
  const held = replicasOf(node).map(
    ({ peer, applied, merge, damaged }) =>
      `${peer.id} ${applied} ${merge?.phase ?? damaged?.detail}`,
  );
  const isLed = pd.regions.every(({ id }) => leaders.some(({ region }) => region.id === id));
  return isLed && held.length === wanted.length && held.every((one) => wanted.includes(one));
}

function awaitAll(stores: Stores, problem: string, isDone: (node: Node) => boolean): void {
  const { world, nodes } = stores;
  const untilUs = stores.timeUs + CONVERGENCE_US;
  while (!nodes.every(isDone) && stores.timeUs < untilUs && world.checks.violation === undefined)
    stores.tick(stores.timeUs + TICK_US);
  for (const node of nodes) stores.verify(node, "convergence", isDone(node), problem);
}
