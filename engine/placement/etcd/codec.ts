/**
 * The etcd store and its commands as wire data. Requests, keys and events are etcd's protobuf.
 *
 *   txn      [0, TxnRequest]       grant   [2, lease id, TTL in seconds]
 *   compact  [1, revision]         revoke  [3, lease id, serial]
 *
 * Catalog sections, in this order, absent until the first command:
 *
 *   etcd          [revision, compacted, last serial]
 *   etcd_leases   [[id, serial, TTL in seconds], …]
 *   etcd_keys     [KeyValue, …]
 *   etcd_history  [Event, …]
 */
import { unreachable } from "../../base/assert.ts";
import type { Key } from "../../base/bytes.ts";
import * as tree from "../../base/tree.ts";
import {
  expectBigint,
  expectBytes,
  expectCount,
  expectList,
  expectTuple,
  malformed,
} from "../../base/wire.ts";
import type { MessageCodec } from "../../protocol/codec.ts";
import { TxnRequest } from "../../protocol/gen/etcdserverpb.ts";
import { Event, KeyValue } from "../../protocol/gen/mvccpb.ts";
import type { EtcdCommand } from "./apply.ts";
import { emptyStore, type EtcdStore, withEvent, withLease, withPair } from "./store.ts";

export interface EtcdSection {
  readonly name: string;
  readonly page: (store: EtcdStore, from: Key, maxBytes: number) => { data: unknown; next?: Key };
  readonly load: (store: EtcdStore | undefined, data: unknown) => EtcdStore;
}

const LEASE_BYTES = 24;

export const ETCD_SECTIONS: readonly EtcdSection[] = [
  {
    name: "etcd",
    page: ({ revision, compacted, lastSerial }) => ({ data: [revision, compacted, lastSerial] }),
    load(_, data) {
      const [revision, compacted, lastSerial] = expectTuple(data, 3, "etcd");
      return {
        ...emptyStore(),
        revision: expectCount(revision, "revision"),
        compacted: expectCount(compacted, "compacted revision"),
        lastSerial: expectCount(lastSerial, "lease serial"),
      };
    },
  },
  pagedSection(
    "etcd_leases",
    (store) => store.leases,
    ({ id, serial, ttlSeconds }) => [BigInt.asUintN(64, id), serial, ttlSeconds],
    (store, item) => {
      const [id, serial, ttl] = expectTuple(item, 3, "lease");
      return withLease(store, {
        id: readLeaseId(id),
        serial: expectCount(serial, "lease serial"),
        ttlSeconds: expectCount(ttl, "TTL"),
        keys: tree.empty(),
      });
    },
  ),
  pagedSection(
    "etcd_keys",
    (store) => store.keys,
    (pair) => KeyValue.encode(pair),
    (store, item) => withPair(store, readCopy(KeyValue, item)),
  ),
  pagedSection(
    "etcd_history",
    (store) => store.history,
    (event) => Event.encode(event),
    (store, item) => {
      const { type, kv, prevKv } = readCopy(Event, item);
      if (kv === undefined || kv.modRevision < 1) return malformed("an event has no revision");
      return withEvent(store, { type, kv, prevKv });
    },
  ),
];

export function etcdCommandTuple(command: EtcdCommand): readonly unknown[] {
  switch (command.type) {
    case "txn":
      return [0, TxnRequest.encode(command.request)];
    case "compact":
      return [1, command.revision];
    case "grant":
      return [2, BigInt.asUintN(64, command.id), command.ttlSeconds];
    case "revoke":
      return [3, BigInt.asUintN(64, command.id), command.serial];
    default:
      return unreachable(command);
  }
}

export function readEtcdCommand(value: unknown): EtcdCommand {
  const tag = expectCount(Array.isArray(value) ? value[0] : undefined, "etcd command");
  const [, a, b] = expectTuple(value, tag < 2 ? 2 : 3, "etcd command");
  switch (tag) {
    case 0:
      return { type: "txn", request: readCopy(TxnRequest, a) };
    case 1:
      return { type: "compact", revision: expectCount(a, "revision") };
    case 2:
      return { type: "grant", id: readLeaseId(a), ttlSeconds: expectCount(b, "TTL") };
    case 3:
      return { type: "revoke", id: readLeaseId(a), serial: expectCount(b, "lease serial") };
    default:
      return malformed(`etcd command ${tag} is unknown`);
  }
}

function pagedSection<T>(
  name: string,
  itemsOf: (store: EtcdStore) => tree.Tree<T>,
  encode: (item: T) => unknown,
  add: (store: EtcdStore, item: unknown) => EtcdStore,
): EtcdSection {
  return {
    name,
    page(store, from, maxBytes) {
      const data: unknown[] = [];
      let size = 0;
      for (const [next, item] of tree.entries(itemsOf(store), from)) {
        if (size >= maxBytes) return { data, next };
        const encoded = encode(item);
        data.push(encoded);
        size += encoded instanceof Uint8Array ? encoded.length : LEASE_BYTES;
      }
      return { data };
    },
    load(store, data) {
      let loaded = store ?? malformed(`section ${name} precedes section etcd`);
      for (const item of expectList(data, (each) => each, name)) loaded = add(loaded, item);
      return loaded;
    },
  };
}

const readLeaseId = (value: unknown): bigint => BigInt.asIntN(64, expectBigint(value, "lease id"));

function readCopy<T>(codec: MessageCodec<T>, value: unknown): T {
  const decoded = codec.decode(new Uint8Array(expectBytes(value, codec.name)));
  return decoded.ok ? decoded.value : malformed(decoded.reason);
}
