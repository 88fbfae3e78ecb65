/** Finds the transactions that wait for locks, by asking the stores that lead their regions. */
import { encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import { GetLockWaitInfoRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Session } from "./session.ts";

/** The start timestamps of the waiters, by `lockName`. */
type Waiters = ReadonlyMap<string, readonly bigint[]>;

const lockName = (regionKey: Key, holder: bigint): string => `${holder} ${regionKey}`;

/**
 * Returns a function that gives the waiters of a lock, oldest transaction first. That function asks
 * each store once, and gives null if the store does not tell, as for a user who is no
 * administrator.
 */
export function waiterFinder(
  session: Session,
): (key: Key, holder: bigint) => Promise<readonly bigint[] | null> {
  const { cluster } = session;
  const stores = new Map<string, Waiters | undefined>();
  return async (key, holder) => {
    const backoff = session.backoff();
    const address = await cluster.addressOf(backoff, (await cluster.locate(backoff, key)).route);
    if (address === undefined) return null;
    if (!stores.has(address)) stores.set(address, await waitersAt(session, address));
    const waiters = stores.get(address);
    return waiters === undefined
      ? null
      : (waiters.get(lockName(cluster.keys.regionKey(key), holder)) ?? []);
  };
}

async function waitersAt(
  { cluster, options }: Session,
  address: string,
): Promise<Waiters | undefined> {
  const call = { method: "GetLockWaitInfo", request: GetLockWaitInfoRequest.make() } as const;
  const answer = await cluster.ports.transport.tikv(address, call, {
    ...options,
    signal: undefined,
  });
  if (!answer.ok || answer.reply.method !== call.method) return undefined;
  const { entries, error } = answer.reply.response;
  if (error !== "") return undefined;
  const waiters = new Map<string, bigint[]>();
  for (const { key, txn, waitForTxn } of entries)
    waiters.getOrInsert(lockName(encodeMemcomparable(key), waitForTxn), []).push(txn);
  return waiters;
}
