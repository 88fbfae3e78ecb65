/**
 * Starvation: messages of one type that one node sends, or is to receive, are held for a time with
 * a heavy tail, and then come up to three times or never. One to three such lanes a run, for a
 * while or permanently. Where a fault of a scenario holds a part of many messages, this holds all
 * of a few.
 *
 * Only one end of a lane is named. The other is whoever leads, which changes: most links between
 * two given nodes carry nothing of a given type.
 */
import { drawsOf, isDrawn } from "../decisions/decisions.ts";
import { TRANSACTIONAL } from "../faults/holds.ts";
import { later } from "../faults/later.ts";
import type { World } from "../model.ts";
import type { Hold } from "../network/hold.ts";
import { nameOf } from "../names.ts";
import { below, between, chance, pick, type Random, shuffled } from "../random.ts";
import type { Scenario } from "../scenario.ts";
import { narrate } from "../trace/trace.ts";
import { isLed, laterTo, peered } from "./peers.ts";

/** How long a lane is starved, in microseconds. */
const SPANS: readonly number[] = [500_000, 3_000_000, 600_000_000];
const DELAYS: readonly Hold["delay"][] = [
  { type: "heavy_tail", minUs: 10_000, scaleUs: 50_000 },
  { type: "heavy_tail", minUs: 10_000, scaleUs: 1_000_000 },
];

const SERVERS: readonly string[] = [
  "vote_request",
  "vote_response",
  "append_request",
  "append_response",
  "heartbeat_request",
  "heartbeat_response",
];
const STORES: readonly string[] = ["call RegionHeartbeat", "answer RegionHeartbeat"];
const CLIENTS: readonly string[] = ["call ", "answer "];

/** Of these there are so few that they are starved whoever sends them. */
const RARE: ReadonlySet<string> = new Set([
  "vote_request",
  "vote_response",
  ...STORES,
  "call KvBatchRollback",
  "call KVPessimisticRollback",
  "call KvCheckTxnStatus",
  "call KvResolveLock",
  "call KvTxnHeartBeat",
]);

export function starve(world: World, scenario: Scenario): void {
  const { decisions } = world;
  if (!isDrawn(decisions, "search/hold")) return;
  const lanes = between(drawsOf(decisions, "search/hold"), 1, 3);
  for (let nth = 1; nth <= lanes; nth++) {
    const name = `search/hold/${nth}`;
    if (isDrawn(decisions, name)) begin(world, scenario, drawsOf(decisions, name));
  }
}

function begin(world: World, scenario: Scenario, random: Random): void {
  const find = drawLane(world, scenario, random);
  const lastsUs = pick(random, SPANS);
  // Some are starved from the beginning on: a new cluster is worth it.
  const atUs = chance(random, 300_000) ? 1 : below(random, scenario.safetyMs * 1000);
  const { network } = world;
  laterTo(world, atUs, find, (hold) => {
    network.holds = [...network.holds, hold];
    const who = [hold.from, hold.to]
      .map((node) => (node === undefined ? "anybody" : nameOf(world, node)))
      .join(" to ");
    const what = `messages "${hold.messageType.trim()}" from ${who} are starved`;
    narrate(world.trace, world.timeUs, "fault", what);
    later(world, lastsUs, "starvation", () => {
      network.holds = network.holds.filter((other) => other !== hold);
    });
  });
}

/** Gives the lane when it comes to that; undefined where a follower is meant and there is none. */
function drawLane(world: World, { workload }: Scenario, random: Random): () => Hold | undefined {
  const isTransactional = workload.bank + workload.recorded + workload.deleters > 0;
  const repeatsCalls = isTransactional && chance(random, 500_000);
  const peers = shuffled(random, peered(world));
  const caller = pick(random, world.clients);
  const ofServers = !repeatsCalls && peers.length > 0 && chance(random, 700_000);
  const ofOthers = chance(random, 300_000) ? STORES : CLIENTS;
  const types = ofServers ? SERVERS : repeatsCalls ? TRANSACTIONAL : ofOthers;
  const messageType = pick(random, types);
  const isSent = messageType.startsWith("call ") || messageType.endsWith("_response");
  const hold = {
    messageType,
    millionths: pick(random, [300_000, 1_000_000]),
    delay: pick(random, DELAYS),
    maxCopies: pick(random, [1, 2, 3]),
    repeatsCalls,
  };
  return () => {
    if (RARE.has(messageType)) return { ...hold, from: undefined, to: undefined };
    const one = ofServers ? peers.find((peer) => isLed(world, peer)) : caller;
    if (one === undefined) return undefined;
    return { ...hold, from: isSent ? one.node : undefined, to: isSent ? undefined : one.node };
  };
}
