/**
 * A reader cannot roll back a transaction whose primary key was never written: that key's store has
 * no lock by which to verify the claim. So the store at which a reader meets an expired lock has
 * its finisher resolve it (`mvcc/command/readers.ts`).
 */
import { physicalOf, Timestamp } from "../../base/timestamp.ts";
import type { KeyError, LockInfo } from "../../protocol/gen/kvrpcpb.ts";
import { batchesOf } from "../../protocol/pair-batches.ts";
import type { TikvReply } from "../../protocol/services.ts";
import { hasPairs, pairsOfReply } from "../../protocol/sizes.ts";
import { oracleTimeMs } from "../timestamps/oracle.ts";
import type { ReadsTurn } from "./turn.ts";

/** The transactions of one reply that are handed over. The reader's next attempt meets the rest. */
const MAX_HANDED_OVER = 64;

type Turn = Pick<ReadsTurn, "effects" | "timestamps" | "now">;

/** `reply` answers a read or a write of a user who may only read some keys. */
export function finishMetLocks(turn: Turn, reply: TikvReply): void {
  const nowMs = oracleTimeMs(turn);
  const seen = new Set<bigint>();
  for (const lock of locksIn(reply).flatMap(holdersOf)) {
    const isExpired = physicalOf(Timestamp(lock.lockVersion)) + lock.lockTtl <= nowMs;
    if (!isExpired || lock.key === lock.primaryLock || seen.has(lock.lockVersion)) continue;
    turn.effects.push({ type: "finish_commit", lock });
    if (seen.add(lock.lockVersion).size === MAX_HANDED_OVER) return;
  }
}

const holdersOf = (lock: LockInfo): readonly LockInfo[] =>
  lock.sharedLockInfos.length > 0 ? lock.sharedLockInfos : [lock];

function locksIn({ method, response }: TikvReply): readonly LockInfo[] {
  if (method === "KvScanLock") return response.locks;
  if (method === "KvPrewrite" || method === "KvPessimisticLock" || method === "KvFlush")
    return response.errors.flatMap(({ locked }) => locked ?? []);
  if (method === "Coprocessor")
    return [response, ...response.batchResponses].flatMap(({ locked }) => locked ?? []);
  // Pairs in batches have no errors.
  const pairs = hasPairs(response) && !batchesOf(response) ? pairsOfReply(response) : [];
  return [response as { readonly error?: KeyError }, ...pairs].flatMap(
    ({ error }) => error?.locked ?? [],
  );
}
