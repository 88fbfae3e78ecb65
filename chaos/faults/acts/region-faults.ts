/** Changes the region of a request while the request waits. The store then answers it as usual. */
import { setTimeout as sleep } from "node:timers/promises";
import { assert } from "../../../engine/base/assert.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import * as memcomparable from "../../../engine/base/memcomparable.ts";
import * as rpc from "../../../engine/protocol/gen/kvrpcpb.ts";
import { type Exchange, isSuccess } from "../../relay/exchange.ts";
import { patienceMs } from "../absorbed.ts";
import type { Kind } from "../catalog.ts";
import { keyOf } from "../text.ts";
import { contextOf } from "../traffic/targets.ts";
import type { Act, Action } from "./action.ts";

/** A part of PD's page of a region. */
interface Region {
  readonly id: number;
  readonly epoch: { readonly version: number };
  readonly peers: readonly { readonly store_id: number }[];
  readonly leader: { readonly store_id: number } | null;
}

interface Effect {
  readonly text: string;
  /** Set if only a part of the change was made, which is a fault of this kind. */
  readonly kind?: Kind;
}

/** Says what has changed, if anything has. */
type Change = (action: Action) => Promise<Effect | undefined>;

const WITHIN_MS = 5000;
/** No change takes so long. */
const MAX_WAIT_MS = 60_000;
/** `rutile/client` soon leaves a silent store that no longer leads, and cannot repeat a swap. */
const RUTILE_SWAP_WAITS_MS = 100;

export const sortedKeys = (keys: readonly Key[]): readonly Key[] =>
  [...new Set(keys)].sort((a, b) => (a < b ? -1 : 1));

/** Splits between the keys that the request reads or writes, or else at its only key. */
const splitWithin: Change = async (action) => {
  const { target, fault } = action;
  const keys = sortedKeys([...target.request.keys, ...(await scannedKeys(action))]);
  const { call, send } = target.exchange;
  const isRawKv = call.method.startsWith("Raw");
  // Under API version 2 the store encodes every border.
  const isBare = isRawKv && !target.request.prefixBytes;
  const mustEncode = isBare && (action.hasTransactions || fault.encodesBorder === true);
  const middle = keys[(keys.length - Number(mustEncode)) >> 1];
  if (!middle) return undefined;
  const key = mustEncode ? encodedAbove(middle, action.time.elapsedMs) : middle;
  const fields = { context: contextOf(target), splitKeys: [key], isRawKv };
  const sent = await send({ method: "SplitRegion", request: rpc.SplitRegionRequest.make(fields) });
  if (!sent.ok || (sent.response as rpc.SplitRegionResponse).regions.length < 2) return undefined;
  if (isBare && !mustEncode) action.noteRawBorder();
  return { text: `its region split ${mustEncode ? "above" : "at"} ${keyOf(target, middle)}` };
};

/**
 * An encoded key that lies just above a raw one. Raw keys with the same first eight bytes have none
 * between them, so each border gets a lower suffix than the last, and splits their region again.
 */
function encodedAbove(key: Key, nowMs: number): Key {
  const next = memcomparable.decodeMemcomparable(memcomparable.ceilMemcomparable(key));
  assert(next.ok, "the ceiling of a key is an encoded key");
  const suffix = memcomparable.descendingSuffix(BigInt(Math.floor(nowMs)));
  return memcomparable.encodeMemcomparable((next.key + suffix) as Key);
}

/** What a scan finds now. Any other request has none. */
async function scannedKeys({ target: { request, exchange } }: Action): Promise<readonly Key[]> {
  const scan = request.kind === "scan" ? await exchange.send(exchange.call) : undefined;
  const { pairs, kvs } = (scan?.ok ? scan.response : {}) as Record<string, readonly rpc.KvPair[]>;
  return (pairs ?? kvs ?? []).map(({ key }) => key);
}

async function regionOf({ cluster, target }: Action): Promise<Region | undefined> {
  const region = await cluster.api<Region>(`region/id/${contextOf(target)?.regionId}`);
  return region?.id === 0 ? undefined : region;
}

