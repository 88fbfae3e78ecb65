/** Changes the region of a request while the request waits. The store then answers it as usual. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Key } from "../../../engine/base/bytes.ts";
import { ceilMemcomparable } from "../../../engine/base/memcomparable.ts";
import * as rpc from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Exchange } from "../../relay/exchange.ts";
import { borderText } from "../text.ts";
import { contextOf } from "../traffic/targets.ts";
import type { Act, Action } from "./action.ts";

/** A part of PD's page of a region. */
interface Region {
  readonly id: number;
  readonly epoch: { readonly version: number };
  readonly peers: readonly { readonly store_id: number }[];
  readonly leader: { readonly store_id: number } | null;
}

/** Says what has changed, if anything has. */
type Change = (action: Action) => Promise<string | undefined>;

const WITHIN_MS = 5000;
/** Rust's client gives up an attempt after 2 s, and does not repeat a raw scan. */
const RUST_WAITS_MS = 1000;
/** `rutile/client` soon leaves a silent store that no longer leads, and cannot repeat a swap. */
const RUTILE_SWAP_WAITS_MS = 100;

export const sortedKeys = (keys: readonly Key[]): readonly Key[] =>
  [...new Set(keys)].sort((a, b) => (a < b ? -1 : 1));

/** Splits at the middle one of the sorted keys. Returns the new border, if there is one. */
export async function splitAt(action: Action, keys: readonly Key[]): Promise<Key | undefined> {
  const { call, send } = action.target.exchange;
  const isRawKv = call.method.startsWith("Raw");
  const middle = keys[keys.length >> 1];
  if (!middle) return undefined;
  // Under API version 2 the store encodes every border.
  const mustEncode = isRawKv && action.hasTransactions && !action.target.request.prefixBytes;
  const key = mustEncode ? ceilMemcomparable(middle) : middle;
  const fields = { context: contextOf(action.target), splitKeys: [key], isRawKv };
  const sent = await send({ method: "SplitRegion", request: rpc.SplitRegionRequest.make(fields) });
  return sent.ok && (sent.response as rpc.SplitRegionResponse).regions.length > 1 ? key : undefined;
}

/** Splits between the keys that the request reads or writes, or else at its only key. */
const splitWithin: Change = async (action) => {
  const { request, exchange } = action.target;
  const scan = request.kind === "scan" ? await exchange.send(exchange.call) : undefined;
  const { pairs, kvs } = (scan?.ok ? scan.response : {}) as Record<string, readonly rpc.KvPair[]>;
  const found = (pairs ?? kvs ?? []).map(({ key }) => key);
  const border = await splitAt(action, sortedKeys([...request.keys, ...found]));
  return border && `its region split at ${borderText(action.target, border)}`;
};

const regionOf = ({ cluster, target }: Action): Promise<Region | undefined> =>
  cluster.api<Region>(`region/id/${contextOf(target)?.regionId}`);

/** Gives PD an operator, and waits until the region shows its effect. */
const operate =
  (action: Action, operator: object, isDone: (region: Region) => boolean) =>
  async (effect: string): Promise<string | undefined> => {
    const { cluster } = action;
    if ((await cluster.api("operators", operator)) === undefined) return undefined;
    const holds = (): Promise<boolean> => regionOf(action).then((now) => !!now && isDone(now));
    return (await cluster.waitFor(holds, WITHIN_MS)) ? effect : "PD began to change its region";
  };

/** How long a request may wait for a change without failing its call; undefined for any time. */
function longestWaitMs({ client, call }: Exchange): number | undefined {
  if (client === "rust") return RUST_WAITS_MS;
  const isRutile = client === "rutile" || client === "oldRutile";
  return isRutile && call.method === "RawCompareAndSwap" ? RUTILE_SWAP_WAITS_MS : undefined;
}

const before =
  (change: Change): Act =>
  async (action) => {
    const { target, time, record, background, forward } = action;
    let when = "before it arrived";
    const changing = time.during(change(action), 300).then((effect) => {
      const text = `${when}, ${effect}`;
      return effect === undefined ? undefined : record(() => text);
    });
    background(changing);
    const waitMs = longestWaitMs(target.exchange);
    await (waitMs === undefined ? changing : Promise.race([changing, sleep(waitMs)]));
    when = "around its arrival";
    return forward();
  };

export const split: Act = before(splitWithin);

export const merge: Act = before(async (action) => {
  const { cluster, target } = action;
  const id = contextOf(target)?.regionId;
  const sibling = async (): Promise<number | undefined> =>
    (await cluster.api<{ regions: readonly Region[] }>(`regions/sibling/${id}`))?.regions[0]?.id;
  const first = (await sibling()) === undefined ? await splitWithin(action) : undefined;
  if (first) await cluster.waitFor(async () => (await sibling()) !== undefined, WITHIN_MS);
  const version = (await regionOf(action))?.epoch.version ?? Infinity;
  const operator = {
    name: "merge-region",
    source_region_id: await sibling(),
    target_region_id: id,
  };
  const merging = operate(action, operator, ({ epoch }) => epoch.version > version);
  return (await merging(`${first ? `${first}, and then` : "its region"} merged`)) ?? first;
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
  (await cluster.api("leader/resign", {})) === undefined ? undefined : "PD's leader resigned",
);
