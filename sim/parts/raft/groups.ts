/**
 * The part `raft-groups`: a few stores with a few regions. Each step is a request, an operator or a
 * fault, and is followed by the probes of `probes.ts`.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import { type FeatureLevel, LATEST_LEVEL } from "../../../engine/base/features.ts";
import { ZERO_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import { seededDraws } from "../../base/decisions/decisions.ts";
import { below, between, pick, pickWeighted, type Random, sample } from "../../base/random.ts";
import { narrate } from "../../base/trace/trace.ts";
import { violated } from "../../checkers/verdict.ts";
import { schedule } from "../../kernel/event-queue.ts";
import type { World } from "../../kernel/world.ts";
import { type PartRun, partSetting, type Step } from "../part.ts";
import { awaitMessage, drawSettings, FAULTS } from "./faults.ts";
import {
  issueTimestamp,
  mergeAt,
  moveTo,
  type Operator,
  splitAt,
  transferTo,
} from "./placement.ts";
import {
  holds,
  leaderOf,
  probeIsolation,
  probeProgress,
  probeReads,
  probeVotes,
  replicasOf,
} from "./probes.ts";
import {
  acknowledge,
  commitTsOf,
  readOf,
  type Register,
  registerOf,
  writeCall,
} from "./registers.ts";
import { type Node, Stores, TICK_US } from "./stores.ts";

/** Does something about a key, perhaps at a store, and describes it. */
type Action = (register: Register, node: Node, random: Random) => string;

const OPERATOR_US = 3_000_000;
const SETUP_US = 20_000_000;

export function raftGroups(world: World): PartRun {
  const registers = Array.from("abcd", (key) => registerOf(key as Key));
  const stores = startStores(world, registers);
  const tick = (): void => {
    stores.tick(world.timeUs);
    schedule(world.queue, world.timeUs + TICK_US, { type: "action", name: "tick", run: tick });
  };
  tick();
  // Each seed leaves some kinds of steps out, and has many of others.
  const kinds = Object.entries(actionsOf(world, stores, registers)).map(
    ([kind, [weight, act]]) =>
      [weight * partSetting(world, kind, 1, [0, 0, 4]), [kind, act]] as const,
  );
  const step = (random: Random): Step => {
    stores.timeUs = world.timeUs;
    stores.random.reseed(random.int32(), 0);
    const [kind, act] = pickWeighted(random, [[1, ["wait", () => ""]], ...kinds]);
    const register = pick(random, registers);
    const [any, leader] = [pick(random, stores.nodes), leaderOf(stores, register)?.[0]];
    const text = act(register, below(random, 3) === 0 ? (leader ?? any) : any, random);
    // Some steps leave work half done for the next fault.
    stores.settle(pick(random, [1, 3, Infinity, Infinity]));
    probeVotes(world, stores);
    for (const node of stores.nodes) probeReads(world, node, registers);
    if (below(random, 8) === 0) probeIsolation(world, stores, leader ?? any);
    const isElecting = leaderOf(stores, register) === undefined;
    if (below(random, isElecting ? 8 : 64) === 0)
      probeProgress(world, stores, registers, below(random, 4) === 0);
    return [kind, text];
  };
  return { steps: 100, meanGapUs: partSetting(world, "gapUs", 200_000, [50_000, 500_000]), step };
}

