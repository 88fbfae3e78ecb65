/** A generator for each method of a client and of a snapshot. */
import type { Snapshot } from "../../client/core/reads/snapshot.ts";
import type { TxnClient } from "../../client/core/txn/txn-client.ts";
import {
  anyKey,
  anyMoment,
  anySize,
  CALL,
  COMMIT,
  confined,
  type Drawn,
  EXPIRY,
  HUGE,
  ISOLATION,
  KEYS,
  oneIn,
  optionsOf,
  type OptionsOf,
  orNumber,
  RANGE,
  REPLICAS,
  selectionOf,
  withoutUndefinedBounds,
} from "./arguments.ts";
import {
  anyOf,
  type Caller,
  COMMIT_GRACE_MS,
  describe,
  generator,
  type Generator,
  ignore,
  reasonOf,
  type Rule,
  UNSEEN_STAGES,
} from "./caller.ts";
import { either, EXTREME_KEYS } from "./extremes.ts";
import { array, boolean, constant, constantFrom } from "./fast-check.ts";
import type { Attempt, Moment, RangeDeletion } from "./history.ts";
import { outcomeOf } from "./outcomes.ts";
import { CLIENT_READS, get, type ReadMethod, READS, type View, viewOf } from "./reads.ts";
import { expectRival, newClaim } from "./rivals.ts";
import {
  anyBody,
  attemptOf,
  commitErrors,
  committedAt,
  ended,
  newValue,
  type Open,
  opened,
  transaction,
} from "./transactions.ts";
import { expectTimelyRollback } from "./waits.ts";
import { watch } from "./watches.ts";

/** A priority changes no result. */
const BEGIN = {
  ...CALL,
  ...COMMIT,
  ...ISOLATION,
  ...REPLICAS,
  priority: constant(undefined),
};
/** `awaitOutcome` lifts the time limits that are judged here. `moved-keys.ts` checks it. */
const RETRY = {
  ...BEGIN,
  attempts: orNumber(oneIn(2, 1, 2, 5), 1, Infinity),
  awaitOutcome: constant(undefined),
};

/** Returns the rule for a call that runs transactions of its own. */
const writeRule = (stages: number): Rule => ({
  errors: ["conflict", "deadlock", "undetermined"],
  stages,
  graceMs: COMMIT_GRACE_MS,
});

export async function timestamp(
  caller: Caller,
  options: Drawn<OptionsOf<TxnClient["timestamp"]>> = {},
): Promise<bigint> {
  const [what, span] = [describe("timestamp", options), caller.open()];
  const ts = await caller.call(what, options, {}, (given) => caller.client.timestamp(given));
  caller.stamp(what, ts, span);
  return ts;
}

export async function snapshot(
  caller: Caller,
  moment: Moment | bigint,
  options: Drawn<OptionsOf<TxnClient["snapshot"]>>,
): Promise<View & { reader: Snapshot }> {
  const [ts, span] = [caller.history.timestampOf(moment), caller.open()];
  const what = describe("snapshot", String(moment), options);
  const reader = await caller.call(what, options, {}, (given) => caller.client.snapshot(ts, given));
  if (ts === undefined) caller.stamp(what, reader.timestamp, span);
  const at = ts === undefined ? { ts: reader.timestamp, span } : { ts };
  return { name: what, reader, at, ignoresLocks: options.isolation === "read_committed" };
}

/** Call as the commit begins. */
async function recordEnd(
  caller: Caller,
  attempt: Attempt,
  options: Parameters<typeof outcomeOf>[2],
  committing: Promise<void>,
): Promise<void> {
  const since = attempt.startTs ?? caller.history.latest;
  try {
    await committing;
  } catch (error) {
    ended(caller, attempt, error, await outcomeOf(caller, error, options, since));
    throw error;
  }
  ended(caller, attempt, undefined);
}

/** A put, or a delete if `size` is undefined. */
export async function writeAlone(
  caller: Caller,
  key: string,
  size: number | undefined,
  options: Drawn<OptionsOf<TxnClient["put"]>>,
): Promise<void> {
  const what = describe(size === undefined ? "delete" : "put", key, options);
  const attempt = attemptOf(what, {}, caller.open(), newClaim(caller));
  attempt.claim.keys.add(key);
  attempt.claim.lifeMs = options.expireInMs ?? 0;
  const expires = options.expireInMs !== undefined;
  const value =
    size === undefined ? size : newValue(caller, size, attempt.span, options.expireInMs);
  attempt.writes.set(key, { value, expires, isOptional: false });
  // By default it has the time of a beginning and of a commit.
  const rule = writeRule(options.timeoutMs === undefined ? 3 : 1);
  const writing = caller.call(what, options, rule, (given) =>
    value === undefined ? caller.client.delete(key, given) : caller.client.put(key, value, given),
  );
  await recordEnd(caller, attempt, options, writing);
}

