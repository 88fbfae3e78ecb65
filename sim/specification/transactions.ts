/** The calls of a transaction, and the ways to begin and end one. */
import type { CommitOutcome, FailureReason } from "../../client/core/errors.ts";
import type { Transaction } from "../../client/core/txn/transaction.ts";
import type { TransactionOptions } from "../../client/core/writes/transaction-options.ts";
import type { TxnClient } from "../../client/core/txn/txn-client.ts";
import {
  anyKey,
  anySize,
  CALL,
  type Drawn,
  EXPIRY,
  optionsOf,
  type OptionsOf,
} from "./arguments.ts";
import { DEFAULT_ATTEMPTS, mayRun } from "./attempts.ts";
import {
  anyOf,
  type Caller,
  COMMIT_GRACE_MS,
  describe,
  generator,
  type Generator,
  isClientError,
  reasonOf,
  ROUND_TRIPS_MS,
  type Step,
  textOf,
  UNSEEN_STAGES,
} from "./caller.ts";
import { type Arbitrary, array, constantFrom } from "./fast-check.ts";
import {
  type Attempt,
  type Claim,
  type Instant,
  only,
  type Pair,
  type Read,
  type Span,
} from "./history.ts";
import { outcomeOf } from "./outcomes.ts";
import { READS, type View } from "./reads.ts";
import { claimedNow, expectRival, hasCause, newClaim } from "./rivals.ts";
import { expectTimelyRollback, rollbackMs } from "./waits.ts";

export interface Open extends View {
  readonly reader: Transaction;
  readonly attempt: Attempt;
  /** When the transaction began. */
  readonly start: Instant;
}

type PutOptions = Drawn<OptionsOf<Transaction["put"]>>;
export type RetryOptions = Drawn<OptionsOf<TxnClient["transaction"]>>;

const MAX_PAUSE_MS = 500;
/** Only a commit ends a `transaction` whose body has returned with one of these. */
const OF_COMMIT: readonly unknown[] = ["conflict", "undetermined", "exists"];
const RETRIED: readonly unknown[] = ["conflict", "deadlock", "expired"];

export const attemptOf = (
  what: string,
  options: TransactionOptions,
  span: Span,
  claim: Claim,
  startTs?: bigint,
): Attempt => ({
  type: "attempt",
  what,
  options,
  span,
  claim,
  startTs,
  reads: [],
  writes: new Map(),
  locks: new Map(),
  conditions: new Map(),
  requested: [],
  outcome: "failed",
  commitTs: undefined,
});

/** `span` has been open since before the transaction began. */
export function opened(
  caller: Caller,
  what: string,
  reader: Transaction,
  options: TransactionOptions,
  span: Span,
  claim: Claim,
): Open {
  const { startTs: ts } = reader;
  const name = `transaction ${ts}`;
  const attempt = attemptOf(`${name} of ${what}`, options, { ...span }, claim, ts);
  caller.stamp(what, ts, span);
  const start = { ts, span };
  const at = options.isolation === "read_committed" ? undefined : start;
  return { name, reader, attempt, start, at, outer: undefined };
}

/** Values that expire are unique. Others may be empty. */
export function newValue(caller: Caller, size: number, span: Span, ms: number | undefined): string {
  const value = size === 0 && ms === undefined ? "" : caller.nextId().padEnd(size);
  if (ms !== undefined) caller.history.lives.set(value, { ms, span });
  return value;
}

const readOf = (what: string, at: Instant, key: string, seen: readonly Pair[]): Read => ({
  type: "read",
  what,
  at,
  has: only([key]),
  seen,
});

