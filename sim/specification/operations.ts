/** What the clients of a run do: generated calls, several at once, and some longer sequences. */
import { anyKey, CALL, confined, KEYS, oneIn, ROOT } from "./arguments.ts";
import {
  anyOf,
  type Caller,
  describe,
  generator,
  type Generator,
  ignore,
  reasonOf,
  type Step,
} from "./caller.ts";
import { CLIENT_CALLS, deleteRange, snapshot, timestamp, writeAlone } from "./client-calls.ts";
import { array, boolean, constantFrom, integer } from "./fast-check.ts";
import type { Role } from "./history.ts";
import { get, getWithCommitTs, READS, scan, viewOf } from "./reads.ts";
import { WRITE_SKEW } from "./skews.ts";
import { getForUpdate, type Open, type RetryOptions, transaction, write } from "./transactions.ts";
import { watch } from "./watches.ts";

/** One more than a transaction of `deleteRange` takes if the client lists the keys. */
const MANY_KEYS = 257;
/** More than a transaction has attempts, each of which locks one more key. */
const BUSY_KEYS = 24;

/** Keys on both sides of the shared ones. Regions may be split at all of these. */
export const SPLIT_KEYS: readonly string[] = [...KEYS, `${ROOT}0/`, `${ROOT}y/`, `${ROOT}z/`];

const READ_OPTIONS: readonly object[] = [{ after: ROOT }, { limit: 1 }, { reverse: true }];

const all = (caller: Caller, steps: readonly Step[]): Promise<unknown> =>
  Promise.all(steps.map((step) => step(caller, undefined).catch(ignore)));

export const several = (
  step: Generator["arbitrary"],
  minLength: number,
  maxLength: number,
): Generator =>
  generator(6, { steps: array(step, { minLength, maxLength }) }, (caller, { steps }) =>
    all(caller, steps),
  );

const update =
  (key: string): Step<Open> =>
  (caller, open) =>
    get(caller, open, key).then(() => write(caller, open, "put", { key }));

/** Runs the same transaction several times at once. Without faults, none may fail. */
function allCommit(
  caller: Caller,
  count: number,
  options: RetryOptions,
  body: readonly Step<Open>[],
): Promise<unknown> {
  const run: Step = () =>
    transaction(caller, "transaction", options, body).catch((error: unknown) => {
      const problem = `fails without faults: ${String(error)}`;
      caller.expect(!caller.host.isUndisturbed, "a contended transaction", problem);
      throw error;
    });
  return all(caller, Array<Step>(count).fill(run));
}

const CALLS: Record<string, Generator> = {
  ...CLIENT_CALLS,
  "concurrent calls": several(anyOf(CLIENT_CALLS), 2, 4),
  "write skew": WRITE_SKEW,
  // The key has been deleted, or has expired.
  "concurrent inserts": generator(
    1,
    { key: anyKey, expireInMs: oneIn(2, 1) },
    async (caller, { key, expireInMs }) => {
      await writeAlone(caller, key, expireInMs && 1, expireInMs ? { expireInMs } : {});
      await caller.host.sleep(2, undefined);
      const body: Step<Open> = (_, open) => write(caller, open, "insert", { key });
      const insert: Step = () => transaction(caller, "transaction", {}, [body]);
      await all(caller, [insert, insert, insert]);
    },
  ),
  // After a conflict, updates of one key take turns.
  "concurrent updates": generator(
    1,
    { count: integer({ min: 2, max: 6 }), isolation: constantFrom("snapshot", "serializable") },
    (caller, { count, isolation }) => {
      const options = { isolation, attempts: caller.host.isUndisturbed ? 2 : undefined };
      return allCommit(caller, count, options, [update(`${ROOT}y/counter`)]);
    },
  ),
  "concurrent counts": generator(
    1,
    { count: integer({ min: 2, max: 4 }) },
    async (caller, args) => {
      const prefix = `${ROOT}rows/`;
      const body: Step<Open>[] = [
        (_, open) => scan(caller, open, { prefix }),
        (_, open) => write(caller, open, "insert", { key: prefix + caller.nextId() }),
      ];
      await allCommit(caller, args.count, { isolation: "serializable" }, body);
      await deleteRange(caller, { prefix });
    },
  ),
  // The lease may expire before the commit.
  "work under a lease": generator(
    2,
    {
      key: anyKey,
      pessimistic: boolean(),
      read: anyOf(READS),
      ms: constantFrom(0, 100),
      renews: boolean(),
    },
    async (caller, { key, pessimistic, read, ms, renews }) => {
      const check: Step<Open> = (_, open) => scan(caller, open, confined({ start: key, limit: 1 }));
      await writeAlone(caller, key, 1, { expireInMs: 100 });
      await transaction(caller, "transaction", { isolation: "serializable", pessimistic }, [
        (_, open) =>
          pessimistic ? getForUpdate(caller, open, key) : (renews ? check : read)(caller, open),
        () => caller.host.sleep(ms, undefined),
        (_, open) => write(caller, open, "put", { key: renews ? key : `${ROOT}y/work` }),
      ]);
    },
  ),
  // The caller may count on such an option to spare keys.
  "deletes with options of reads": generator(
    1,
    { key: anyKey, isRange: boolean(), options: constantFrom(...READ_OPTIONS) },
    async (caller, { key, isRange, options }) => {
      const { client } = caller;
      const deleting = isRange
        ? client.deleteRange({ ...options, prefix: key })
        : client.delete(key, options);
      const reason = await deleting.then(() => undefined, reasonOf);
      caller.expect(reason === "misuse", describe("a delete", key, options), "is not refused");
    },
  ),
  "reads at an expiry": generator(
    2,
    { key: anyKey, expireInMs: constantFrom(20, 100), read: anyOf(READS) },
    async (caller, { key, expireInMs, read }) => {
      await writeAlone(caller, key, 1, { expireInMs });
      await getWithCommitTs(caller, viewOf(caller), key);
      await caller.host.sleep(expireInMs, undefined);
      await timestamp(caller);
      for (const moment of ["before expiry", "expiry"] as const)
        await read(caller, await snapshot(caller, moment, {}));
    },
  ),
};