/** Gives PD an operator, and waits until the region shows its effect. */
const operate =
  (action: Action, operator: object, isDone: (region: Region) => boolean) =>
  async (effect: string): Promise<Effect | undefined> => {
    const { cluster } = action;
    if ((await cluster.api("operators", operator)) === undefined) return undefined;
    const holds = (): Promise<boolean> => regionOf(action).then((now) => !!now && isDone(now));
    const isComplete = await cluster.waitFor(holds, WITHIN_MS);
    return { text: isComplete ? effect : "PD began to change its region" };
  };

/** How long a request may wait for a change without failing its call. */
function longestWaitMs(exchange: Exchange): number {
  const isSwap = exchange.client === "rutile" && exchange.call.method === "RawCompareAndSwap";
  return Math.min(patienceMs(exchange), isSwap ? RUTILE_SWAP_WAITS_MS : MAX_WAIT_MS);
}

const before =
  (change: Change): Act =>
  async (action) => {
    const { target, time, record, background, forward } = action;
    let when = "before it arrived";
    let isMissed = false;
    const changing = time.during(change(action), 300).then((effect) => {
      if (effect === undefined) return undefined;
      const text = `${when}, ${effect.text}`;
      return record(() => text, { ...effect, isMissed });
    });
    background(changing);
    const timer = new AbortController();
    const waited = sleep(longestWaitMs(target.exchange), undefined, { signal: timer.signal });
    await Promise.race([changing, waited]).finally(() => timer.abort());
    when = "around its arrival";
    const outcome = await forward();
    isMissed = isSuccess(outcome);
    if (isMissed) when = "just after its answer";
    return outcome;
  };

export const splitRegion: Act = before(splitWithin);

export const merge: Act = before(async (action) => {
  const { cluster, target } = action;
  const id = contextOf(target)?.regionId;
  const sibling = async (): Promise<number | undefined> =>
    (await cluster.api<{ regions: readonly Region[] }>(`regions/sibling/${id}`))?.regions[0]?.id;
  const isAlone = (await sibling()) === undefined;
  const first = isAlone ? await splitWithin(action) : undefined;
  // A store can answer Python's scan by an outdated route only if it has seen that route in use.
  if (!isAlone) await scannedKeys(action);
  let merged: Effect | undefined;
  const hasBegun = async (): Promise<boolean> => {
    const source = await sibling();
    const version = (await regionOf(action))?.epoch.version ?? Infinity;
    const operator = { name: "merge-region", source_region_id: source, target_region_id: id };
    const merging = operate(action, operator, ({ epoch }) => epoch.version > version);
    merged = await merging(`${first ? `${first.text}, and then` : "its region"} merged`);
    return merged !== undefined;
  };
  // PD refuses the merge until it knows both halves of the split.
  await (first ? cluster.waitFor(hasBegun, WITHIN_MS) : hasBegun());
  return merged ?? (first && { ...first, kind: "split" });
});

const storesOf = (region: Region | undefined): readonly (number | undefined)[] =>
  region?.peers.map((peer) => peer.store_id) ?? [];

export const move: Act = before(async (action) => {
  const region = await regionOf(action);
  const from = region?.leader?.store_id;
  const to = (await action.cluster.storeIds()).find((one) => !storesOf(region).includes(one));
  const stores = { from_store_id: from, to_store_id: to };
  const operator = { name: "transfer-peer", region_id: region?.id, ...stores };
  const moving = operate(action, operator, (now) => !storesOf(now).includes(from));
  return moving("the leading replica of its region moved to another store");
});

export const newLeader: Act = before(async (action) => {
  const region = await regionOf(action);
  const followers = storesOf(region).filter((one) => one !== region?.leader?.store_id);
  const to = followers[action.fault.number % followers.length];
  const operator = { name: "transfer-leader", region_id: region?.id, to_store_id: to };
  const electing = operate(action, operator, ({ leader }) => leader?.store_id === to);
  return electing("its region got a new leader");
});

export const newPdLeader: Act = before(async ({ cluster }) =>
  (await cluster.api("leader/resign", {})) === undefined
    ? undefined
    : { text: "PD's leader resigned" },
);
