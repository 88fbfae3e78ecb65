/** The faults of stores and their network. Each ends by itself, so any step can be left out. */
import { LEASE_PERCENT } from "../../../engine/raft/promise.ts";
import type { StoreConfig } from "../../../engine/store/types.ts";
import { below, between, pick, type Random, sample } from "../../base/random.ts";
import { narrate } from "../../base/trace/trace.ts";
import { setDrift } from "../../clock/clock.ts";
import { partSetting } from "../part.ts";
import { type Node, PD, type Rule, type Stores } from "./stores.ts";

/** A kind of step with its weight. It may concern `node`, and describes what it has done. */
export type Action = readonly [string, number, (node: Node, random: Random) => string];

/** Injects a fault at `node`, and describes it. */
type Fault = (node: Node, random: Random, lastsUs: number) => string;

/** Patterns of message types, by the protocol that they belong to. */
const KINDS = [
  ..."^vote vote vote_response timeout_now ^append append|heartbeat response snapshot|merge".split(
    " ",
  ),
  ..."hibernate ^(?!hibernate) hibernate_response shared_ts|safe_time read_index|heartbeat".split(
    " ",
  ),
];

/** In millionths: the fastest clock is less than a quarter faster than the slowest. */
export const MAX_DRIFT = 100_000;

/** A store draws its settings at each start. */
export function drawSettings(config: StoreConfig, random: Random): StoreConfig {
  const electionMs = pick(random, [600, 1000, 1000, 1000, 2000]);
  const leaseMs = (electionMs * LEASE_PERCENT) / 100;
  const [maxAppendBytes, maxApplyBytes] = [pick(random, [1, 1 << 20]), pick(random, [1, 1 << 20])];
  const limits = { maxAppendBytes, maxApplyBytes, maxInflightMessages: pick(random, [1, 2, 256]) };
  const raft = { ...config.region.raft, ...limits, electionMs, leaseMs };
  const checkMs = pick(random, [2, 30, 30]) * electionMs;
  return {
    ...config,
    resolveMs: pick(random, [200, 500, 2000]),
    maxElections: pick(random, [1, 2, 256]),
    hibernation: below(random, 20) === 0 ? undefined : { idleMs: 2 * electionMs, checkMs },
    region: { ...config.region, raft, retainedEntries: pick(random, [0, 3, 500]) },
  };
}

export function faultsOf(stores: Stores): readonly Action[] {
  const { world, nodes } = stores;
  // In half of the seeds, many faults concern the same protocol.
  const focus = partSetting(world, "messages", ".", KINDS);
  const kindsOf = (random: Random): RegExp => RegExp(pick(random, [focus, pick(random, KINDS)]));
  const addRule = (lastsUs: number, delaysUs: Rule["delaysUs"]): void =>
    void stores.rules.push({ untilUs: stores.timeUs + lastsUs, delaysUs });
  /** Concerns some kinds of messages on some links of a store, or on all links. */
  const onLinks =
    (delaysUs: (lateUs: number) => readonly number[] | undefined): Fault =>
    ({ machine: { node, seen } }, random, lastsUs) => {
      const others = [...nodes.keys()].filter((i) => i !== node);
      const peers = below(random, 2) === 0 ? others : sample(random, others, 1);
      const [way, kinds] = [pick(random, ["to", "from", "with", "among"]), kindsOf(random)];
      const only = below(random, 5) === 0 ? pick(random, [undefined, ...seen.keys()]) : undefined;
      const maxUs = pick(random, [300_000, 1_000_000, 1_000_000, 5_000_000]);
      const isOnLink = (from: number, to: number): boolean =>
        (way === "among" && to !== PD) ||
        (way !== "from" && from === node && peers.includes(to)) ||
        (way !== "to" && to === node && peers.includes(from));
      addRule(lastsUs, (from, to, kind, region) => {
        const applies = isOnLink(from, to) && (only ?? region) === region && kinds.test(kind);
        return applies ? delaysUs(below(stores.random, maxUs)) : undefined;
      });
      const links = `${way} stores ${way === "among" ? "of all numbers" : peers.map((i) => i + 1).join()}`;
      return `${kinds} ${links} in ${only === undefined ? "all regions" : `region ${only}`}`;
    };
  const isolate: Fault = ({ machine: { node } }, _, lastsUs) => {
    addRule(lastsUs, (from, to) => (to !== PD && (from === node || to === node) ? [] : undefined));
    return "from the other stores";
  };
  const delayPd: Fault = ({ machine: { node } }, random, lastsUs) => {
    const delaysUs = pick(random, [[], [300_000], [1_500_000]]);
    addRule(lastsUs, (from, to) => (from === node && to === PD ? delaysUs : undefined));
    return delaysUs.length === 0 ? "until its calls fail" : `by ${delaysUs[0]} us`;
  };
  const crash: Fault = (node, random, lastsUs) => {
    const [kind, downUs] = [
      pick(random, ["power", "process"] as const),
      pick(random, [0, lastsUs]),
    ];
    stores.crash(node, kind, downUs);
    node.machine.config = drawSettings(node.machine.config, random);
    // A monotonic clock has another origin after each boot.
    Object.assign(node.machine.clock, { sinceUs: stores.timeUs, shownUs: below(random, 1e9) });
    return downUs === 0 ? `${kind}, with a restart at once` : kind;
  };
  const drift: Fault = ({ machine: { clock } }, random) => {
    setDrift(clock, stores.timeUs, pick(random, [-MAX_DRIFT, MAX_DRIFT]));
    return `${clock.driftMillionths / 10_000} % from now on`;
  };
  const faults: readonly (readonly [string, number, Fault])[] = [
    ["drop", 5, onLinks(() => [])],
    ["lose", 1, onLinks((lateUs) => (lateUs % 2 === 0 ? [] : undefined))],
    ["delay", 2, onLinks((lateUs) => [lateUs])],
    ["duplicate", 2, onLinks((lateUs) => [0, lateUs])],
    ["isolate", 3, isolate],
    ["delay PD", 1, delayPd],
    ["crash", 4, crash],
    ["pause", 2, (node, _, us) => `until ${(node.stoppedUntilUs = stores.timeUs + us)} us`],
    ["stall disk", 2, (node, _, us) => `until ${(node.stalledUntilUs = stores.timeUs + us)} us`],
    ["drift", 1, drift],
  ];
  return faults.map(([kind, weight, fault]) => {
    const inject = (node: Node, random: Random): string => {
      const lastsUs = between(random, 50_000, pick(random, [0.5e6, 2e6, 4e6, 10e6]));
      return `at ${node.machine.name} (${lastsUs} us): ${fault(node, random, lastsUs)}`;
    };
    /** Half of the faults wait for a message, and hit its sender or its receiver. */
    const act = (node: Node, random: Random): string => {
      if (below(random, 2) === 0) return inject(node, random);
      const [kinds, end] = [kindsOf(random), pick(random, ["sender", "receiver"])];
      let skipped = below(random, 4);
      addRule(3_000_000, (from, to, type) => {
        if (to === PD || skipped < 0 || !kinds.test(type) || skipped-- > 0) return undefined;
        const text = inject(nodes[end === "sender" ? from : to]!, random);
        narrate(world.trace, world.timeUs, "fault", `${kind} ${text}`);
        return undefined;
      });
      return `at the ${end} of a later ${kinds}`;
    };
    return [kind, weight, act];
  });
}