function fill(caller: Caller, prefix: string, count: number): Promise<unknown> {
  const body: Step<Open> = async (_, open) => {
    for (let i = 0; i < count; i++) await write(caller, open, "put", { key: prefix + i });
  };
  return transaction(caller, "transaction", {}, [body]);
}

/** Each costs as much as a hundred others. */
const RARE: Record<string, Generator> = {
  "cancelled reads": generator(
    1,
    { count: constantFrom(100, 300), signal: constantFrom(0, 0.3, 1), timeoutMs: CALL.timeoutMs },
    async (caller, { count, signal, timeoutMs }) => {
      const view = await snapshot(caller, "now", {});
      const read: Step = () => scan(caller, view, { prefix: `${ROOT}b/`, signal, timeoutMs });
      await all(caller, Array<Step>(count).fill(read));
    },
  ),
  "many keys": generator(1, { pessimistic: boolean() }, async (caller, { pessimistic }) => {
    const prefix = `${ROOT}many/`;
    await fill(caller, prefix, MANY_KEYS);
    await scan(caller, viewOf(caller), { prefix, reverse: pessimistic });
    await deleteRange(caller, { prefix });
  }),
  "deleteRange beside writers": generator(2, { pessimistic: boolean() }, async (caller, args) => {
    const prefix = `${ROOT}busy/`;
    let [written, isOver] = [0, false];
    const writer: Step = async () => {
      // oxlint-disable-next-line no-unmodified-loop-condition
      while (!isOver) await writeAlone(caller, prefix + (written++ % BUSY_KEYS), 1, {});
    };
    const deleter: Step = () =>
      deleteRange(caller, { ...args, prefix })
        .catch((error: unknown) =>
          caller.expect(reasonOf(error) !== "conflict", "deleteRange", `starves: ${String(error)}`),
        )
        .finally(() => (isOver = true));
    await fill(caller, prefix, BUSY_KEYS);
    await all(caller, [deleter, writer, writer, writer, writer]);
  }),
};

/** While a quorum is well, a call with default options succeeds within the documented bound. */
async function inTime(caller: Caller, what: string, call: () => Promise<unknown>): Promise<void> {
  const { host } = caller;
  const startMs = host.nowMs();
  const failure = await call().then(() => undefined, String);
  const [ms, boundMs] = [Math.round(host.nowMs() - startMs), host.boundMs(startMs)];
  const isInTime = boundMs === undefined || (failure === undefined && ms <= boundMs);
  const problem = `${failure ?? "succeeds"} after ${ms} ms, although a quorum is well`;
  caller.expect(isInTime, what, problem);
}

const OWN_CALLS: Record<string, (caller: Caller, keys: string[]) => Promise<unknown>> = {
  put: (caller, [key]) => writeAlone(caller, key!, 1, {}),
  get: (caller, [key]) => get(caller, viewOf(caller), key!),
  transaction: (caller, keys) => transaction(caller, "transaction", {}, keys.map(update)),
  watch: (caller, [key]) => watch(caller, { start: key!, end: `${key}\0` }, key, 0),
};

const OWN: Record<string, Generator> = Object.fromEntries(
  Object.entries(OWN_CALLS).map(([name, call]) => [
    `${name} of own keys`,
    generator(name === "watch" ? 1 : 4, { isFirst: boolean() }, (caller, { isFirst }) => {
      const keys = ["0", "z"].map((side) => `${ROOT}${side}/${caller.nextId()}`);
      return inTime(caller, name, () => call(caller, isFirst ? keys : keys.reverse()));
    }),
  ]),
);

export type Operation<Target = undefined> = readonly [
  weight: number,
  { readonly kind: string; readonly arbitrary: Generator<Target>["arbitrary"] },
];

export const weighted = <Target>(
  table: Record<string, Generator<Target>>,
  factor: number,
): Operation<Target>[] =>
  Object.entries(table).map(([kind, { weight, arbitrary }]) => [
    weight * factor,
    { kind, arbitrary },
  ]);

export const OPERATIONS: Readonly<Record<Role, readonly Operation[]>> = {
  calls: [...weighted(CALLS, 10), ...weighted(RARE, 1)],
  watches: weighted({ watch: several(CLIENT_CALLS.watch.arbitrary, 1, 3) }, 1),
  "own keys": weighted(OWN, 1),
};
