/** The kinds of call that a service makes. A call's keys begin with its `id`, so none conflicts. */
import type { RawClient } from "../../../../client/core/raw/raw-client.ts";
import type { ReplicaOptions } from "../../../../client/core/routing/reading.ts";
import type { ReadOptions } from "../../../../client/core/reads/snapshot.ts";
import type { TxnClient } from "../../../../client/core/txn/txn-client.ts";

export interface Clients {
  readonly raw: RawClient;
  readonly txn: TxnClient;
}

export interface CallKind {
  /** The round trips and syncs that one call waits for, at most. */
  readonly roundTrips: number;
  readonly syncs: number;
  readonly call: (clients: Clients, id: string, options: ReadOptions) => Promise<unknown>;
}

const kind = (roundTrips: number, syncs: number, call: CallKind["call"]): CallKind => ({
  roundTrips,
  syncs,
  call,
});

const get = (roundTrips: number, from: ReplicaOptions): CallKind =>
  kind(roundTrips, 0, ({ txn }, id, options) => txn.get(`${id}a`, { ...options, ...from }));

export const CALLS: Readonly<Record<string, CallKind>> = {
  "raw get": kind(1, 0, ({ raw }, id, options) => raw.get(`${id}z`, options)),
  "raw put": kind(1, 1, ({ raw }, id, options) => raw.put(`${id}z`, "v", options)),
  "raw delete": kind(1, 1, ({ raw }, id, options) => raw.delete(`${id}z`, options)),
  "raw batch put": kind(1, 1, ({ raw }, id, options) =>
    raw.batchPut(new Map([`${id}y`, `${id}z`].map((key) => [key, "v"])), options),
  ),
  "raw delete range": kind(1, 1, ({ raw }, id, options) =>
    raw.deleteRange(`${id}y`, `${id}z`, options),
  ),
  "compare-and-swap": kind(1, 1, ({ raw }, id, options) =>
    raw.compareAndSwap(`${id}z`, undefined, "v", options),
  ),
  // A timestamp may wait for the request that is in flight, and so takes two round trips.
  get: get(3, {}),
  "follower get": get(3, { replicaRead: "follower" }),
  "get from any replica": get(3, { replicaRead: "any" }),
  "stale get": get(4, { staleRead: true }),
  "batch get": kind(3, 0, ({ txn }, id, options) => txn.batchGet([`${id}a`, `${id}b`], options)),
  scan: kind(3, 0, ({ txn }, id, options) => txn.scan({ prefix: `${id}a/`, ...options }).next()),
  put: kind(5, 1, ({ txn }, id, options) => txn.put(`${id}a`, "v", options)),
  transaction: kind(6, 1, ({ txn }, id, options) =>
    txn.transaction(async (t) => t.put(`${id}a`, (await t.get(`${id}a`, options)) ?? "v"), options),
  ),
  "pessimistic put": kind(8, 2, ({ txn }, id, options) =>
    txn.put(`${id}a`, "v", { ...options, pessimistic: true }),
  ),
};