export async function deleteRange(
  caller: Caller,
  options: Drawn<OptionsOf<TxnClient["deleteRange"]>>,
): Promise<void> {
  const [what, span] = [describe("deleteRange", options), caller.open()];
  if ((options.prefix ?? "") === "" && (options.start === undefined || options.end === undefined)) {
    const deleting = caller.client.deleteRange({
      ...withoutUndefinedBounds(options),
      signal: undefined,
    });
    const reason = await deleting.then(() => undefined, reasonOf);
    return caller.expect(reason === "misuse", what, "lacks a bound, but is not refused");
  }
  const [since, has, claim] = [caller.history.latest, selectionOf(options), newClaim(caller)];
  claim.ranges.push(has);
  let result: RangeDeletion["result"] = "failed";
  try {
    // After a reply, a lock, a rollback, a turn and the next beginning may each use up their time.
    const rule = { ...writeRule(UNSEEN_STAGES), stagesPerReply: 6 };
    result = await caller.call(what, options, rule, (given) => caller.client.deleteRange(given));
  } catch (error) {
    expectRival(caller, what, claim, error);
    // Once its last transaction is decided, it deletes nothing more.
    const isDecided = (await outcomeOf(caller, error, options, since)) !== undefined;
    if (reasonOf(error) === "undetermined" && !isDecided) result = "unknown";
    throw error;
  } finally {
    if (result !== "unknown") claim.endMs = caller.host.nowMs();
    caller.history.add({ type: "deleteRange", what, span: caller.close(span), has, result });
  }
}

export async function begin(
  caller: Caller,
  options: Drawn<OptionsOf<TxnClient["begin"]>>,
): Promise<Open> {
  const [what, span, claim] = [describe("begin", options), caller.open(), newClaim(caller)];
  const t = await caller.call(what, options, {}, (given) => caller.client.begin(given));
  return opened(caller, what, t, options, span, claim);
}

type CommitOptions = Drawn<OptionsOf<Open["reader"]["commit"]>>;

export function commit(
  caller: Caller,
  { reader: t, attempt, name }: Open,
  options: CommitOptions,
): Promise<bigint | undefined> {
  const errors = commitErrors(attempt);
  attempt.commitStart = caller.history.entries.length;
  const rule = { errors, defaultMs: 40_000, graceMs: COMMIT_GRACE_MS, readTs: t.startTs };
  return caller.call(describe(`${name}.commit`, options), options, rule, (given) =>
    t.commit(given),
  );
}

const ENDINGS = ["commit", "commit", "commit", "commit", "settled", "rollback", "dispose"] as const;

export async function end(
  caller: Caller,
  open: Open,
  ending: (typeof ENDINGS)[number],
  options: CommitOptions,
): Promise<void> {
  const { reader: t, attempt, name } = open;
  const what = describe(`${name}.${ending}`, options);
  if (ending === "rollback" || ending === "dispose") {
    ended(caller, attempt, ending);
    if (ending === "dispose") await t[Symbol.asyncDispose]();
    else
      await caller.call(what, { signal: options.signal }, { stages: Infinity }, (given) =>
        t.rollback(given),
      );
    expectTimelyRollback(caller, name, attempt.span.endMs);
  } else {
    const committing = commit(caller, open, options);
    await recordEnd(
      caller,
      attempt,
      options,
      committing.then((ts) => committedAt(caller, attempt, ts)),
    );
    if (ending === "settled") await t.settled();
  }
  const reason = await t.put(KEYS[0]!, "").then(() => undefined, reasonOf);
  caller.expect(reason === "misuse", what, "leaves the transaction open");
}

/** Reads what has just been written, while its locks may still be there. */
async function readBack(caller: Caller, { writes }: Attempt): Promise<void> {
  await Promise.all(
    [...writes.keys()].map((key) => get(caller, viewOf(caller), key).catch(ignore)),
  );
}

