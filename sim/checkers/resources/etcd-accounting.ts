/** The totals behind the etcd limits, and the indexes of leases and watches. */
import { idKey } from "../../../engine/base/big-endian.ts";
import * as tree from "../../../engine/base/tree.ts";
import { KEY_OVERHEAD_BYTES } from "../../../engine/placement/etcd/limits.ts";
import { type EtcdStore, findLease, type KeyEvent } from "../../../engine/placement/etcd/store.ts";
import type { Watching } from "../../../engine/placement/watch-state.ts";
import type { KeyValue } from "../../../engine/protocol/gen/mvccpb.ts";
import type { Problem } from "../published-step.ts";

const sizeOfPair = (pair: KeyValue | undefined): number =>
  pair === undefined ? 0 : KEY_OVERHEAD_BYTES + pair.key.length + pair.value.length;

const sizeOfEvent = ({ kv, prevKv }: KeyEvent): number => sizeOfPair(kv) + sizeOfPair(prevKv);

export const mismatch = (what: string, counted: number, actual: number): Problem =>
  counted === actual ? undefined : `counts ${counted} ${what} and has ${actual}`;

export function etcdStoreProblem(store: EtcdStore): Problem {
  let [keyBytes, historyBytes, leasedKeys, attachedKeys] = [0, 0, 0, 0];
  for (const [key, pair] of tree.entries(store.keys)) {
    keyBytes += sizeOfPair(pair);
    if (pair.lease === 0n) continue;
    leasedKeys += 1;
    const lease = findLease(store, pair.lease);
    if (lease === undefined || !tree.has(lease.keys, key))
      return `has an etcd key that its lease ${pair.lease} would not delete`;
  }
  for (const [, { id, keys, serial }] of tree.entries(store.leases)) {
    attachedKeys += keys.size;
    if (serial > store.lastSerial) return `will issue the serial of lease ${id} again`;
  }
  for (const [, event] of tree.entries(store.history)) {
    historyBytes += sizeOfEvent(event);
    const { modRevision } = event.kv;
    if (modRevision < store.compacted || modRevision > store.revision)
      return `keeps an etcd event of revision ${modRevision} outside its history`;
  }
  return (
    mismatch("bytes of etcd keys", store.keyBytes, keyBytes) ??
    mismatch("bytes of etcd history", store.historyBytes, historyBytes) ??
    mismatch("keys with a lease", attachedKeys, leasedKeys)
  );
}

export function watchingProblem(watching: Watching): Problem {
  const { streams, ready, log } = watching;
  let [idle, pending, bytes] = [0, 0, 0];
  for (const [, { set }] of tree.entries(streams)) {
    idle += set.idle.length;
    pending += set.pending.length;
  }
  for (const [, ticket] of tree.entries(ready)) {
    if (tree.get(streams, idKey(ticket))?.writable !== true)
      return `schedules watch stream ${ticket}, which is closed or not writable`;
  }
  for (const [, { number, events }] of tree.entries(log.revisions)) {
    if (number < log.first || number > log.last) return `keeps revision ${number} outside its log`;
    for (const event of events) bytes += sizeOfEvent(event);
  }
  return (
    mismatch("watches", watching.watchCount, idle + pending) ??
    mismatch("pending watches", watching.pendingCount, pending) ??
    mismatch("bytes of events for watches", log.bytes, bytes)
  );
}
