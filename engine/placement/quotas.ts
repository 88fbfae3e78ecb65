/**
 * Refuses a call whose command would take the catalog past a limit of `limits.ts`. Near a
 * limit a call waits until earlier ones of its kind are applied, so concurrent calls cannot pass it
 * together.
 */
import type { Store } from "../protocol/gen/metapb.ts";
import type { PdMethods } from "../protocol/gen/pdpb.ts";
import { utf8Size } from "../protocol/utf8.ts";
import type { Catalog } from "./catalog/catalog.ts";
import type { Command } from "./catalog/command.ts";
import * as limits from "./limits.ts";
import type { Barrier, SafePoints } from "./safe-point.ts";
import { storeById } from "./catalog/stores.ts";
import { safePointsOf, type Scope } from "./catalog/keyspace-gc.ts";
import { listKeyspaces } from "./keyspaces/keyspaces.ts";
import type { Purpose } from "./leadership.ts";
import { withOnlineLabels } from "./catalog/policy.ts";
import type { Turn } from "./turn.ts";
import type { PlacementCall } from "./types.ts";
import { type Answer, failure, LATER, secondsOf } from "./answer.ts";

/** A refusal's cause, or how many more commands of the kind would fit after this one. */
type Room = string | number;

const BARRIER_METHODS: ReadonlySet<string> = new Set([
  "SetGCBarrier",
  "SetGlobalGCBarrier",
  "UpdateServiceGCSafePoint",
  "UpdateServiceSafePointV2",
]);
const STORE_METHODS: ReadonlySet<string> = new Set(["PutStore"]);
/** With permissions, an id begins with the name of its user. */
const WATCH_BARRIER = /^(user\/[^/]*\/)?watch-/;
/**
 * The fraction of each limit up to which watches get barriers. The rest is for backups and others.
 */
const WATCH_SHARE = 3 / 4;
const MAX_EXPIRY_COMMANDS = 256;

/** Undefined if the command may be proposed now. */
export function checkQuotas(turn: Turn, call: PlacementCall, command: Command): Answer | undefined {
  const { catalog } = turn.draft;
  let room: Room;
  let methods = STORE_METHODS;
  if (command.type === "bootstrap" || command.type === "put_store") {
    room = storeRoom(catalog, command.store);
  } else if (command.type === "safe_point") {
    room = safePointRoom(turn, command);
    methods = BARRIER_METHODS;
  } else {
    return undefined;
  }
  if (typeof room === "string")
    return failure(catalog, call.method as keyof PdMethods, "invalid_value", room);
  if (room >= turn.proposals.length + (turn.draft.leadership?.waiters.length ?? 0))
    return undefined;
  const rivals = pendingPurposes(turn).filter(
    (purpose) => purpose.type === "call" && methods.has(purpose.call.method),
  );
  return room >= rivals.length ? undefined : LATER;
}

/** Returns the purposes of the commands that are proposed and not yet applied. */
export const pendingPurposes = ({ draft, proposals }: Turn): readonly Purpose[] =>
  [...(draft.leadership?.waiters ?? []), ...proposals].map(({ purpose }) => purpose);

function storeRoom({ stores, policy }: Catalog, store: Store): Room {
  const { MAX_STORES, MAX_STORE_BYTES, MAX_ALL_STORES_BYTES, MAX_VERSION_BYTES } = limits;
  const known = storeById(stores, store.id);
  const isLong = (field: "version" | "gitHash"): boolean =>
    store[field] !== known?.[field] && utf8Size(store[field]) > MAX_VERSION_BYTES;
  if (isLong("version") || isLong("gitHash"))
    return `a store's version and build may have ${MAX_VERSION_BYTES} bytes each`;
  const bytes = Math.max(
    limits.storeBytes(store),
    limits.storeBytes(withOnlineLabels(policy, store)),
  );
  const growth = bytes - (known === undefined ? 0 : limits.storeBytes(known));
  if (growth <= 0) return Infinity;
  if (bytes > MAX_STORE_BYTES)
    return `a store's addresses and labels may have ${MAX_STORE_BYTES} bytes`;
  const remedy = "remove stores, then run rutile ctl store remove-tombstones";
  const count = known === undefined ? MAX_STORES - stores.length - 1 : Infinity;
  if (count < 0) return `at most ${MAX_STORES} stores are allowed: ${remedy}`;
  const free = MAX_ALL_STORES_BYTES - limits.allStoresBytes(stores) - growth;
  if (free >= 0) return Math.min(count, Math.floor(free / MAX_STORE_BYTES));
  return `the addresses and labels of all stores may have ${MAX_ALL_STORES_BYTES} bytes: ${remedy}`;
}

