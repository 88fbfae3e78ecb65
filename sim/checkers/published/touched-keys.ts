/**
 * A request needs a grant for each key that it touches, whether or not it names the key. So a user
 * with all rights but those to one such key must be denied the request, or get a narrower one.
 * Requests of every workload are judged, also in runs without users.
 */
import { authorize } from "../../../engine/access/authorize.ts";
import type { Access, Rights } from "../../../engine/access/rights.ts";
import { EMPTY_KEY, escaped, inRange, type Key, keyAfter } from "../../../engine/base/bytes.ts";
import * as idMap from "../../../engine/base/id-map.ts";
import type { Ticket } from "../../../engine/base/ids.ts";
import { EVERYWHERE } from "../../../engine/base/range.ts";
import { decodeKey, keyOfVersion } from "../../../engine/mvcc/keys.ts";
import type { KeyRange } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { TIKV_SERVICE, type TikvCall, type TikvReply } from "../../../engine/protocol/services.ts";
import type { KvOperation } from "../../../engine/storage/types.ts";
import { type StoreStep, verify } from "../published-step.ts";

/** One request in so many is judged. */
const SAMPLE = 3;
const RAW_WRITES = /^Raw.*(Put|Delete|Swap)/;
/** Methods that finish the transactions of others, which readers must be able to do. */
const RESOLVES = /^(KvCheck|KvCleanup|KvResolveLock|KVPessimisticRollback)/;

interface Keys {
  readonly key?: Key;
  readonly keys?: readonly Key[];
  readonly pairs?: readonly Keys[];
  readonly kvs?: readonly Keys[];
  readonly locks?: readonly Keys[];
}

interface Ranged {
  readonly ranges: readonly KeyRange[];
}

export function checkTouchedKeys(
  step: StoreStep,
  ticket: Ticket,
  call: TikvCall,
  { response }: TikvReply,
): void {
  if (ticket % SAMPLE !== 0) return;
  const operations = idMap.get(step.before.scheduler.running, ticket)?.operations ?? [];
  const writes = operations.length > 0 || RAW_WRITES.test(call.method);
  const keys =
    operations.length > 0
      ? operations.map(keyOf)
      : [...keysIn(call.request as Keys), ...keysIn(response as Keys)];
  const key = keys[(ticket / SAMPLE) % keys.length];
  if (key === undefined || key === EMPTY_KEY) return;
  const access = writes && !RESOLVES.test(call.method) ? "write" : "read";
  const problem = `would let ${call.method} touch "${escaped(key)}" without ${access} access to it`;
  const rights = rightsWithout(call, access, key);
  try {
    verify(step, "touched keys", mayTouch(rights, call, key) ? problem : undefined);
  } catch (error) {
    verify(step, "touched keys", `would throw at the rights for ${call.method}: ${String(error)}`);
  }
}

function keyOf(operation: KvOperation): Key | undefined {
  if (operation.type === "delete_range") return decodeKey(operation.start);
  return decodeKey(operation.cf === "lock" ? operation.key : keyOfVersion(operation.key));
}

const keysIn = ({ key, keys, pairs, kvs, locks }: Keys): readonly (Key | undefined)[] =>
  keys ?? (pairs ?? kvs ?? locks)?.map((one) => one.key) ?? (key === undefined ? [] : [key]);

function rightsWithout({ method }: TikvCall, access: Access, key: Key): Rights {
  const others = [
    { start: EMPTY_KEY, end: key },
    { start: keyAfter(key), end: EMPTY_KEY },
  ];
  const all = { read: [EVERYWHERE], write: [EVERYWHERE] };
  const fewer = { read: access === "read" ? others : all.read, write: others };
  const [raw, transactional] = method.startsWith("Raw") ? [fewer, all] : [all, fewer];
  const user = { name: "user", kind: "user", hasGcRole: false, needsKeyspace: false } as const;
  return { ...user, keyspaces: new Set([undefined]), raw, transactional };
}

function mayTouch(rights: Rights, { method, request }: TikvCall, key: Key): boolean {
  const verdict = authorize(rights, TIKV_SERVICE.methods[method].path, request);
  if (verdict.type !== "allowed") return false;
  if (verdict.request === request) return true;
  const isRegionWide = (verdict.request as Ranged).ranges !== (request as Ranged).ranges;
  if (method === "KvCheckTxnStatus") {
    const query = verdict.request as typeof request;
    return query.rollbackIfNotExist || query.currentTs > 0n || query.callerStartTs > 0n;
  }
  const { ranges } = verdict.request as Ranged;
  return !isRegionWide || ranges.some(({ startKey, endKey }) => inRange(key, startKey, endKey));
}
