/**
 * One round of the search for PD's leader, for stores and for the client library. It uses
 * callbacks, so that the simulator can run a store's search within one event.
 */
import { GetMembersRequest } from "../../../engine/protocol/gen/pdpb.ts";
import type { PdCall, PdReply } from "../../../engine/protocol/services.ts";
import { CANCELLED, DEADLINE_EXCEEDED, UNIMPLEMENTED } from "../../../engine/protocol/status.ts";
import type { Answer } from "../ports.ts";
import type { Lookup, Members } from "./members.ts";

export const NOT_PD = "not a PD endpoint, perhaps a store: GetMembers is unimplemented";
export const LOOKUP_TIMEOUT_MS = 1000;

export interface LeaderSearch {
  /** In the order in which they are asked. The list may grow during the search. */
  readonly endpoints: () => readonly string[];
  /** How many are asked at a time. */
  readonly concurrency: number;
  readonly ask: (endpoint: string, done: (lookup: Lookup) => void) => void;
}

/** Asks each endpoint once. The first that names a leader decides. */
export function searchLeader(
  { endpoints, concurrency, ask }: LeaderSearch,
  done: (leader: string | undefined, lookups: ReadonlyMap<string, Lookup>) => void,
): void {
  const asked = new Set<string>();
  const lookups = new Map<string, Lookup>();
  let isDecided = false;
  const decide = (leader: string | undefined): void => {
    if (isDecided) return;
    isDecided = true;
    done(leader, lookups);
  };
  const onLookup = (endpoint: string, lookup: Lookup): void => {
    if (isDecided) return;
    lookups.set(endpoint, lookup);
    if (lookup.type === "leader") decide(lookup.leader);
    else askMore();
  };
  const askMore = (): void => {
    for (const endpoint of endpoints()) {
      if (asked.has(endpoint) || asked.size - lookups.size >= concurrency) continue;
      asked.add(endpoint);
      ask(endpoint, (lookup) => onLookup(endpoint, lookup));
    }
    if (asked.size === lookups.size) decide(undefined);
  };
  askMore();
}

export const getMembers = (): PdCall => ({
  method: "GetMembers",
  request: GetMembersRequest.make(),
});

/** Whether a removed member, another cluster or another service may have answered `getMembers`. */
export const isSuspect = (answer: Answer<PdReply>, { type }: Lookup): boolean =>
  type !== "leader" &&
  (answer.ok || (answer.code !== DEADLINE_EXCEEDED && answer.code !== CANCELLED));

/** Reads the answer to `getMembers`, which also updates `members`. */
export function lookupOf(answer: Answer<PdReply>, members: Members): Lookup {
  if (answer.ok && answer.reply.method === "GetMembers") return members.read(answer.reply.response);
  const problem = answer.ok || answer.code === UNIMPLEMENTED ? NOT_PD : answer.message;
  return { type: "failed", problem };
}