function safePointRoom(
  turn: Turn,
  { command, keyspace }: Extract<Command, { readonly type: "safe_point" }>,
): Room {
  if (command.type !== "set_barrier" && command.type !== "delete_barrier") return Infinity;
  const { catalog } = turn.draft;
  const { id, global } = command.type === "set_barrier" ? command.barrier : command;
  const { barriers } = safePointsOf(catalog, keyspace);
  if (barriers.some((other) => other.id === id && other.global === global)) return Infinity;
  if (utf8Size(id) > limits.MAX_BARRIER_ID_BYTES) {
    return `the name of a GC barrier or service safe point may have ${limits.MAX_BARRIER_ID_BYTES} bytes`;
  }
  if (command.type === "delete_barrier") return Infinity;
  const room = barrierRoom(catalog, barriers, global, WATCH_BARRIER.test(id));
  return typeof room === "string" && removeExpiredBarriers(turn) ? -1 : room;
}

function barrierRoom(
  catalog: Catalog,
  inScope: readonly Barrier[],
  global: boolean,
  isWatch: boolean,
): Room {
  const total = scopesOf(catalog).reduce((sum, [, { barriers }]) => sum + barriers.length, 0);
  const globals = global ? inScope.filter((barrier) => barrier.global).length : -Infinity;
  const counts = [
    [globals, limits.MAX_GLOBAL_BARRIERS, "global GC barriers"],
    [inScope.length, limits.MAX_SCOPE_BARRIERS, "GC barriers and service safe points of one scope"],
    [total, limits.MAX_BARRIERS, "GC barriers and service safe points"],
  ] as const;
  const share = isWatch ? WATCH_SHARE : 1;
  const full = counts.find(([count, limit]) => count >= share * limit);
  if (full === undefined)
    return Math.min(...counts.map(([count, limit]) => share * limit - count - 1));
  if (isWatch) return `a watch gets no barrier while there are ${share * full[1]} ${full[2]}`;
  return `at most ${full[1]} ${full[2]} are allowed: delete some first`;
}

/** Barriers expire only when the safe point of their scope advances. False if none is due. */
function removeExpiredBarriers(turn: Turn): boolean {
  const now = secondsOf(turn.now);
  const due = scopesOf(turn.draft.catalog).filter(([, { barriers }]) =>
    barriers.some(({ expiresAt }) => expiresAt <= now),
  );
  if (due.length === 0) return false;
  if (turn.dropped || pendingPurposes(turn).some(({ type }) => type === "expiry")) return true;
  const command = { type: "advance_transaction", target: 0n, lenient: true, now } as const;
  for (const [keyspace] of due.slice(0, MAX_EXPIRY_COMMANDS)) {
    turn.proposals.push({
      command: { type: "safe_point", command, ...(keyspace === undefined ? {} : { keyspace }) },
      purpose: { type: "expiry" },
    });
  }
  return true;
}

const scopesOf = ({ safePoints, keyspaces }: Catalog): (readonly [Scope, SafePoints])[] => [
  [undefined, safePoints],
  ...listKeyspaces(keyspaces).flatMap((one) =>
    one.safePoints === undefined ? [] : [[one.id, one.safePoints] as const],
  ),
];