/** Makes a call that locks `keys` if the transaction is pessimistic. */
async function locking<T>(
  caller: Caller,
  { attempt, start, outer }: Open,
  [what, keys, options]: readonly [string, readonly string[], PutOptions],
  errors: readonly (FailureReason | false)[],
  run: (options: OptionsOf<Transaction["put"]>) => Promise<T>,
): Promise<T> {
  const { pessimistic = false, isolation } = attempt.options;
  for (const key of keys) attempt.locks.getOrInsertComputed(key, () => caller.open());
  const { claim } = attempt;
  for (const key of keys) claim.keys.add(key);
  claim.lifeMs = Math.max(claim.lifeMs, options.expireInMs ?? 0);
  const hasRead = isolation !== "read_committed" && attempt.requested.some((has) => keys.some(has));
  const all = [...errors, pessimistic && "deadlock", pessimistic && hasRead && "conflict"] as const;
  const rule = { errors: all, takesLock: pessimistic, readTs: start.ts, outer };
  try {
    const result = await caller.call(what, options, rule, run);
    for (const [key, span] of attempt.locks)
      if (span.end === Infinity && keys.includes(key)) caller.close(span);
    return result;
  } catch (error) {
    expectRival(caller, what, claim, error);
    throw error;
  }
}

/** When an insert or `getForUpdate` looks at the key. */
const lockedAt = (caller: Caller, { attempt, start }: Open, key: string): Instant => {
  const span = attempt.locks.get(key)!;
  if (attempt.options.pessimistic !== true) return start;
  return { span: span.end === Infinity ? caller.close({ ...span }) : span };
};

interface WriteArguments {
  readonly key: string;
  readonly size?: number;
  /** Instead of a new value. No other transaction may commit the same keys and values. */
  readonly text?: string;
  readonly options?: PutOptions;
}

export async function write(
  caller: Caller,
  open: Open,
  method: "put" | "insert" | "delete",
  { key, size = 1, text, options = {} }: WriteArguments,
): Promise<void> {
  const { reader: t, attempt } = open;
  const { pessimistic = false } = attempt.options;
  const span = caller.open();
  const value =
    method === "delete" ? undefined : (text ?? newValue(caller, size, span, options.expireInMs));
  const what = describe(`${open.name}.${method}`, key, options);
  const own = attempt.writes.get(key);
  const mayExist = method === "insert" && (own ? own.value !== undefined : pessimistic);
  try {
    await locking(caller, open, [what, [key], options], [mayExist && "exists"], (given) =>
      method === "delete" ? t.delete(key, given) : t[method](key, value!, given),
    );
  } catch (error) {
    if (reasonOf(error) === "exists" && own === undefined)
      caller.history.add(readOf(what, lockedAt(caller, open, key), key, [{ key }]));
    throw error;
  } finally {
    caller.close(span);
  }
  caller.expect(method !== "insert" || own?.value === undefined, what, "replaces its own value");
  if (method === "insert" && own === undefined)
    attempt.conditions.set(key, readOf(what, lockedAt(caller, open, key), key, []));
  const isOptional = method === "delete" && !pessimistic && attempt.conditions.has(key);
  attempt.writes.set(key, { value, expires: options.expireInMs !== undefined, isOptional });
}

export async function getForUpdate(
  caller: Caller,
  open: Open,
  key: string,
  options: PutOptions = {},
): Promise<string | undefined> {
  const { reader: t, attempt } = open;
  const what = describe(`${open.name}.getForUpdate`, key, options);
  if (attempt.options.pessimistic !== true) {
    const reason = await t.getForUpdate(key).then(() => undefined, reasonOf);
    caller.expect(reason === "misuse", what, "is accepted without { pessimistic: true }");
    return undefined;
  }
  const value = await locking(caller, open, [what, [key], options], [], (given) =>
    t.getForUpdate(key, given),
  );
  const seen = value ? [{ key, value: textOf(value) }] : [];
  const read = readOf(what, lockedAt(caller, open, key), key, seen);
  if (!attempt.writes.has(key)) attempt.conditions.set(key, read);
  caller.history.add({ ...read, own: new Map(attempt.writes) });
  return seen[0]?.value;
}

export function lockKeys(
  caller: Caller,
  open: Open,
  keys: readonly string[],
  options: PutOptions,
): Promise<void> {
  const what = describe(`${open.name}.lockKeys`, keys, options);
  return locking(caller, open, [what, keys, options], [], (given) =>
    open.reader.lockKeys(keys, given),
  );
}