const retried = (method: "transaction" | "transactionWithCommitTs"): Generator =>
  generator(
    8,
    { options: optionsOf<TxnClient[typeof method]>(RETRY), body: anyBody, reads: boolean() },
    async (caller, { options, body, reads }) => {
      const attempt = await transaction(caller, method, options, body);
      if (reads) await readBack(caller, attempt);
    },
  );

const ofClient = (method: ReadMethod): Generator =>
  generator(CLIENT_READS[method].weight, { read: CLIENT_READS[method].arbitrary }, (caller, args) =>
    args.read(caller, viewOf(caller)),
  );

/** The other members are not part of the manual. */
type SnapshotMethod = Exclude<
  keyof Snapshot,
  "timestamp" | "backoff" | "getKey" | "getKeys" | "getVersion" | "page"
>;

const SNAPSHOT_CALLS: Record<SnapshotMethod, Generator<View & { reader: Snapshot }>> = {
  ...READS,
  at: generator(2, { moment: anyMoment, read: anyOf(READS) }, (caller, { moment, read }, view) => {
    const ts = caller.history.timestampOf(moment) ?? view.reader.timestamp;
    return read(caller, { name: `${view.name}.at`, reader: view.reader.at(ts), at: { ts } });
  }),
};

export const CLIENT_CALLS: Record<keyof TxnClient, Generator> = {
  get: ofClient("get"),
  getWithCommitTs: ofClient("getWithCommitTs"),
  batchGet: ofClient("batchGet"),
  scan: ofClient("scan"),
  transaction: retried("transaction"),
  transactionWithCommitTs: retried("transactionWithCommitTs"),
  timestamp: generator(1, { options: optionsOf<TxnClient["timestamp"]>(CALL) }, (caller, args) =>
    timestamp(caller, args.options),
  ),
  snapshot: generator(
    8,
    {
      moment: anyMoment,
      options: optionsOf<TxnClient["snapshot"]>({ ...CALL, ...REPLICAS, ...ISOLATION }),
      reads: array(anyOf(SNAPSHOT_CALLS), { minLength: 1, maxLength: 3 }),
    },
    async (caller, { moment, options, reads }) => {
      const view = await snapshot(caller, moment, options);
      for (const read of reads) await read(caller, view).catch(ignore);
    },
  ),
  // Goes on after a call has failed.
  begin: generator(
    8,
    {
      options: optionsOf<TxnClient["begin"]>(BEGIN),
      body: anyBody,
      ending: constantFrom(...ENDINGS),
      last: optionsOf<Open["reader"]["commit" | "rollback"]>(CALL),
    },
    async (caller, { options, body, ending, last }) => {
      const open = await begin(caller, options);
      for (const step of body) await step(caller, open).catch(ignore);
      await end(caller, open, ending, last);
    },
  ),
  put: generator(
    4,
    { key: anyKey, size: anySize, options: optionsOf<TxnClient["put"]>({ ...RETRY, ...EXPIRY }) },
    (caller, { key, size, options }) => writeAlone(caller, key, size, options),
  ),
  delete: generator(
    2,
    { key: anyKey, options: optionsOf<TxnClient["delete"]>(RETRY) },
    (caller, { key, options }) => writeAlone(caller, key, undefined, options),
  ),
  deleteRange: generator(
    2,
    { options: optionsOf<TxnClient["deleteRange"]>({ ...RETRY, ...RANGE }) },
    (caller, { options }) => deleteRange(caller, confined(options, caller.history.hasAllKeys)),
  ),
  watch: generator(
    0,
    {
      options: optionsOf<TxnClient["watch"]>({
        ...RANGE,
        from: anyMoment,
        snapshot: oneIn(2, true, true, false),
        progress: oneIn(2, true, true, false),
        holdMs: orNumber(constantFrom(undefined, 0, 2000, 2000), 1, 86_400_000),
        bufferBytes: either<number | undefined>(oneIn(3, 1 << 16), oneIn(2, ...HUGE)),
        timeoutMs: orNumber(oneIn(4, 500, 5000), 0, ...HUGE, Infinity),
        signal: oneIn(8, -1, 1, 500),
      }),
      restMs: constantFrom(0, 0, 20),
    },
    (caller, args) => {
      const { hasAllKeys } = caller.history;
      const options = confined(args.options, hasAllKeys);
      const key = (hasAllKeys ? EXTREME_KEYS : KEYS).findLast(selectionOf(options));
      const drawn = key === undefined ? { ...options, progress: true } : options;
      return watch(caller, drawn, key, args.restMs);
    },
  ),
};
