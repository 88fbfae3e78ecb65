/** The accepted differences in fields on which no client acts. */
import { Key } from "../../../../engine/base/bytes.ts";
import { decodeKey } from "../../../../engine/mvcc/keys.ts";
import type { Difference } from "../differences.ts";
import { callsFor, hasRenewedLock, isCallOf, sharesLock, transactionOf } from "../history.ts";
import { type Json, type JsonObject, show } from "../steps.ts";
import { type Cause, fieldAt, has } from "./cause.ts";

const RECORD_DETAILS =
  /^info\.(lock\.(ttl|forUpdateTs|txnSize|useAsyncCommit|secondaries|rollbackTs|lastChangeTs)|writes\.(hasOverlappedRollback|hasGcFence|gcFence|lastChangeTs|versionsToLastChange))$/;

const DIVISION_BY_ZERO = 1365;

export const FIELD_CAUSES: readonly Cause[] = [
  { name: "record-details", explains: differsInRecordDetail },
  { name: "replaced-value", explains: dropsReplacedValue },
  { name: "error-details", explains: addsErrorDetail },
  {
    name: "blocked-prewrite",
    explains: ({ step, path, rutile, replies }) =>
      isCallOf(step, "KvPrewrite") &&
      path === "minCommitTs" &&
      rutile === undefined &&
      has(replies.tikv, "errors.locked"),
  },
  {
    name: "query-details",
    explains: ({ step, path, rutile }) =>
      isCallOf(step, "Coprocessor") &&
      rutile === undefined &&
      (path === "cacheLastVersion" || path === "data.outputCounts"),
  },
  {
    name: "feed-values",
    explains: ({ step, path, rutile, parents }) =>
      step.kind === "events" &&
      path === "rows.value" &&
      rutile === undefined &&
      isEnding(parents.tikv),
  },
  { name: "feed-rollback", explains: omitsRollbackWithoutPrewrite },
  { name: "flashback-primary", explains: addsFlashbackRecord },
  {
    name: "division-warning",
    explains: ({ path, tikv, replies }) =>
      /^data\.warning(s|Count)$/.test(path) &&
      tikv === undefined &&
      has(replies.rutile, "data.warnings") &&
      itemsOf(fieldAt(replies.rutile, "data.warnings")).every(
        ({ code }) => code === DIVISION_BY_ZERO,
      ),
  },
  { name: "stored-key", explains: namesUserKey },
];

function differsInRecordDetail({
  step,
  path,
  tikv,
  rutile,
  parents,
  earlier,
}: Difference): boolean {
  if (!isCallOf(step, "MvccGetByKey", "MvccGetByStartTs")) return false;
  if (tikv === undefined && RECORD_DETAILS.test(path)) return true;
  if (path === "info.lock.versionsToLastChange") return rutile !== undefined;
  const holders = [parents.tikv["startTs"], parents.rutile["startTs"]];
  const isHolder = (txn: Json | undefined): boolean =>
    callsFor(earlier, txn, "KvPessimisticLock", "KvPrewrite").some(({ step: sent }) =>
      sharesLock(sent),
    );
  return path.startsWith("info.lock.") && holders[0] !== holders[1] && holders.every(isHolder);
}

const itemsOf = (list: Json | undefined): readonly JsonObject[] => (list ?? []) as JsonObject[];

/** Apart from the values of `feed-values`, Rutile has TiKV's rows without such rollbacks. */
function omitsRollbackWithoutPrewrite({ step, path, tikv, rutile, earlier }: Difference): boolean {
  if (step.kind !== "events" || path !== "rows") return false;
  const sent = [...earlier.flatMap(({ reply }) => itemsOf(reply["rows"])), ...itemsOf(tikv)];
  const hasPrewrite = ({ key, startTs }: JsonObject): boolean =>
    sent.some(
      (row) => row["type"] === "PREWRITE" && row["key"] === key && row["startTs"] === startTs,
    );
  const expected = itemsOf(tikv)
    .filter((row) => row["type"] !== "ROLLBACK" || hasPrewrite(row))
    .map((row) => (isEnding(row) ? { ...row, value: undefined } : row));
  return show(expected) === show(rutile);
}

const isEnding = ({ type }: JsonObject): boolean => type === "COMMIT" || type === "ROLLBACK";

/** Rutile's newest record of the key is that of a flashback, and all others are TiKV's. */
function addsFlashbackRecord({ path, tikv, rutile, earlier }: Difference): boolean {
  const flashback = earlier.findLast(({ step }) => isCallOf(step, "KvFlashbackToVersion"));
  if (flashback === undefined || (path !== "info.writes" && path !== "info.values")) return false;
  const essence = ({ type, startTs, commitTs, shortValue, value }: JsonObject): string =>
    show([type, startTs, commitTs, shortValue, value]);
  const [newest, ...others] = itemsOf(rutile);
  return (
    newest?.["startTs"] === transactionOf(flashback.step) &&
    others.map(essence).join() === itemsOf(tikv).map(essence).join()
  );
}

/** Rutile lists TiKV's long values, except some of transactions that have flushed a key again. */
function dropsReplacedValue({ path, tikv, rutile, earlier }: Difference): boolean {
  if (path !== "info.values") return false;
  const [all, kept] = [itemsOf(tikv), itemsOf(rutile).map(show)];
  const dropped = all.filter((value) => !kept.includes(show(value)));
  return (
    dropped.length === all.length - kept.length &&
    dropped.every(({ startTs }) => hasRenewedLock(earlier, startTs))
  );
}

function addsErrorDetail({ step, path, tikv, rutile, parents, replies }: Difference): boolean {
  if (tikv !== undefined) return false;
  const field = path.split(".").at(-1)!;
  if (parents.tikv["lockType"] === "SharedLock")
    return itemsOf(parents.rutile["sharedLockInfos"]).some((holder) => holder[field] === rutile);
  if (/^errors\.assertionFailed\.existing(Start|Commit)Ts$/.test(path))
    return parents.tikv["assertion"] === "Exist";
  if (isCallOf(step, "KvPessimisticLock") && path === "results")
    return (
      fieldAt(replies.tikv, "errors.locked.lockType") === "SharedLock" &&
      fieldAt(rutile, "type") === "LockResultFailed"
    );
  return path === "errors.deadlock.deadlockKey" || path === "error.txnLockNotFound";
}

/**
 * A stored key begins with the encoded user key. Its prefix has no symbol, so the ends are
 * compared.
 */
function namesUserKey({ path, tikv, rutile, parents }: Difference): boolean {
  if (!path.endsWith("conflict.key") || parents.tikv["reason"] !== "RcCheckTs") return false;
  if (typeof tikv !== "string" || typeof rutile !== "string") return false;
  const decoded = decodeKey(Key(tikv)) ?? decodeKey(Key(tikv.slice(0, -8)));
  return decoded?.endsWith(rutile.slice(1)) === true;
}