type Ending = "commit" | "rollback" | "settled" | typeof Symbol.asyncDispose;

const putArgs = {
  key: anyKey,
  size: anySize,
  options: optionsOf<Transaction["put" | "insert"]>({ ...CALL, ...EXPIRY }),
};
const options = optionsOf<Transaction["delete" | "lockKeys" | "getForUpdate"]>(CALL);

const STEPS: Record<Exclude<keyof Transaction, "startTs" | Ending> | "think", Generator<Open>> = {
  ...READS,
  put: generator(12, putArgs, (caller, args, open) => write(caller, open, "put", args)),
  insert: generator(2, putArgs, (caller, args, open) => write(caller, open, "insert", args)),
  delete: generator(3, { key: anyKey, options }, (caller, args, open) =>
    write(caller, open, "delete", args),
  ),
  getForUpdate: generator(3, { key: anyKey, options }, (caller, args, open) =>
    getForUpdate(caller, open, args.key, args.options),
  ),
  lockKeys: generator(1, { keys: array(anyKey, { maxLength: 3 }), options }, (caller, args, open) =>
    lockKeys(caller, open, args.keys, args.options),
  ),
  // Long enough for values to expire, and for locks to need heartbeats.
  think: generator(1, { ms: constantFrom(2, 10, 10, 40, 40, 400) }, ({ host }, { ms }, { outer }) =>
    host.sleep(ms, outer),
  ),
};

export const anyBody: Arbitrary<Step<Open>[]> = array(anyOf(STEPS), { minLength: 1, maxLength: 5 });

/** The errors of a commit. Only a transaction that writes or locks can have them. */
export function commitErrors({
  locks,
  conditions,
  options: given,
}: Attempt): (FailureReason | false)[] {
  const hasInserts = given.pessimistic !== true && conditions.size > 0;
  if (locks.size === 0) return [];
  return ["conflict", "undetermined", hasInserts && "exists"];
}

/** Enters an attempt into the history. `error` is undefined if it has committed. */
export function ended(
  caller: Caller,
  attempt: Attempt,
  error: unknown,
  outcome?: CommitOutcome,
): void {
  const reason = reasonOf(error);
  if (error === undefined || outcome?.committed === true) attempt.outcome = "committed";
  else if (reason === "undetermined" && outcome === undefined) attempt.outcome = "unknown";
  attempt.commitTs ??= outcome?.commitTs;
  const span = caller.close(attempt.span);
  caller.history.add(attempt);
  expectRival(caller, attempt.what, attempt.claim, error);
  attempt.claim.endMs = attempt.outcome === "unknown" ? Infinity : span.endMs;
  if (!isClientError(error) || reason !== "exists") return;
  const key = textOf(error.key ?? new Uint8Array());
  caller.expect(attempt.conditions.has(key), attempt.what, `fails because "${key}" exists`);
  caller.history.add(readOf(`an insert in ${attempt.what}`, { span }, key, [{ key }]));
}

/** Checks the result of a commit that returns its timestamp. */
export function committedAt(caller: Caller, attempt: Attempt, commitTs: bigint | undefined): void {
  const writes = [...attempt.writes.values()].some(({ isOptional }) => !isOptional);
  const isRight = commitTs === undefined ? !writes : attempt.locks.size > 0;
  caller.expect(isRight, attempt.what, `commits at ${commitTs}`);
  attempt.commitTs = commitTs;
}

