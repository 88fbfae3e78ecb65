/**
 * Replicas lose their data amid requests and faults, while one voter keeps it. The regions must
 * keep their members and ranges meanwhile, or that last copy could be removed.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import { isVoter } from "../../../engine/raft/configuration.ts";
import { configuration } from "../../../engine/raft/query.ts";
import type { TableDamage } from "../../../engine/storage/table/types.ts";
import type { Replica } from "../../../engine/store/index.ts";
import { below, pick, pickWeighted } from "../../base/random.ts";
import { narrate } from "../../base/trace/trace.ts";
import { countOutcome } from "../../checkers/history.ts";
import { replicaIn } from "../../checkers/published-step.ts";
import type { Action } from "./faults.ts";
import { issueTimestamp } from "./placement.ts";
import { probeLeases, probeReads } from "./probes.ts";
import type { Register } from "./registers.ts";
import { type Node, type Stores, TICK_US } from "./stores.ts";

const RESHAPING = ["move", "split", "merge"];
/** The stores hold too little to have tables, so the corrupt block is in a file of this name. */
const FILE = "lost table" as TableDamage["file"];

export function loseData(
  stores: Stores,
  registers: readonly Register[],
  actions: readonly Action[],
  steps: number,
): void {
  const { world, nodes, random } = stores;
  const register = pick(random, registers);
  const lose = (node: Node): string => {
    if (register.replicaOn(node) === undefined) return `of nothing on ${node.machine.name}`;
    node.findDamage = () => damageOf(stores, node, register);
    const ts = issueTimestamp(stores.pd, stores.timeUs);
    stores.request(node, ...register.read(stores, node, ts, { replicaRead: true }));
    return `of ${register.key} at the next read on ${node.machine.name}`;
  };
  const loseSeveral = (node: Node): string => [node, pick(random, nodes)].map(lose).join(", and ");
  const disconnect = ({ machine }: Node): string => {
    if (nodes.length === 1) return "of nothing";
    const other = pick(
      random,
      nodes.filter((node) => node.machine !== machine),
    ).machine;
    if (machine.state !== undefined) machine.inbox.push({ type: "unreachable", store: other.id });
    return `from ${machine.name} to ${other.name}`;
  };
  const all: readonly Action[] = [
    ...actions.filter(([kind]) => !RESHAPING.includes(kind)),
    ["lose data", 20, loseSeveral],
    ["break connection", 4, disconnect],
  ];
  for (let step = 0; step < steps && world.checks.violation === undefined; step++) {
    const [kind, , act] = pickWeighted(
      random,
      all.map((action) => [action[1], action] as const),
    );
    narrate(world.trace, world.timeUs, "fault", `${kind} ${act(pick(random, nodes), random)}`);
    stores.settle(pick(random, [1, 3, Infinity]));
    for (const node of nodes) {
      probeLeases(stores, node);
      probeReads(stores, node, registers);
    }
    if (below(random, 2) === 0) stores.tick(stores.timeUs + TICK_US);
  }
  for (const node of nodes) node.findDamage = undefined;
}

/** Undefined unless another voter has applied as much as this replica: the log may be compacted. */
function damageOf(
  { nodes, world }: Stores,
  node: Node,
  register: Register,
): TableDamage | undefined {
  const own = register.replicaOn(node);
  if (own === undefined || own.damaged !== undefined) return undefined;
  const others = nodes.flatMap(({ machine }) =>
    machine === node.machine
      ? []
      : ((machine.state && replicaIn(machine.state, own.region.id)) ?? []),
  );
  const isCopy = ({ raft, damaged, applied }: Replica): boolean =>
    (damaged ?? raft.restoring) === undefined &&
    applied >= own.applied &&
    isVoter(configuration(raft), raft.config.id);
  if (!others.some(isCopy)) return undefined;
  const isFurther = others.some(({ damaged }) => damaged !== undefined);
  countOutcome(world, "part", isFurther ? "further lost replica" : "lost replica", "ok");
  node.machine.disk.noteHarm(FILE);
  const range = { start: register.stored, end: `${register.stored}\0` as Key };
  return {
    table: 0,
    file: FILE,
    offset: 0,
    cf: "write",
    ...range,
    reason: "corrupt",
    detail: "a simulated loss",
  };
}
