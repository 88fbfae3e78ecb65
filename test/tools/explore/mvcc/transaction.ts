/**
 * A transaction as a value: its client, and whoever resolves its locks. A request that has been
 * sent stays in `sent`, and may arrive at any time, any number of times, or never.
 */
import { Action } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import { Violation } from "../search.ts";
import type { Response } from "./region.ts";

export interface Plan {
  /** `fallback` is async commit with a `max_commit_ts` that any later read exceeds. */
  readonly commit: "two_phase" | "async" | "fallback" | "one_phase";
  readonly isPessimistic: boolean;
  /** One or two keys, the primary first. A value is as in `Commit`. */
  readonly writes: readonly (readonly [key: string, value: string | undefined])[];
}

export interface Request {
  readonly key: string;
  readonly line: string;
  /** What the resolver that checks a secondary has seen in the primary lock. */
  readonly minCommitTs?: number;
}

export interface Transaction {
  readonly plan: Plan;
  /** The client waits for a timestamp if it is `new`, `begun` or `prewritten`. */
  readonly phase:
    "new" | "begun" | "locking" | "prewriting" | "prewritten" | "committing" | "ended";
  readonly startTs: number;
  /** The start ts, if it is optimistic. */
  readonly forUpdateTs: number;
  /** The first key that has succeeded in this phase, with its `min_commit_ts`. */
  readonly answered: readonly [key: string, ts: number] | undefined;
  /** The commit ts that the client has proposed last. */
  readonly proposedTs: number;
  readonly sent: readonly Request[];
  /** The commit ts that the client or a resolver has learned; 0 for a rollback. */
  readonly outcome: number | undefined;
}

export const newTransaction = (plan: Plan): Transaction => ({
  plan,
  phase: "new",
  startTs: 0,
  forUpdateTs: 0,
  answered: undefined,
  proposedTs: 0,
  sent: [],
  outcome: undefined,
});

const keysOf = ({ plan }: Transaction): readonly string[] => plan.writes.map(([key]) => key);

function sending(txn: Transaction, requests: readonly Request[]): Transaction {
  const byText = new Map([...txn.sent, ...requests].map((one) => [JSON.stringify(one), one]));
  return { ...txn, sent: [...byText.keys()].sort().map((text) => byText.get(text)!) };
}

const toEachKey = (txn: Transaction, line: string): readonly Request[] =>
  keysOf(txn).map((key) => ({ key, line: `${line} ${key}` }));

export const statusRequest = (txn: Transaction, options: string): Request =>
  toEachKey(txn, `status @${txn.startTs} verify ${options}`)[0]!;

/** A resolver may take a transaction for expired at any time. */
const EXPIRED = "now=max rollback";

export const needsTimestamp = ({ phase }: Transaction): boolean =>
  phase === "new" || phase === "begun" || phase === "prewritten";

export function onTimestamp(txn: Transaction, ts: number): Transaction {
  const { phase, startTs, plan } = txn;
  if (phase === "new") {
    const begun = { ...txn, phase: "begun", startTs: ts, forUpdateTs: ts } as const;
    return plan.isPessimistic ? begun : prewriting(begun);
  }
  if (phase === "prewritten") {
    const primary = toEachKey(txn, `commit @${startTs}..${ts}`)[0]!;
    return sending({ ...txn, phase: "committing", proposedTs: ts }, [primary]);
  }
  return sending({ ...txn, phase: "locking", forUpdateTs: ts }, [
    ...toEachKey(txn, `lock @${startTs} for=${ts} min=${ts + 1} ttl=1 primary=${keysOf(txn)[0]}`),
    // This also stands for a leader that loses the locks in its memory.
    ...toEachKey(txn, `unlock @${startTs} for=${ts}`),
    statusRequest(txn, `${EXPIRED} resolving`),
  ]);
}

function prewriting(txn: Transaction): Transaction {
  const { plan, startTs, forUpdateTs } = txn;
  const [primary, secondary = ""] = keysOf(txn);
  const mode = {
    two_phase: "",
    async: ` async=${secondary}`,
    fallback: ` async=${secondary} max=${forUpdateTs + 1}`,
    one_phase: " onepc",
  }[plan.commit];
  const locked = plan.isPessimistic ? ` for=${forUpdateTs} actions=check` : "";
  const common = `prewrite @${startTs} primary=${primary} ttl=1 min=${forUpdateTs + 1}${mode}${locked}`;
  const prewrites = plan.writes.map(([key, value]) => {
    const op = value === undefined ? "lock" : value === "" ? "delete" : "put";
    return { key, line: `${common} ${op}:${key}=${value ?? ""}` };
  });
  return sending({ ...txn, phase: "prewriting", answered: undefined }, [
    ...prewrites,
    statusRequest(txn, EXPIRED),
  ]);
}

