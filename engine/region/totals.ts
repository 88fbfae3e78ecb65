/** What the registry derives from its replicas, so that no step has to visit them all. */
import { EMPTY_KEY, type Key } from "../base/bytes.ts";
import { isLeader } from "../raft/query.ts";
import type { Replica } from "./replica.ts";

export const sendsOf = (replica: Replica | undefined): number =>
  replica?.generation !== undefined && replica.outgoing.length > 0 ? 1 : 0;

export function pendingWritesOf(replica: Replica | undefined): number {
  if (replica === undefined || !isLeader(replica.raft)) return 0;
  let count = 0;
  for (const { callers } of replica.pending) count += callers.length;
  return count;
}

export const entriesOf = (replica: Replica | undefined): number =>
  replica === undefined ? 0 : replica.raft.log.last - replica.raft.log.base;

/** `replicas` must be in key order. */
export function boundariesOf(replicas: readonly Replica[]): readonly Key[] {
  const boundaries: Key[] = [];
  for (const { region } of replicas) {
    if (region.startKey > (boundaries.at(-1) ?? EMPTY_KEY)) boundaries.push(region.startKey);
    if (region.endKey > (boundaries.at(-1) ?? EMPTY_KEY)) boundaries.push(region.endKey);
  }
  return boundaries;
}
