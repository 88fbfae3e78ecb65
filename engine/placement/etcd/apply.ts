/** The log entries that change the etcd store. */
import { unreachable } from "../../base/assert.ts";
import * as tree from "../../base/tree.ts";
import type { TxnRequest, TxnResponse } from "../../protocol/gen/etcdserverpb.ts";
import { COMPACTED, exhausted, FUTURE, isError, LEASE_EXISTS, NO_LEASE } from "./errors.ts";
import type { EtcdError } from "./errors.ts";
import { MAX_LEASES } from "./limits.ts";
import { boundHistory, compactTo, deleteKeys, findLease, leaseKey, withLease } from "./store.ts";
import type { EtcdStore, Lease } from "./store.ts";
import { runTxn } from "./txn.ts";

export type EtcdCommand =
  | { readonly type: "txn"; readonly request: TxnRequest }
  | { readonly type: "compact"; readonly revision: number }
  /** With id 0 the store chooses one. */
  | { readonly type: "grant"; readonly id: bigint; readonly ttlSeconds: number }
  /** An expiry names the grant that it ends. A client's revocation has serial 0. */
  | { readonly type: "revoke"; readonly id: bigint; readonly serial: number };

export type EtcdResult =
  | { readonly type: "txn"; readonly response: TxnResponse }
  | { readonly type: "granted"; readonly lease: Lease }
  | { readonly type: "compacted" | "revoked" }
  | EtcdError;

export interface EtcdApplied {
  readonly store: EtcdStore;
  readonly result: EtcdResult;
}

export function applyEtcd(store: EtcdStore, command: EtcdCommand, clusterId: bigint): EtcdApplied {
  switch (command.type) {
    case "txn": {
      const ran = runTxn(store, command.request);
      if (isError(ran)) return { store, result: ran };
      return { store: boundHistory(ran.store), result: { type: "txn", response: ran.response } };
    }
    case "compact":
      if (command.revision <= store.compacted) return { store, result: COMPACTED };
      if (command.revision > store.revision) return { store, result: FUTURE };
      return { store: compactTo(store, command.revision), result: { type: "compacted" } };
    case "grant":
      return grant(store, command.id, command.ttlSeconds, clusterId);
    case "revoke":
      return revoke(store, command.id, command.serial);
    default:
      return unreachable(command);
  }
}

function grant(
  store: EtcdStore,
  wanted: bigint,
  ttlSeconds: number,
  clusterId: bigint,
): EtcdApplied {
  if (findLease(store, wanted) !== undefined) return { store, result: LEASE_EXISTS };
  if (store.leases.size >= MAX_LEASES) {
    return { store, result: exhausted(`the limit of ${MAX_LEASES} leases is reached`) };
  }
  // Ids differ between clusters, so a client of a replaced cluster renews nobody else's lease.
  const idOf = (serial: number): bigint => (clusterId << 9n) + BigInt(serial);
  let serial = store.lastSerial + 1;
  while (findLease(store, idOf(serial)) !== undefined) serial += 1;
  const id = wanted === 0n ? idOf(serial) : wanted;
  const lease: Lease = { id, serial, ttlSeconds, keys: tree.empty() };
  const next = withLease({ ...store, lastSerial: serial }, lease);
  return { store: next, result: { type: "granted", lease } };
}

function revoke(store: EtcdStore, id: bigint, serial: number): EtcdApplied {
  const lease = findLease(store, id);
  if (lease === undefined || (serial !== 0 && serial !== lease.serial)) {
    return { store, result: NO_LEASE };
  }
  const pairs = Array.from(tree.entries(lease.keys), ([key]) => tree.get(store.keys, key)!);
  const leases = tree.remove(store.leases, leaseKey(id));
  const next = deleteKeys({ ...store, leases }, store.revision + 1, pairs);
  return { store: boundHistory(next), result: { type: "revoked" } };
}
