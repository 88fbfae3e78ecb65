/**
 * Which messages a seed holds back: one type, often on one link, for longer than the timeouts; of
 * transactions also for longer than their locks live.
 */
import type { RaftMessage } from "../../engine/raft/types.ts";
import type { StoreMessage } from "../../engine/region/types.ts";
import type { World } from "../kernel/world.ts";
import { chance, pick, type Random } from "../base/random.ts";
import { machineCalled } from "../cluster/targets.ts";
import { addHold } from "../network/network.ts";
import { type TimedFault, lasting } from "./definition.ts";
import { describeLatency } from "../base/latency.ts";
import type { Hold } from "../network/state.ts";

/** Only messages from one server are held, where `sender` names one. */
export type HoldFaultEvent = Omit<Hold, "from" | "to"> & {
  readonly type: "hold";
  readonly sender?: string;
};

/** What servers send each other. */
type Message =
  | RaftMessage["type"]
  | Exclude<StoreMessage["type"], "raft" | "disk_full" | `destroy_range_${string}`>;

/** A record rather than a list, so that no type can be forgotten. */
const MESSAGES: { readonly [Type in Message]: true } = {
  vote_request: true,
  vote_response: true,
  append_request: true,
  append_response: true,
  heartbeat_request: true,
  heartbeat_response: true,
  snapshot: true,
  snapshot_request: true,
  snapshot_chunk: true,
  snapshot_ack: true,
  read_index_request: true,
  read_index_response: true,
  timeout_now: true,
  peer_removed: true,
  safe_timestamps: true,
  detector: true,
  merge_ready: true,
  ingest_chunk: true,
  ingest_ack: true,
  ingest_release: true,
  hibernate_request: true,
  hibernate_response: true,
  shared_ts: true,
  shared_ts_gap: true,
};

/** What only clients send. */
const RAW_CALLS = "call Raw";

export const TYPES: readonly string[] = [
  ...Object.keys(MESSAGES),
  RAW_CALLS,
  "answer Raw",
  "call RegionHeartbeat",
  "answer RegionHeartbeat",
  "call ",
];

const TRANSACTIONAL: readonly string[] = [
  "call KvPrewrite",
  "answer KvPrewrite",
  "call KvCommit",
  "answer KvCommit",
  "call KvPessimisticLock",
  "answer KvPessimisticLock",
  "call KvBatchRollback",
  "call KVPessimisticRollback",
  "call KvCheckTxnStatus",
  "call KvResolveLock",
  "call KvTxnHeartBeat",
  "call Kv",
  "answer Kv",
  "call Tso",
  "answer Tso",
];

/** Locks live three seconds at least (`client/core/txn/transaction.ts`). */
const BEYOND_LOCKS = [
  { type: "uniform", lowUs: 500_000, highUs: 4_000_000 },
  { type: "uniform", lowUs: 3_000_000, highUs: 12_000_000 },
] as const;

type HoldSpec =
  | { readonly type: "hold"; readonly types?: readonly string[] }
  | { readonly type: "hold_transactions"; readonly kinds?: readonly string[] };

/** A held message is delivered up to three times, or never. Without a list, any type is held. */
export const HOLD: TimedFault<HoldSpec, HoldFaultEvent> = {
  types: ["hold", "hold_transactions"],
  events: {
    hold: {
      messageType: "text",
      sender: "optional text",
      millionths: "number",
      delay: "any",
      maxCopies: "number",
      repeatsCalls: "flag",
    },
  },
  draw: (world, random, spec) =>
    spec.type === "hold"
      ? drawHold(world, random, spec.types)
      : drawTransactionalHold(random, spec.kinds),
  inject(world, { sender, ...hold }) {
    const from = sender === undefined ? undefined : machineCalled(world, sender)?.node;
    if (sender !== undefined && from === undefined) return undefined;
    return { end: addHold(world.network, { ...hold, from, to: undefined }) };
  },
  describe({ messageType, sender, millionths, delay, maxCopies }, lastsUs) {
    const from = sender === undefined ? "" : ` from ${sender}`;
    const phrase = millionths === 1_000_000 ? "" : `${millionths / 10_000} % of `;
    const copies = maxCopies === 1 ? "" : `, up to ${maxCopies} times`;
    return `${phrase}messages "${messageType.trim()}"${from} are held (${describeLatency(delay)})${copies} ${lasting(lastsUs)}`;
  },
};

function drawTransactionalHold(random: Random, kinds = TRANSACTIONAL): HoldFaultEvent {
  return {
    type: "hold",
    messageType: pick(random, kinds),
    millionths: pick(random, [50_000, 200_000, 600_000]),
    delay: pick(random, BEYOND_LOCKS),
    maxCopies: pick(random, [1, 1, 2, 3]),
    repeatsCalls: true,
  };
}

const DELAYS = [
  { type: "uniform", lowUs: 10_000, highUs: 2_000_000 },
  { type: "heavy_tail", minUs: 50_000, scaleUs: 300_000 },
] as const;

/** For messages that are held on purpose: until elections, and changes of members, are over. */
const LONG_DELAYS = [...DELAYS, { type: "uniform", lowUs: 1_000_000, highUs: 6_000_000 }] as const;

function drawHold(world: World, random: Random, types = TYPES): HoldFaultEvent {
  const messageType = pick(random, types);
  const oneSender = messageType !== RAW_CALLS && chance(random, 500_000);
  return {
    type: "hold",
    messageType,
    ...(oneSender ? { sender: pick(random, world.servers).name } : {}),
    millionths: pick(random, [50_000, 300_000, 1_000_000]),
    delay: pick(random, types === TYPES ? DELAYS : LONG_DELAYS),
    maxCopies: pick(random, [1, 1, 2, 3]),
    repeatsCalls: false,
  };
}