function actionsOf(
  world: World,
  stores: Stores,
  registers: readonly Register[],
): Readonly<Record<string, readonly [weight: number, action: Action]>> {
  const { pd, nodes } = stores;
  const operate = ({ stored: key }: Register, next: Operator, text: string): string => {
    pd.operators = [...pd.operators, { key, untilUs: stores.timeUs + OPERATOR_US, next }];
    return text;
  };
  const write: Action = (register) => {
    const [node, replica] = leaderOf(stores, register) ?? [];
    if (node === undefined || replica === undefined) return `${register.key}, which has no leader`;
    const startTs = issueTimestamp(pd, stores.timeUs);
    stores.request(node, writeCall(register, replica, startTs), (reply) => {
      if (commitTsOf(reply) > 0n) acknowledge(world, register, startTs, commitTsOf(reply));
    });
    return `${register.key} = ${startTs} on ${node.machine.name}`;
  };
  const read: Action = (register, node) => {
    const { name } = node.machine;
    const replica = replicasOf(node).find((one) => holds(one, register));
    if (replica === undefined) return `${register.key}, which is not on ${name}`;
    const { call, check } = readOf(
      world,
      register,
      replica,
      issueTimestamp(pd, stores.timeUs),
      "replica",
    );
    stores.request(node, call, (reply) => check(reply, name));
    return `${register.key} on ${name}`;
  };
  const move: Action = (register, _, random) => {
    const chosen = sample(random, nodes, between(random, 1 + below(random, 3), nodes.length));
    const ids = chosen.map(({ machine }) => machine.id);
    const learners = sample(random, ids, ids.length > 1 && below(random, 3) === 0 ? 1 : 0);
    const voters = ids.filter((id) => !learners.includes(id));
    const text = `${register.key} to the store ids ${voters.join()} and learners [${learners.join()}]`;
    return operate(register, moveTo(voters, learners, below(random, 2) === 0), text);
  };
  const merge: Action = (register, _, random) => {
    const { key, stored } = registers[registers.indexOf(register) + below(random, 2)] ?? register;
    return operate(register, mergeAt(stored), `${register.key} across ${key}`);
  };
  const faults = Object.entries(FAULTS).map(([kind, fault]) => {
    const act: Action = (_, node, random) =>
      below(random, 2) === 0
        ? fault(stores, node, random)
        : awaitMessage(stores, random, (at) =>
            narrate(world.trace, world.timeUs, "fault", `${kind} ${fault(stores, at, random)}`),
          );
    return [kind, [kind === "drop" || kind === "crash" ? 4 : 2, act]] as const;
  });
  return {
    write: [20, write],
    read: [8, read],
    transfer: [
      4,
      (at, { machine }) => operate(at, transferTo(machine.id), `${at.key} to ${machine.name}`),
    ],
    move: [3, move],
    split: [2, (at) => operate(at, splitAt(at.stored), `at ${at.key}`)],
    merge: [2, merge],
    upgrade: [
      1,
      () => `to level ${(pd.level = Math.min(LATEST_LEVEL, pd.level + 1) as FeatureLevel)}`,
    ],
    ...Object.fromEntries(faults),
  };
}

/** Bootstraps a cluster whose regions have all their replicas. */
function startStores(world: World, registers: readonly Register[]): Stores {
  const level = partSetting<number>(world, "level", LATEST_LEVEL, [
    LATEST_LEVEL,
    LATEST_LEVEL,
    3,
    4,
  ]);
  const nodes = world.stores.map((machine): Node => {
    machine.config = drawSettings(
      machine.config,
      seededDraws(world.decisions, `settings/${machine.name}`),
    );
    return {
      machine,
      work: [],
      stalledUntilUs: 0,
      stoppedUntilUs: 3 * TICK_US * Math.sign(machine.node),
    };
  });
  const pd = {
    level: level as FeatureLevel,
    lastId: 0,
    lastTs: ZERO_TIMESTAMP,
    regions: [],
    operators: [],
  };
  const stores = new Stores(world, nodes, pd);
  const runUntil = (isDone: () => boolean): void => {
    while (!isDone() && world.checks.violation === undefined) {
      stores.tick((world.timeUs += TICK_US));
      if (world.timeUs > SETUP_US) violated(world, "convergence", "the regions do not grow", {});
    }
  };
  runUntil(() => nodes.every(({ machine }) => machine.id !== 0));
  const voters = nodes.slice(0, world.knobs.replicas).map(({ machine }) => machine.id);
  const borders = registers.slice(1, partSetting(world, "regions", 2, [1, 3, 4]));
  stores.pd.operators = [
    { key: registers[0]!.stored, untilUs: Infinity, next: moveTo(voters, [], false) },
    ...borders.map(({ stored }) => ({ key: stored, untilUs: Infinity, next: splitAt(stored) })),
  ];
  runUntil(() => stores.pd.operators.length === 0);
  return stores;
}
