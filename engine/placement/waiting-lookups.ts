/**
 * Which lookups the leader holds although it could answer them.
 *
 * The problem. The clients for Rust and Python share code that drops the keys of a write whose
 * lookup has failed ten times, and then reports success. Python also drops them if it cannot make
 * its first connection to the store that a route names. A new leader knows the regions, but not
 * which stores run, so both an immediate answer and a failure can lose writes. The design note on
 * the placement driver has the table of what each client does with each answer.
 *
 * The invariants:
 *
 * 1. A missing report never makes the leader refuse a lookup.
 * 2. Until silent stores count as disconnected, such a client gets no route to a region whose
 *    voters are all silent, unless invariant 3 demands it.
 * 3. That wait uses up at most three of the client's ten attempts, so that the next leader can make
 *    it wait again. A client whose timeout is too short for that waits less.
 * 4. No other client waits for a store.
 *
 * The steps. The leader holds the lookup until a voter's store reports, or until the client gives
 * that attempt up. Before its next attempt the client reconnects, and calls `GetMembers` without a
 * deadline. The leader holds that call too, which costs the client no attempt. When the wait is
 * over, the next lookup gets a route at once.
 */
import type { Key } from "../base/bytes.ts";
import { checkCluster } from "./calls/calls.ts";
import { missingReport } from "./calls/routes.ts";
import type { PlacementConfig } from "./config.ts";
import type { Held } from "./leadership.ts";
import type { PlacementState } from "./state.ts";
import { amend, type Turn } from "./turn.ts";
import type { Caller, PlacementCall } from "./types.ts";

/** The gRPC libraries of the Rust client: tonic, and grpcio in its early releases. */
const RUST_USER_AGENT = /\b(tonic|grpc-rust)\//;

/**
 * The client reconnects at most once a second. With this timeout three attempts fail before it
 * does, so ten attempts outlast two elections. A shorter timeout would not.
 */
const LEAST_TIMEOUT_MS = 400;
/** A client with a shorter timeout waits for so many timeouts, so its fourth attempt succeeds. */
const SHORT_WAIT_TIMEOUTS = 3.5;

/** Whether `call` is a lookup, or the reconnection after one, that must wait for a report. */
export function awaitsReport({ draft, now }: Turn, waiting: Held): boolean {
  const { leadership, catalog } = draft;
  const { call } = waiting;
  if (call.method !== "GetRegion" && call.method !== "GetMembers") return false;
  if (leadership === undefined || !catalog.bootstrapped) return false;
  if (call.method === "GetRegion" && checkCluster(catalog, call) !== undefined) return false;
  const key = call.method === "GetRegion" ? call.request.regionKey : leadership.awaitedKey;
  return key !== undefined && now.monotonicMs < endOfWaitMs(draft, waiting, key);
}

/** When a held call is refused. It is later than the end of any wait for a report. */
export const longestHoldMs = (config: PlacementConfig, { caller }: PlacementCall): number =>
  config.holdMs + (isRustClient(caller) ? config.storeDisconnectedMs : 0);

/** Remembers the key of a lookup that waits for a store, so that its reconnection waits too. */
export function noteLookup(turn: Turn, call: PlacementCall): void {
  const { leadership } = turn.draft;
  if (leadership === undefined || call.method !== "GetRegion" || !waitsForStores(call)) return;
  const { regionKey } = call.request;
  if (missingReport(leadership, regionKey) === "store") amend(turn, { awaitedKey: regionKey });
}

/** The monotonic time until which the call waits for a report on the region of `key`. */
function endOfWaitMs(
  { leadership, config }: PlacementState,
  { call, sinceMs }: Held,
  key: Key,
): number {
  const missing = leadership && missingReport(leadership, key);
  if (leadership !== undefined && missing === "store" && waitsForStores(call))
    return leadership.sinceMs + config.storeDisconnectedMs;
  if (leadership !== undefined && missing === "store" && hasShortTimeout(call))
    return leadership.sinceMs + SHORT_WAIT_TIMEOUTS * call.caller!.timeoutMs;
  if (missing !== "region" || call.method !== "GetRegion") return Number.NEGATIVE_INFINITY;
  // A region is missing between the reports of a split's parts. The Rust client counts "not found"
  // as a failure and repeats it without a pause, so it waits as long as it can. The others back
  // off by themselves, and wait only to save that pause.
  return sinceMs + (isRustClient(call.caller) ? config.storeDisconnectedMs : config.holdMs / 2);
}

function waitsForStores({ method, caller }: PlacementCall): boolean {
  if (caller === undefined || !isRustClient(caller)) return false;
  // A reconnection with a deadline would fail, and the client gives up after five such failures.
  return method === "GetMembers"
    ? caller.timeoutMs === Number.POSITIVE_INFINITY
    : caller.timeoutMs >= LEAST_TIMEOUT_MS;
}

const hasShortTimeout = ({ method, caller }: PlacementCall): boolean =>
  method === "GetRegion" && isRustClient(caller) && caller!.timeoutMs < LEAST_TIMEOUT_MS;

const isRustClient = (caller: Caller | undefined): boolean =>
  caller !== undefined && RUST_USER_AGENT.test(caller.userAgent);
