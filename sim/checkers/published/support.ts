/** A store's support renews a lease only for the followers that hibernate when it responds. */
import * as idMap from "../../../engine/base/id-map.ts";
import type { StoreId } from "../../../engine/base/ids.ts";
import type { LeaseResponse } from "../../../engine/region/lease-messages.ts";
import { storeOf } from "../../../engine/region/replica.ts";
import { groupRecord, responsesOf } from "../published-state.ts";
import { type StoreStep, verify } from "../published-step.ts";

/** Counts the response to store `to` as a heartbeat response of each of those followers. */
export function recordSupport(step: StoreStep, to: number, response: LeaseResponse): void {
  const { support, regions, rejected } = response;
  if (support === undefined) return;
  const record = (region: number, peer: number, term: number): void => {
    const sent = responsesOf(groupRecord(step.world, region), peer, term);
    sent.sentAt = Math.max(sent.sentAt, support.sentAt);
  };
  // Other inputs of the step may come before or after the request.
  for (const { replicas } of [step.before, step.after]) {
    for (const [id] of idMap.entries(replicas.activity.hibernating)) {
      const replica = idMap.get(replicas.byId, id)!;
      if (storeOf(replica, replica.raft.leader) === to)
        record(replica.region.id, replica.peer.id, replica.raft.term);
    }
  }
  // A follower may also accept an earlier request of the step, and wake after this one.
  const sent = step.effects.flatMap((e) => (e.type === "send" && e.to === to ? e.message : []));
  const earlier = sent
    .slice(0, sent.indexOf(response))
    .flatMap((message) => (message.type === "hibernate_response" ? message.regions : []))
    .filter(({ region }) => !rejected.includes(region));
  for (const { region, term } of [...regions, ...earlier]) {
    const replica = idMap.get(step.before.replicas.byId, region);
    if (replica !== undefined) record(region, replica.peer.id, term);
  }
}

/** Within an epoch, each response repeats the withdrawals that `to` has not acknowledged. */
export function checkWithdrawals(step: StoreStep, to: StoreId, response: LeaseResponse): void {
  const given = step.before.replicas.activity.contacts.get(to)?.given;
  if (given === undefined || given.withdrawn.size === 0 || given.epoch !== response.support?.epoch)
    return;
  const requests = step.inputs.flatMap((input) =>
    input.type === "received" && input.from === to && input.message.type === "hibernate_request"
      ? input.message
      : [],
  );
  for (const { region, afterResponse } of idMap.values(given.withdrawn)) {
    const mayHaveEnded = requests.some(
      ({ support, regions }) =>
        afterResponse < (support?.ackedNumber ?? 0) || regions.some((one) => one.region === region),
    );
    const isLost = !mayHaveEnded && !response.rejected.includes(region);
    const problem = `renews its support for store ${to} without its withdrawal`;
    verify(step, "store reports", isLost ? problem : undefined, region);
  }
}
