/** Changes the region of a request while the request waits. The store then answers it as usual. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Key } from "../../engine/base/bytes.ts";
import { ceilMemcomparable } from "../../engine/base/memcomparable.ts";
import {
  type Context,
  type KvPair,
  SplitRegionRequest,
  type SplitRegionResponse,
} from "../../engine/protocol/gen/kvrpcpb.ts";
import type { Act, Action } from "./action.ts";
import type { Target } from "./choices.ts";
import { keyText } from "./transactions.ts";

/** A part of PD's page of a region. */
interface Region {
  readonly id: number;
  readonly epoch: { readonly version: number };
  readonly peers: readonly { readonly store_id: number }[];
  readonly leader: { readonly store_id: number } | null;
}

const WITHIN_MS = 5000;
const LOOK_EVERY_MS = 20;

export const contextOf = ({ exchange }: Target): Context | undefined =>
  (exchange.call.request as { readonly context?: Context }).context;

/** Returns the new border, or undefined if there was no split. */
export async function splitAt(
  { target, hasTransactions }: Action,
  wanted: Key,
): Promise<Key | undefined> {
  const { call, send } = target.exchange;
  const isRawKv = call.method.startsWith("Raw");
  const key = isRawKv && hasTransactions ? ceilMemcomparable(wanted) : wanted;
  if (key === "") return undefined;
  const request = SplitRegionRequest.make({
    context: contextOf(target),
    splitKeys: [key],
    isRawKv,
  });
  const outcome = await send({ method: "SplitRegion", request });
  return outcome.ok && (outcome.response as SplitRegionResponse).regions.length > 1
    ? key
    : undefined;
}

/** Splits between the keys that the request reads or writes, or else at its only key. */
async function splitWithin(action: Action): Promise<string | undefined> {
  const { request, exchange, txn } = action.target;
  let keys = request.kind === "commit" ? [...txn!.writes, ...request.keys] : request.keys;
  if (request.kind === "scan") {
    const outcome = await exchange.send(exchange.call);
    const { pairs, kvs } = (outcome.ok ? outcome.response : {}) as Record<
      string,
      readonly KvPair[]
    >;
    keys = [...keys, ...(pairs ?? kvs ?? []).map(({ key }) => key)];
  }
  const sorted = [...new Set(keys)].sort((a, b) => (a < b ? -1 : 1));
  const border = await splitAt(action, sorted[sorted.length >> 1]!);
  return border && `its region split at ${keyText(border)}`;
}

/** Asks until there is an answer. Undefined if none comes in time. */
async function soon<T>(look: () => Promise<T | undefined | false>): Promise<T | undefined> {
  for (const endMs = performance.now() + WITHIN_MS; performance.now() < endMs;) {
    const found = await look();
    if (found !== undefined && found !== false) return found;
    await sleep(LOOK_EVERY_MS);
  }
  return undefined;
}

const regionOf = ({ cluster, target }: Action): Promise<Region | undefined> =>
  cluster.api<Region>(`region/id/${contextOf(target)?.regionId}`);

/** Gives PD an operator, and says `done` once the region shows it. */
async function operate(
  action: Action,
  operator: object,
  isDone: (region: Region) => boolean,
  done: string,
): Promise<string | undefined> {
  if ((await action.cluster.api("operators", operator)) === undefined) return undefined;
  const finished = await soon(async () => {
    const region = await regionOf(action);
    return region !== undefined && isDone(region);
  });
  return finished
    ? done
    : `PD began an operator, which took over ${WITHIN_MS / 1000} s, so that ${done}`;
}

const before =
  (change: (action: Action) => Promise<string | undefined>): Act =>
  async (action) => {
    const effect = await action.time.during(change(action), 300);
    if (effect !== undefined) action.record(() => `before it arrived, ${effect}`);
    return action.forward();
  };

export const split: Act = before(splitWithin);

export const merge: Act = before(async (action) => {
  const id = contextOf(action.target)?.regionId;
  const sibling = async (): Promise<Region | undefined> =>
    (await action.cluster.api<{ regions: readonly Region[] }>(`regions/sibling/${id}`))?.regions[0];
  let source = await sibling();
  const first = source === undefined ? await splitWithin(action) : undefined;
  if (first !== undefined) source = await soon(sibling);
  const version = (await regionOf(action))?.epoch.version;
  if (source === undefined || version === undefined) return first;
  const operator = { name: "merge-region", source_region_id: source.id, target_region_id: id };
  const done = `${first ? `${first}, and then` : "its region"} merged with a neighbour`;
  return (await operate(action, operator, ({ epoch }) => epoch.version > version, done)) ?? first;
});

const hasPeerOn = ({ peers }: Region, store: number): boolean =>
  peers.some((peer) => peer.store_id === store);

export const move: Act = before(async (action) => {
  const region = await regionOf(action);
  const from = region?.leader?.store_id;
  if (region === undefined || from === undefined) return undefined;
  const to = (await action.cluster.storeIds()).find((store) => !hasPeerOn(region, store));
  const operator = {
    name: "transfer-peer",
    region_id: region.id,
    from_store_id: from,
    to_store_id: to,
  };
  return operate(
    action,
    operator,
    (now) => !hasPeerOn(now, from),
    "its region's leader moved its replica to another store",
  );
});

export const newLeader: Act = before(async (action) => {
  const region = await regionOf(action);
  const followers = region?.peers.filter((peer) => peer.store_id !== region.leader?.store_id) ?? [];
  const to = followers[action.fault.number % followers.length]?.store_id;
  const operator = { name: "transfer-leader", region_id: region?.id, to_store_id: to };
  return operate(
    action,
    operator,
    ({ leader }) => leader?.store_id === to,
    "its region got a new leader",
  );
});

export const newPdLeader: Act = before(async ({ cluster }) =>
  (await cluster.api("leader/resign", {})) === undefined ? undefined : "PD's leader resigned",
);