/** Returns the attempt that has committed. */
export async function transaction(
  caller: Caller,
  method: "transaction" | "transactionWithCommitTs",
  drawn: RetryOptions,
  body: readonly Step<Open>[],
): Promise<Attempt> {
  const what = describe(method, drawn);
  const errors: (FailureReason | false)[] = [];
  let [span, runs, next] = [caller.open(), 0, claimedNow(caller)];
  let last = undefined as Attempt | undefined;
  let hasReturned = false;
  let bodyError: unknown;
  const since = caller.history.latest;
  const claim = newClaim(caller);
  /** By default, a commit has twice the time. */
  const commitStages = drawn.timeoutMs === undefined ? 2 : 1;
  try {
    await caller.call(what, drawn, { errors, graceMs: COMMIT_GRACE_MS }, async (given, lap) => {
      // Before a later attempt come a commit or a rollback, a pause, a turn, two timestamps, and
      // a lock for each earlier conflict. A rollback takes time only if there are locks.
      const lapBeginning = (): void => {
        if (runs === 0) return lap(1);
        const hasLocks = drawn.pessimistic === true || runs > 1;
        const releaseMs = hasLocks ? rollbackMs(caller.host, span.startMs) : ROUND_TRIPS_MS;
        // By default, only the calls before it in the queue limit the wait for a turn.
        const stages = drawn.timeoutMs === undefined ? UNSEEN_STAGES : 4 + runs;
        lap(stages, hasReturned ? COMMIT_GRACE_MS : releaseMs, MAX_PAUSE_MS);
      };
      const run = async (t: Transaction): Promise<number> => {
        lapBeginning();
        if (last !== undefined) {
          const isDue = hasReturned
            ? hasCause(caller, claim) || caller.host.safePoint() > since
            : errors.some(Boolean);
          caller.expect(isDue, what, "has no rival, but runs again");
          caller.host.count?.("retries");
          ended(caller, last, "run again");
          Object.assign(claim, next, { endMs: Infinity, isRepeated: true });
        }
        const open = { ...opened(caller, what, t, given, span, claim), outer: given.signal };
        [last, runs, hasReturned] = [open.attempt, runs + 1, false];
        try {
          for (const step of body) await step(caller, open);
        } catch (error) {
          // The body's error is already judged. Only a call that runs out of attempts makes a new
          // one.
          const reason = reasonOf(error) ?? false;
          errors.splice(0, Infinity, RETRIED.includes(reason) && reason);
          bodyError = error;
          throw error;
        } finally {
          [span, next] = [caller.open(), claimedNow(caller)];
          lap(Infinity);
        }
        errors.splice(0, Infinity, ...commitErrors(last));
        last.commitStart = caller.history.entries.length;
        hasReturned = true;
        return runs;
      };
      try {
        const { result, commitTs } =
          method === "transaction"
            ? { result: await caller.client.transaction(run, given), commitTs: undefined }
            : await caller.client.transactionWithCommitTs(run, given);
        lap(commitStages, COMMIT_GRACE_MS);
        caller.expect(result === runs, what, `returns the result of run ${result} of ${runs}`);
        if (method !== "transaction") committedAt(caller, last!, commitTs);
      } catch (error) {
        if (hasReturned && OF_COMMIT.includes(reasonOf(error))) lap(commitStages, COMMIT_GRACE_MS);
        else lapBeginning();
        if (error === bodyError) expectTimelyRollback(caller, what, span.startMs);
        throw error;
      }
    });
    ended(caller, last!, undefined);
    return last!;
  } catch (error) {
    if (hasReturned) ended(caller, last!, error, await outcomeOf(caller, error, drawn, since));
    else if (last !== undefined) ended(caller, last, "its body has failed");
    const hasGivenUp =
      RETRIED.includes(reasonOf(error)) && runs < (drawn.attempts ?? DEFAULT_ATTEMPTS);
    caller.expect(!hasGivenUp, what, `gives up after ${runs} runs: ${String(error)}`);
    throw error;
  } finally {
    caller.expect(mayRun(runs, drawn.attempts, claim, caller.history), what, `runs ${runs} times`);
  }
}

/** Returns the commit timestamp. */
export async function writeOne(
  caller: Caller,
  key: string,
  drawn: RetryOptions,
): Promise<bigint | undefined> {
  const body: Step<Open> = (_, open) => write(caller, open, "put", { key });
  return (await transaction(caller, "transactionWithCommitTs", drawn, [body])).commitTs;
}
