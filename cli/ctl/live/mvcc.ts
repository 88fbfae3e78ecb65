/** `versions` and `locks`. They show transactional records as stored, and resolve no lock. */
import { EMPTY_KEY, keyAfter, keyFromBytes } from "../../../engine/base/bytes.ts";
import { isEmptyRange, within } from "../../../engine/base/range.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import { MAX_TIMESTAMP, physicalOf, Timestamp } from "../../../engine/base/timestamp.ts";
import { REPEATABLE } from "../../../client/core/routing/cluster.ts";
import { keyFailure } from "../../../client/core/locks/key-errors.ts";
import { MvccGetByKeyRequest, Op, ScanLockRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { LockInfo, MvccWrite } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { CommandError, EXIT } from "../../common/failure.ts";
import { formatKey } from "../../common/keys.ts";
import { readKey, readRange, usage } from "./input.ts";
import type { RangeFlags } from "./input.ts";
import { waiterFinder } from "./lock-waiters.ts";
import { print, table } from "./output.ts";
import type { Columns } from "./output.ts";
import { notePage, takePage } from "./paging.ts";
import type { PageFlags } from "./paging.ts";
import { withSession } from "./session.ts";
import type { KeyFlags, Session } from "./session.ts";
import { showValue, type ValueFlags, valueText } from "./values.ts";

interface LockRow {
  readonly key: string;
  readonly type: string;
  readonly startTs: bigint;
  readonly forUpdateTs: bigint;
  readonly primary: string;
  readonly ageMs: number;
  readonly ttlMs: number;
  readonly asyncCommit: boolean;
  /** The start timestamps of the waiting transactions; null if the store does not tell them. */
  readonly waiters: readonly bigint[] | null;
}

const LOCKS_PER_REQUEST = 256;
/** More timestamps would not fit the column. */
const SHOWN_WAITERS = 2;
const TYPES: Readonly<Record<number, string>> = {
  [Op.Put]: "put",
  [Op.Del]: "delete",
  [Op.Lock]: "lock",
  [Op.Rollback]: "rollback",
  [Op.PessimisticLock]: "pessimistic",
  [Op.SharedLock]: "shared",
  [Op.SharedPessimisticLock]: "shared-pessimistic",
};
const LOCK_COLUMNS: Columns<LockRow> = {
  KEY: ({ key }) => key,
  LOCK: ({ type }) => type,
  START_TS: ({ startTs }) => startTs,
  AGE: ({ ageMs }) => `${(ageMs / 1000).toFixed(1)}s`,
  TTL: ({ ttlMs }) => `${(ttlMs / 1000).toFixed(1)}s`,
  PRIMARY: ({ primary }) => primary,
  WAITERS: ({ waiters }) => (waiters === null ? "?" : waitersText(waiters)),
};

function waitersText(waiters: readonly bigint[]): string {
  const more = waiters.length - SHOWN_WAITERS;
  return `${waiters.slice(0, SHOWN_WAITERS).join(",") || "-"}${more > 0 ? ` +${more}` : ""}`;
}

const msOf = (ts: bigint): number => physicalOf(Timestamp(ts));

export async function versions(
  text: string,
  flags: KeyFlags & PageFlags & ValueFlags,
): Promise<void> {
  const key = keyFromBytes(readKey(text, flags));
  await withSession(flags, async (session) => {
    const { locks: onKey } = await findLocks(session, { start: key, end: keyAfter(key) }, flags);
    const { error, info } = await session.cluster.send(
      session.backoff(),
      key,
      REPEATABLE,
      (context) => ({
        method: "MvccGetByKey",
        request: MvccGetByKeyRequest.make({ context, key }),
      }),
    );
    if (error !== "") throw new CommandError(EXIT.refused, error);
    const long = new Map(info?.values.map(({ startTs, value }) => [startTs, value]));
    const valueOf = (write: MvccWrite): Uint8Array => long.get(write.startTs) ?? write.shortValue;
    const { rows, cursor } = await takePage(
      info?.writes.filter(({ commitTs }) => commitTs <= (flags.cursor?.ts ?? MAX_TIMESTAMP)) ?? [],
      flags.limit,
      (write) => valueOf(write).length,
      ({ commitTs }) => ({ ts: commitTs, key: EMPTY_KEY }),
    );
    const found = rows.map((write) => ({
      type: TYPES[write.type] ?? String(write.type),
      commitTs: write.commitTs,
      startTs: write.startTs,
      time: new Date(msOf(write.commitTs)).toISOString(),
      ...showValue(write.type === Op.Put ? valueOf(write) : undefined, flags),
    }));
    print(flags, { key: formatKey(key, flags), locks: onKey, versions: found, cursor }, () => [
      ...(onKey.length === 0 ? [] : [...table(onKey, LOCK_COLUMNS), ""]),
      ...table(found, {
        COMMIT_TS: ({ commitTs }) => commitTs,
        START_TS: ({ startTs }) => startTs,
        TIME: ({ time }) => time,
        TYPE: ({ type }) => type,
        VALUE: (row) => valueText(row, flags),
      }),
    ]);
    notePage(flags, "versions", found.length, cursor);
    if (found.length + onKey.length === 0) process.exitCode = EXIT.negative;
  });
}

export async function locks(text: string | undefined, flags: KeyFlags & RangeFlags): Promise<void> {
  const key = text === undefined ? undefined : keyFromBytes(readKey(text, flags));
  if (key !== undefined && (flags.prefix ?? flags.start ?? flags.end) !== undefined) {
    usage("give either a key or a range");
  }
  const range = key === undefined ? readRange(flags) : { start: key, end: keyAfter(key) };
  const found = await withSession(flags, (session) => findLocks(session, range, flags));
  print(flags, found, () => table(found.locks, LOCK_COLUMNS));
  notePage(flags, "locks", found.locks.length, found.cursor);
}

async function findLocks(
  session: Session,
  range: KeyRange,
  flags: KeyFlags & PageFlags,
): Promise<{ readonly locks: readonly LockRow[]; readonly cursor: string | null }> {
  const now = await session.cluster.placement.timestamp(session.backoff());
  const { rows, cursor } = await takePage(
    scanLocks(session, range, now),
    flags.limit,
    (lock) => holdersOf(lock).reduce((n, one) => n + lock.key.length + one.primaryLock.length, 0),
    ({ key }) => ({ ts: 0n, key }),
  );
  const waitersOf = waiterFinder(session);
  const found: LockRow[] = [];
  for (const lock of rows) {
    for (const holder of holdersOf(lock)) {
      found.push({
        key: formatKey(lock.key, flags),
        type: TYPES[lock.lockType] ?? String(lock.lockType),
        startTs: holder.lockVersion,
        forUpdateTs: holder.lockForUpdateTs,
        primary: formatKey(holder.primaryLock, flags),
        ageMs: msOf(now) - msOf(holder.lockVersion),
        ttlMs: holder.lockTtl,
        asyncCommit: holder.useAsyncCommit,
        waiters: await waitersOf(lock.key, holder.lockVersion),
      });
    }
  }
  return { locks: found, cursor };
}

const holdersOf = (lock: LockInfo): readonly LockInfo[] =>
  lock.sharedLockInfos.length > 0 ? lock.sharedLockInfos : [lock];

async function* scanLocks(
  session: Session,
  range: KeyRange,
  maxVersion: Timestamp,
): AsyncGenerator<LockInfo> {
  let backoff = session.backoff();
  for (let rest = range; !isEmptyRange(rest);) {
    const located = await session.cluster.locate(backoff, rest.start);
    const { start: startKey, end: endKey } = within(rest, located);
    const fields = { maxVersion, startKey, endKey, limit: LOCKS_PER_REQUEST };
    const sent = await session.cluster.sendTo(backoff, located, REPEATABLE, (context) => ({
      method: "KvScanLock",
      request: ScanLockRequest.make({ context, ...fields }),
    }));
    if (sent.type === "moved") continue;
    const { error, locks: page } = sent.response;
    if (error !== undefined) {
      if (error.locked === undefined) throw keyFailure(error);
      await backoff.wait("lock_fast", "a lock is still being replicated");
      continue;
    }
    yield* page;
    const isFull = page.length >= LOCKS_PER_REQUEST;
    if (!isFull && endKey === rest.end) return;
    rest = { start: isFull ? keyAfter(page.at(-1)!.key) : endKey, end: rest.end };
    backoff = session.backoff();
  }
}
