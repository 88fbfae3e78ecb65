/** The faults of stores and their network. Each ends by itself, so any step can be left out. */
import type { StoreConfig } from "../../../engine/store/types.ts";
import { LEASE_PERCENT } from "../../../engine/raft/promise.ts";
import { below, between, pick, type Random, sample } from "../../base/random.ts";
import { setDrift } from "../../clock/clock.ts";
import { type Node, PD, type Rule, type Stores } from "./stores.ts";

/** Injects a fault at `node`, and describes it. */
export type Fault = (stores: Stores, node: Node, random: Random) => string;

/** Messages by the protocol that they belong to. The first pattern matches all. */
const KINDS = [
  /./,
  /./,
  /^vote/,
  /vote/,
  /vote_response|timeout_now/,
  /timeout_now/,
  /^append/,
  /^append_re[sq]|heartbeat/,
  /^(?!hibernate)/,
  /^(?!hibernate)/,
  /response/,
  /hibernate/,
  /hibernate_response/,
  /shared_ts|safe_time/,
  /snapshot|merge|removed/,
  /read_index|heartbeat_response/,
];

/** In millionths: the fastest clock is less than a quarter faster than the slowest. */
const MAX_DRIFT = 100_000;

const durationUs = (random: Random): number =>
  between(random, 50_000, pick(random, [500_000, 2_000_000, 4_000_000, 8_000_000]));

const forMs = (us: number): string => `for ${Math.round(us / 1000)} ms`;

/** A store draws its settings at each start. */
export function drawSettings(config: StoreConfig, random: Random): StoreConfig {
  const electionMs = pick(random, [600, 1000, 1000, 1000, 2000]);
  const leaseMs = (electionMs * LEASE_PERCENT) / 100;
  const checkMs = pick(random, [2, 30, 30]) * electionMs;
  return {
    ...config,
    resolveMs: pick(random, [200, 500, 2000]),
    maxElections: pick(random, [1, 2, 256]),
    hibernation: below(random, 20) === 0 ? undefined : { idleMs: 2 * electionMs, checkMs },
    region: {
      ...config.region,
      raft: { ...config.region.raft, electionMs, leaseMs },
      retainedEntries: pick(random, [0, 3, 500]),
    },
  };
}

/** Applies `delaysUs` to some kinds of messages on some links of a store, or of all stores. */
const networkFault =
  (draw: (random: Random, stores: Stores) => () => readonly number[] | undefined): Fault =>
  (stores, { machine }, random) => {
    const { node, name, seen } = machine;
    const others = stores.nodes.map((_, i) => i).filter((i) => i !== node);
    const peers = below(random, 2) === 0 ? others : sample(random, others, 1);
    const way = pick(random, ["from", "to", "from and to", "from and to", "all"]);
    const kinds = pick(random, KINDS);
    const only = below(random, 5) === 0 ? pick(random, [undefined, ...seen.keys()]) : undefined;
    const [lastsUs, delays] = [durationUs(random), draw(random, stores)];
    const isOnLink = (from: number, to: number): boolean =>
      way === "all" ||
      (way !== "to" && from === node && peers.includes(to)) ||
      (way !== "from" && to === node && peers.includes(from));
    addRule(stores, lastsUs, (from, to, kind, region) =>
      to !== PD && isOnLink(from, to) && (only ?? region) === region && kinds.test(kind)
        ? delays()
        : undefined,
    );
    const names = peers.map((i) => i + 1);
    const links = way === "all" ? "on all links" : `${way} ${name} (peers ${names.join()})`;
    return `${kinds.source}${only === undefined ? "" : ` of region ${only}`} ${links} ${forMs(lastsUs)}`;
  };

function addRule(stores: Stores, lastsUs: number, delaysUs: Rule["delaysUs"]): void {
  stores.rules = [...stores.rules, { untilUs: stores.timeUs + lastsUs, delaysUs }];
}

/** Up to about one election timeout, or up to several. */
function lateness(random: Random, stores: Stores): () => number {
  const maxUs = pick(random, [300_000, 1_000_000, 1_000_000, 5_000_000]);
  return () => below(stores.random, maxUs);
}

export const FAULTS: Readonly<Record<string, Fault>> = {
  drop: networkFault(() => () => []),
  lose: networkFault((_, stores) => () => (below(stores.random, 2) === 0 ? [] : undefined)),
  delay: networkFault((random, stores) => {
    const late = lateness(random, stores);
    return () => [late()];
  }),
  duplicate: networkFault((random, stores) => {
    const late = lateness(random, stores);
    return () => [0, late()];
  }),
  isolate(stores, { machine: { node, name } }, random) {
    const lastsUs = durationUs(random);
    addRule(stores, lastsUs, (from, to) =>
      to !== PD && (from === node || to === node) ? [] : undefined,
    );
    return `${name} ${forMs(lastsUs)}`;
  },
  "slow PD"(stores, { machine: { node, name } }, random) {
    const [lastsUs, delays] = [durationUs(random), pick(random, [[], [300_000], [1_500_000]])];
    addRule(stores, lastsUs, (from, to) => (from === node && to === PD ? delays : undefined));
    return `for ${name} ${forMs(lastsUs)}`;
  },
  crash(stores, node, random) {
    const { machine } = node;
    const [kind, downUs] = [
      pick(random, ["power", "process"] as const),
      pick(random, [0, durationUs(random)]),
    ];
    stores.crash(node, kind, downUs);
    machine.config = drawSettings(machine.config, random);
    // A monotonic clock has another origin after each boot.
    machine.clock.shownUs = between(random, 1, 1_000_000_000);
    machine.clock.sinceUs = stores.timeUs;
    return `${kind} of ${machine.name} ${forMs(downUs)}`;
  },
  pause(stores, node, random) {
    const lastsUs = durationUs(random);
    node.stoppedUntilUs = stores.timeUs + lastsUs;
    return `${node.machine.name} ${forMs(lastsUs)}`;
  },
  "stall disk"(stores, node, random) {
    const lastsUs = durationUs(random);
    node.stalledUntilUs = stores.timeUs + lastsUs;
    return `of ${node.machine.name} ${forMs(lastsUs)}`;
  },
  drift(stores, { machine }, random) {
    const drift = pick(random, [-MAX_DRIFT, MAX_DRIFT]);
    setDrift(machine.clock, stores.timeUs, drift);
    return `of ${machine.name} by ${drift / 10_000} %`;
  },
};

/** Calls `inject` with the sender or the receiver of one of the next messages of some kind. */
export function awaitMessage(stores: Stores, random: Random, inject: (node: Node) => void): string {
  const [kinds, isAtSender] = [pick(random, KINDS), below(random, 2) === 0];
  let skipped = below(random, 4);
  addRule(stores, 3_000_000, (from, to, kind) => {
    if (to !== PD && skipped >= 0 && kinds.test(kind) && skipped-- === 0)
      inject(stores.nodes[isAtSender ? from : to]!);
    return undefined;
  });
  return `at the ${isAtSender ? "sender" : "receiver"} of ${kinds.source}`;
}
