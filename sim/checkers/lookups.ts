/**
 * PD's leader makes the Rust client's lookups wait for a running store without using up their ten
 * attempts, and makes no other client wait for one.
 */
import type { Key } from "../../engine/base/bytes.ts";
import * as idMap from "../../engine/base/id-map.ts";
import type { Ticket } from "../../engine/base/ids.ts";
import { itemsOf } from "../../engine/base/queue.ts";
import { isLearner } from "../../engine/placement/catalog/peer.ts";
import { byKey, loadOf } from "../../engine/placement/catalog/registry.ts";
import type { Leadership } from "../../engine/placement/leadership.ts";
import type { PlacementState } from "../../engine/placement/state.ts";
import type { Caller, PlacementCall, PlacementInput } from "../../engine/placement/types.ts";
import { applied, leaseReadIndex } from "../../engine/raft/query.ts";
import { readClock } from "../clock/clock.ts";
import { reached } from "../cluster/coverage-points.ts";
import { PLACEMENT_STEPPED } from "../kernel/events.ts";
import { on } from "../kernel/run-state.ts";
import type { World } from "../kernel/world.ts";
import { type Problem, verify } from "./published/step.ts";
import { type CheckName, checkName } from "./verdict.ts";

export const LOOKUPS: CheckName = checkName("lookups");
export const RUST_USER_AGENT = "tonic/0.10.2";

/** The other attempts are left for an outage of PD and for the next leader. */
const MAX_FAILED_ATTEMPTS = 4;

interface Lookup {
  readonly key: Key;
  readonly caller: Caller | undefined;
  readonly sinceMs: number;
}

export const isFromRust = ({ caller }: Pick<PlacementCall, "caller">): boolean =>
  caller?.userAgent === RUST_USER_AGENT;

export function watchLookups(world: World): void {
  /** The attempts of the latest lookup that have timed out at a serving leader. */
  let failed = { lookup: "", attempts: 0 };
  on(world, PLACEMENT_STEPPED, (_, { machine, before, after, inputs, effects }) => {
    const { leadership } = after;
    if (leadership === undefined || leadership.term !== before.leadership?.term) return;
    const nowMs = readClock(machine.clock, world.timeUs).monotonicMs;
    const lookups = lookupsOf(before.leadership, inputs, nowMs);
    if (lookups.size === 0) return;
    const judge = (problem: Problem): void => verify({ world, machine }, LOOKUPS, problem);
    const rustLookup = (ticket: Ticket): Lookup | undefined => {
      const lookup = lookups.get(ticket);
      return lookup?.caller?.userAgent === RUST_USER_AGENT ? lookup : undefined;
    };
    for (const effect of effects) {
      if (effect.type !== "reply" && effect.type !== "refuse") continue;
      const lookup = rustLookup(effect.ticket);
      if (lookup === undefined) continue;
      const { storeDisconnectedMs } = after.config;
      if (effect.type === "refuse")
        judge(nowMs < lookup.sinceMs + storeDisconnectedMs ? "refuses a lookup" : undefined);
      else if (nowMs < leadership.sinceMs + storeDisconnectedMs)
        judge(isSilent(leadership, lookup.key) ? "names a voter among silent ones" : undefined);
    }
    if (!serves(after, nowMs)) return;
    const isKnown = ({ key }: Lookup): boolean => byKey(leadership.registry, key) !== undefined;
    for (const input of inputs) {
      const lookup = input.type === "cancelled" ? rustLookup(input.ticket) : undefined;
      if (lookup === undefined || !isKnown(lookup)) continue;
      reached(world, "lookup waited for a store");
      const id = `${leadership.term}/${lookup.key}`;
      failed = { lookup: id, attempts: failed.lookup === id ? failed.attempts + 1 : 1 };
      const isTooMany = failed.attempts > MAX_FAILED_ATTEMPTS;
      judge(isTooMany ? `lets ${failed.attempts} attempts of one lookup time out` : undefined);
    }
    for (const { ticket, call } of itemsOf(leadership.held)) {
      const lookup = lookups.get(ticket);
      if (lookup !== undefined && !isFromRust(call))
        judge(isKnown(lookup) ? "holds the lookup of a client that needs no wait" : undefined);
    }
  });
}

/** The lookups that were held before the step, or have arrived in it. */
function lookupsOf(
  before: Leadership,
  inputs: readonly PlacementInput[],
  nowMs: number,
): Map<Ticket, Lookup> {
  const lookups = new Map<Ticket, Lookup>();
  const add = (ticket: Ticket, call: PlacementCall, sinceMs: number): void => {
    if (call.method === "GetRegion")
      lookups.set(ticket, { key: call.request.regionKey, caller: call.caller, sinceMs });
  };
  for (const { ticket, call, sinceMs } of itemsOf(before.held)) add(ticket, call, sinceMs);
  for (const input of inputs) if (input.type === "request") add(input.ticket, input.call, nowMs);
  return lookups;
}

function serves({ leadership, raft, catalog }: PlacementState, nowMs: number): boolean {
  const readIndex = leaseReadIndex(raft, nowMs);
  const isReady = leadership?.ready === true && catalog.clusterId !== undefined;
  return isReady && readIndex !== undefined && applied(raft) >= readIndex;
}

/** Whether the key's region has several voters, and the leader has heard from none of them. */
function isSilent({ registry, lastContact }: Leadership, key: Key): boolean {
  const voters = byKey(registry, key)?.region.peers.filter((peer) => !isLearner(peer)) ?? [];
  const hasReported = (store: number): boolean =>
    idMap.has(lastContact, store) || loadOf(registry, store).leaders > 0;
  return voters.length > 1 && !voters.some(({ storeId }) => hasReported(storeId));
}
