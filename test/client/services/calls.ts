/** The kinds of call that a service makes. Call `i` has keys of its own, so none conflicts. */
import type { RawClient } from "../../../engine/client/raw/raw-client.ts";
import type { ReplicaOptions } from "../../../engine/client/routing/reading.ts";
import type { ReadOptions } from "../../../engine/client/txn/snapshot.ts";
import type { TxnClient } from "../../../engine/client/txn/txn-client.ts";

export interface Clients {
  readonly raw: RawClient;
  readonly txn: TxnClient;
}

export interface CallKind {
  /** The round trips and syncs that one call waits for, at most. */
  readonly roundTrips: number;
  readonly syncs: number;
  readonly call: (clients: Clients, i: number, options: ReadOptions) => Promise<unknown>;
}

const kind = (roundTrips: number, syncs: number, call: CallKind["call"]): CallKind => ({
  roundTrips,
  syncs,
  call,
});

const get = (roundTrips: number, from: ReplicaOptions): CallKind =>
  kind(roundTrips, 0, ({ txn }, i, options) => txn.get(`a${i}`, { ...options, ...from }));

export const CALLS: Readonly<Record<string, CallKind>> = {
  "raw get": kind(1, 0, ({ raw }, i, options) => raw.get(`z${i}`, options)),
  "raw put": kind(1, 1, ({ raw }, i, options) => raw.put(`z${i}`, "v", options)),
  "raw delete": kind(1, 1, ({ raw }, i, options) => raw.delete(`z${i}`, options)),
  "raw batch put": kind(1, 1, ({ raw }, i, options) =>
    raw.batchPut(new Map([`y${i}`, `z${i}`].map((key) => [key, "v"])), options),
  ),
  "compare-and-swap": kind(1, 1, ({ raw }, i, options) =>
    raw.compareAndSwap(`z${i}`, undefined, "v", options),
  ),
  // A timestamp may wait for the request that is in flight, and so takes two round trips.
  get: get(3, {}),
  "follower get": get(3, { replicaRead: "follower" }),
  "get from any replica": get(3, { replicaRead: "any" }),
  "stale get": get(4, { staleRead: true }),
  "batch get": kind(3, 0, ({ txn }, i, options) => txn.batchGet([`a${i}`, `b${i}`], options)),
  scan: kind(3, 0, ({ txn }, i, options) => txn.scan({ prefix: `a${i}/`, ...options }).next()),
  put: kind(5, 1, ({ txn }, i, options) => txn.put(`a${i}`, "v", options)),
  transaction: kind(6, 1, ({ txn }, i, options) =>
    txn.transaction(async (t) => t.put(`a${i}`, (await t.get(`a${i}`, options)) ?? "v"), options),
  ),
  "pessimistic put": kind(8, 2, ({ txn }, i, options) =>
    txn.put(`a${i}`, "v", { ...options, pessimistic: true }),
  ),
};
