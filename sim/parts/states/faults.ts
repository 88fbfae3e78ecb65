/**
 * The steps that follow a generated state: deliveries in any order, timers, requests and faults.
 */
import { LATEST_LEVEL } from "../../../engine/base/features.ts";
import { tableFile } from "../../../engine/storage/table/file.ts";
import type { StoreInput } from "../../../engine/store/types.ts";
import { pickNamed } from "../../base/decisions/choices.ts";
import { below, between, pick, shuffled } from "../../base/random.ts";
import { tablesOf } from "../../checkers/named-tables.ts";
import { setDrift } from "../../clock/clock.ts";
import { HEALTHY_DISK } from "../../disk/model.ts";
import { MAX_DRIFT } from "../raft/faults.ts";
import { type Pending, SHORT_TICK_US } from "./cluster.ts";
import { OPERATORS } from "./placement.ts";
import { CLIENT_WEIGHTS, type Run, startClient, startOperator } from "./run.ts";
import { advanceSafePoint } from "./services.ts";

/** Returns a description of what it has done. */
export type Action = (run: Run) => string;

const describe = ({ kind, region, to }: Pending): string =>
  `${kind}${region === undefined ? "" : ` of region ${region}`} to ${to.machine.name}`;

/** Takes a few steps, each with any of one store's pending inputs in any order. */
export function deliverSome({ cluster, random }: Run): void {
  for (let steps = pick(random, [0, 2, 4, 8]); steps > 0 && !cluster.hasFailed; steps--) {
    const ready = shuffled(random, cluster.ready());
    const own = ready.filter(({ to }) => to === ready[0]!.to);
    if (own.length === 0) return;
    cluster.deliver(own.slice(0, pick(random, [1, 2, Infinity])));
  }
}

export function crash({ cluster, random, node }: Run, downUs: number): string {
  const kind = pick(random, ["power", "power", "process"] as const);
  cluster.crash(node, kind, downUs);
  // A monotonic clock has another origin after each boot.
  Object.assign(node.machine.clock, { sinceUs: cluster.timeUs, shownUs: below(random, 1e9) });
  return `${node.machine.name} (${kind})`;
}

const startAnyClient: Action = (run) =>
  startClient(run, pickNamed(run.random, "client", CLIENT_WEIGHTS)).name;

const readEverywhere: Action = (run) => {
  for (const node of run.cluster.nodes)
    for (const kind of ["read", "raw read"] as const) startClient({ ...run, node }, kind);
  return `${run.range.key} on all stores`;
};

/** The new operator replaces the others, as one of higher priority does. */
const order: Action = (run) => {
  const name = pickNamed(
    run.random,
    "operator",
    OPERATORS.map((one) => [1, one]),
  );
  run.cluster.pd.operators = [];
  if (!startOperator(run, name)) return "nothing";
  run.cluster.advance(SHORT_TICK_US);
  return `a ${name} at ${run.range.key}`;
};

const jump: Action = ({ cluster, random }) => {
  const us = between(random, 1, pick(random, [2e4, 2e5, 2e5, 1e6, 6e6]));
  cluster.advance(us);
  return `by ${us} us`;
};

/** A store discounts a jump of the time as its own stall, so its timeouts need regular ticks. */
const wait: Action = ({ cluster, random }) => {
  const us = pick(random, [0, 0, 0, 0, 0, 2e4, 2e4, 2e4, 2e5, 2e5, 1.2e6, 3.2e6]);
  cluster.runUntil(() => false, us);
  return `for ${us} us with deliveries in order`;
};

const releaseHold: Action = ({ cluster: { holds }, random }) => {
  if (holds.length > 0) holds.splice(below(random, holds.length), 1);
  return `and ${holds.length} remain`;
};

const lose: Action = ({ cluster, random }) => {
  const lost = shuffled(random, cluster.pending).find(
    ({ from, kind }) => from !== undefined || kind.startsWith("PD"),
  );
  if (lost === undefined) return "nothing";
  const take = (): StoreInput | undefined => {
    const input = lost.take();
    return input?.type === "placement_answer"
      ? { ...input, answer: { ok: false, reason: "unavailable" } }
      : undefined;
  };
  cluster.deliver([{ ...lost, take }]);
  cluster.pending = cluster.pending.filter((other) => other !== lost);
  if (lost.from !== undefined && below(random, 2) === 0)
    cluster.give(lost.from.machine.node, { type: "unreachable", store: lost.to.machine.id });
  return describe(lost);
};

const repeat: Action = ({ cluster, random, node }) => {
  const old = shuffled(
    random,
    [...cluster.oldMessages.values()].filter(({ to }) => to === node),
  ).slice(0, 6);
  cluster.pending.push(...old.map((one) => ({ ...one })));
  return old.map(describe).join(", ");
};

const failDisk: Action = ({ random, node: { machine } }) => {
  const { disk } = machine;
  const [text, change] = pick(random, [
    ["is full", { capacityBytes: disk.usedBytes + below(random, 30_000) }],
    ["refuses some writes", { spaceFailure: 0.3 }],
    ["fails some syncs", { syncFailure: 0.3 }],
  ] as const);
  disk.become({ ...HEALTHY_DISK, ...change });
  return `of ${machine.name} ${text}`;
};

const damage: Action = (run) => {
  const { random, damageable: node } = run;
  if (node === undefined) return "nothing";
  const { disk, name, tables } = node.machine;
  const table = shuffled(random, tablesOf(node.machine)).find(
    ({ number, size }) => disk.synced(tableFile(number)) && disk.size(tableFile(number)) === size,
  );
  if (table === undefined) return "nothing";
  disk.flip(tableFile(table.number), below(random, table.size), 1);
  tables.clear();
  run.cluster.hasLastingFault = true;
  readEverywhere(run);
  return `table ${table.number} of ${name}`;
};

const drain: Action = ({ cluster, node: { machine } }) => {
  cluster.give(machine.node, { type: "drain" });
  return machine.name;
};

const drift: Action = ({ cluster, random, node: { machine } }) => {
  cluster.hasLastingFault = true;
  setDrift(machine.clock, cluster.timeUs, pick(random, [-MAX_DRIFT, MAX_DRIFT]));
  return `of ${machine.name} by ${machine.clock.driftMillionths / 10_000} %`;
};

const collect: Action = ({ cluster }) => {
  advanceSafePoint(cluster);
  return `up to ${cluster.pd.gcState?.gcSafePoint}`;
};

export const ACTIONS: readonly (readonly [name: string, weight: number, action: Action])[] = [
  ["start", 16, startAnyClient],
  ["read", 12, readEverywhere],
  ["order", 10, order],
  ["advance time", 8, jump],
  ["wait", 10, wait],
  ["release a hold", 10, releaseHold],
  ["lose", 4, lose],
  ["repeat", 6, repeat],
  ["crash", 5, (run) => crash(run, pick(run.random, [0, 0, 0, 2e6]))],
  ["crash all", 1, (run) => run.cluster.nodes.map((node) => crash({ ...run, node }, 0)).join(", ")],
  ["disk", 2, failDisk],
  ["damage", 3, damage],
  ["drain", 1, drain],
  ["drift", 1, drift],
  ["collect", 3, collect],
  [
    "upgrade",
    1,
    ({ cluster: { pd } }) => `to level ${(pd.level = Math.min(LATEST_LEVEL, pd.level + 1))}`,
  ],
];