/**
 * Somebody has learned the outcome, and ends the transaction on all keys. Below the safe point a
 * commit may have been collected, so a rollback that is reported there says nothing.
 */
function deciding(txn: Transaction, commitTs: number, verb: string, safePoint = 0): Transaction {
  const next = sending(txn, toEachKey(txn, `${verb} @${txn.startTs}..${commitTs}`));
  if (commitTs === 0 && txn.startTs < safePoint) return next;
  if ((txn.outcome ?? commitTs) !== commitTs)
    throw new Violation(
      "final outcomes",
      `${txn.startTs} ends at ${txn.outcome}, then at ${commitTs}`,
    );
  return { ...next, outcome: commitTs };
}

const ending = (txn: Transaction, commitTs: number): Transaction =>
  deciding(
    { ...txn, phase: "ended", answered: undefined },
    commitTs,
    commitTs === 0 ? "rollback" : "commit",
  );

/** `safePoint` is that of the region that has responded. */
export function onResponse(
  txn: Transaction,
  request: Request,
  response: Response,
  safePoint: number,
): Transaction {
  const { phase, startTs, proposedTs } = txn;
  const { key, line } = request;
  if (line.startsWith("status")) return onStatus(txn, request, response, safePoint);
  if (line.startsWith("secondaries")) return onSecondary(txn, request, response, safePoint);
  if (phase === "prewriting" && line.startsWith("prewrite")) return onPrewrite(txn, key, response);
  if (phase === "locking" && line.startsWith("lock") && response.errors!.length === 0)
    return isLastKey(txn, key) ? prewriting(txn) : { ...txn, answered: [key, 0] };
  if (phase !== "committing" || !line.startsWith(`commit @${startTs}..${proposedTs} `)) return txn;
  if (response.error === undefined) return ending(txn, proposedTs);
  if (response.error.commitTsExpired !== undefined) return { ...txn, phase: "prewritten" };
  return ending(txn, 0);
}

const isLastKey = ({ plan, answered }: Transaction, key: string): boolean =>
  plan.writes.length === 1 || (answered !== undefined && answered[0] !== key);

function onPrewrite(txn: Transaction, key: string, response: Response): Transaction {
  if (txn.answered?.[0] === key) return txn;
  // In the other modes another copy of the request may still commit, so only a resolver decides.
  if (response.errors!.length > 0)
    return txn.plan.commit === "two_phase" && !response.errors![0]!.locked ? ending(txn, 0) : txn;
  const ts =
    txn.plan.commit === "two_phase" ? 0 : Number(response.onePcCommitTs! || response.minCommitTs);
  if (!isLastKey(txn, key)) return { ...txn, answered: [key, ts] };
  const other = txn.answered?.[1] ?? ts;
  if (ts === 0 || other === 0) return { ...txn, phase: "prewritten", answered: undefined };
  return ending(txn, Math.max(ts, other));
}

function onStatus(
  txn: Transaction,
  { line }: Request,
  response: Response,
  safePoint: number,
): Transaction {
  const { error, action, lockInfo, commitVersion } = response;
  const isOpen =
    action === Action.LockNotExistDoNothing || action === Action.TTLExpirePessimisticRollback;
  if (error !== undefined || isOpen) return txn;
  if (lockInfo === undefined) return deciding(txn, Number(commitVersion), "resolve", safePoint);
  if (action === Action.MinCommitTSPushed) {
    const readTs = /caller=(\d+)/.exec(line)![1];
    return sending(txn, toEachKey(txn, `get @${readTs} resolved=${txn.startTs}`));
  }
  if (!lockInfo.useAsyncCommit || !line.includes(EXPIRED)) return txn;
  const [minCommitTs, key] = [Number(lockInfo.minCommitTs), lockInfo.secondaries[0]];
  if (key === undefined) return deciding(txn, minCommitTs, "resolve");
  return sending(txn, [{ key, line: `secondaries @${txn.startTs} ${key}`, minCommitTs }]);
}

function onSecondary(
  txn: Transaction,
  request: Request,
  { locks, commitTs }: Response,
  safePoint: number,
): Transaction {
  const lock = locks![0];
  if (lock === undefined) return deciding(txn, Number(commitTs), "resolve", safePoint);
  if (!lock.useAsyncCommit) return sending(txn, [statusRequest(txn, `${EXPIRED} sync`)]);
  return deciding(txn, Math.max(request.minCommitTs!, Number(lock.minCommitTs)), "resolve");
}
