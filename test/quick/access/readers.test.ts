/**
 * The law of a grant to read: whatever calls a reader sends, each transaction can end as its owner
 * wants, and no answer claims an outcome that has not happened.
 */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { authorize } from "../../../engine/access/authorize.ts";
import { rightsOf } from "../../../engine/access/rights.ts";
import { Key } from "../../../engine/base/bytes.ts";
import { composeTimestamp, MAX_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import type { MvccWrite } from "../../../engine/mvcc/calls.ts";
import { recognizeClient } from "../../../engine/protocol/clients.ts";
import { AccessPolicy, Grant, Role, User } from "../../../engine/protocol/gen/accesspb.ts";
import {
  Action,
  Context,
  type LockInfo,
  Mutation,
  Op,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import { TIKV_SERVICE } from "../../../engine/protocol/services.ts";
import { suite } from "../../harness.ts";
import { Store } from "../../rig/mvcc/store.ts";

const test = suite("access/readers");

const KEYS = ["k1", "k2", "k3"];
const PRIMARY = "k1";
const at = (ms: number) => composeTimestamp(ms, 0);
const [START, COMMIT, LATER] = [at(1000), at(90_000), at(99_000)];

/** The user may write other keys, which must not help it. */
const grants = [Grant.make({ prefix: Key("k") }), Grant.make({ prefix: Key("own"), write: true })];
const policy = AccessPolicy.make({
  users: [User.make({ name: "reader", roles: ["reader"] })],
  roles: [Role.make({ name: "reader", grants })],
});
const READER = rightsOf({ nodes: [], admins: [] }, policy, "reader");

type Method = MvccWrite["method"];
/** The fields of any request or response that the model looks at. */
interface Fields {
  readonly key?: string;
  readonly primaryKey?: string;
  readonly keys?: readonly string[];
  readonly forUpdateTs?: bigint;
  readonly commitVersion?: bigint;
  readonly commitTs?: bigint;
  readonly lockTtl?: number;
  readonly action?: Action;
  readonly lockInfo?: LockInfo;
  readonly locks?: readonly LockInfo[];
  readonly error?: unknown;
  readonly errors?: readonly unknown[];
}

const callOf = (method: Method, fields: object): MvccWrite =>
  ({ method, request: TIKV_SERVICE.methods[method].request.make(fields) }) as MvccWrite;

function asReader(store: Store, method: Method, fields: object, agent = "") {
  const { request } = callOf(method, { context: Context.make(), ...fields });
  const verdict = authorize(READER, TIKV_SERVICE.methods[method].path, request);
  if (verdict.type !== "allowed") throw new Error("the call is refused");
  const { traits } = recognizeClient({ "user-agent": agent });
  const { response } = store.evaluate({ method, request: verdict.request, traits } as MvccWrite);
  return { ...store.last!, response: response as Fields };
}

/** The owner's calls in order. The last of them end the transaction with `outcome`. */
function stepsOf(mode: string, order: readonly string[], outcome: string) {
  const common = { primaryLock: PRIMARY, startVersion: START, lockTtl: 3000 };
  const isPessimistic = mode === "pessimistic";
  const lock = (key: string) => ({
    key,
    makes: "pessimistic",
    call: callOf("KvPessimisticLock", {
      ...common,
      forUpdateTs: START,
      mutations: [Mutation.make({ op: Op.PessimisticLock, key: Key(key) })],
    }),
  });
  const prewrite = (key: string) => ({
    key,
    makes: "prewritten",
    call: callOf("KvPrewrite", {
      ...common,
      mutations: [Mutation.make({ key: Key(key), value: Uint8Array.of(49) })],
      minCommitTs: START + 1n,
      useAsyncCommit: mode === "async",
      secondaries: mode === "async" && key === PRIMARY ? KEYS.slice(1) : [],
      ...(isPessimistic && { forUpdateTs: START, pessimisticActions: [1] }),
    }),
  });
  const method = outcome === "committed" ? "KvCommit" : "KvBatchRollback";
  const end = (key: string) => ({
    key,
    makes: outcome,
    call: callOf(method, { keys: [key], startVersion: START, commitVersion: COMMIT }),
  });
  return [...(isPessimistic ? KEYS.map(lock) : []), ...order.map(prewrite), ...KEYS.map(end)];
}

const anyKey = fc.constantFrom(...KEYS);
const anyKeys = fc.subarray(KEYS);
const anyTime = fc.constantFrom(0n, at(2000), at(50_000), MAX_TIMESTAMP);
const anyOutcome = fc.constantFrom(0n, at(80_000), COMMIT);
const startVersion = fc.constant(START);
const arbitraryCall = (method: Method, fields: Record<string, fc.Arbitrary<unknown>>) =>
  fc.record(fields).map((asked) => ({ method, asked: asked as Fields }));

const anyCall = fc.oneof(
  arbitraryCall("KvCheckTxnStatus", {
    primaryKey: anyKey,
    lockTs: startVersion,
    currentTs: anyTime,
    callerStartTs: anyTime,
    rollbackIfNotExist: fc.boolean(),
    forceSyncCommit: fc.boolean(),
    resolvingPessimisticLock: fc.boolean(),
    verifyIsPrimary: fc.boolean(),
  }),
  arbitraryCall("KvCleanup", { key: anyKey, startVersion, currentTs: anyTime }),
  arbitraryCall("KvCheckSecondaryLocks", { keys: anyKeys, startVersion }),
  arbitraryCall("KvResolveLock", { keys: anyKeys, startVersion, commitVersion: anyOutcome }),
  arbitraryCall("KvResolveLock", {
    txnInfos: anyOutcome.map((status) => [{ txn: START, status }]),
  }),
  arbitraryCall("KVPessimisticRollback", { keys: anyKeys, startVersion, forUpdateTs: anyTime }),
);

const anyAttempt = fc.record({
  /** The number of the owner's calls that come first. */
  after: fc.nat(9),
  call: anyCall,
  agent: fc.constantFrom("grpc-go/1", "tonic/0.10.2", "tonic/0.12.0"),
  context: fc.constantFrom(
    {},
    { requestSource: "finisher" },
    { reader: { writable: [{ startKey: "", endKey: "" }] } },
  ),
});

const isFailure = ({ error, errors = [] }: Fields) => error !== undefined || errors.length > 0;
const isLock = (state: string | undefined) => state === "pessimistic" || state === "prewritten";

/** Whether a successful answer is true of `states`, the state of each key. */
function isTrue(method: Method, asked: Fields, reply: Fields, states: Record<string, string>) {
  const { keys = [] } = asked;
  const named = (keys.length > 0 ? keys : KEYS).map((key) => states[key]);
  const state = states[asked.key ?? asked.primaryKey ?? ""];
  if (method === "KVPessimisticRollback")
    return asked.forUpdateTs! < START || !named.includes("pessimistic");
  if (method === "KvResolveLock") {
    const isOther = keys.length > 0 && asked.commitVersion !== COMMIT;
    return !named.some(isLock) && !(isOther && named.includes("committed"));
  }
  if (method === "KvCheckSecondaryLocks") {
    if (reply.commitTs! > 0n) return named.includes("committed");
    const areLocked = keys.every((key) => states[key] === "prewritten");
    return named.includes("rolled back") || (areLocked && reply.locks!.length === keys.length);
  }
  if (reply.commitVersion! > 0n) return state === "committed";
  if (reply.lockTtl! > 0) return true;
  const isUndecided = reply.action === Action.LockNotExistDoNothing;
  return state === "rolled back" || (isUndecided && !isLock(state));
}

test("a reader changes no outcome, and is told none that has not happened", async () => {
  const anyPlan = fc.record({
    mode: fc.constantFrom("optimistic", "pessimistic", "async"),
    order: fc.shuffledSubarray(KEYS, { minLength: KEYS.length }),
    outcome: fc.constantFrom("committed", "rolled back"),
  });
  const law = fc.property(anyPlan, fc.array(anyAttempt, { maxLength: 6 }), (plan, attempts) => {
    const store = new Store();
    const states: Record<string, string> = {};
    const attempt = ({ call: { method, asked }, agent, context }: (typeof attempts)[0]): void => {
      const fields = { ...asked, context: Context.make(context as Partial<Context>) };
      const { response, isUndecided, unfinished = [] } = asReader(store, method, fields, agent);
      for (const { key } of unfinished) assert.ok(isLock(states[key]));
      if (isUndecided || isFailure(response)) return;
      assert.ok(isTrue(method, asked, response, states), `the answer to ${method} is not true`);
    };
    const steps = stepsOf(plan.mode, plan.order, plan.outcome);
    for (const [i, { key, makes, call }] of steps.entries()) {
      attempts.filter(({ after }) => after % steps.length === i).forEach(attempt);
      assert.not(
        isFailure(store.evaluate(call).response as Fields),
        `the owner's ${call.method} of ${key}`,
      );
      states[key] = makes;
    }
    const stored = KEYS.map((key) => store.say(`get ${key} @${LATER}`).startsWith("value="));
    assert.equal(stored, Array(KEYS.length).fill(plan.outcome === "committed"));
  });
  await fc.assert(law, { numRuns: 1500 });
});

test("the finisher gets each lock that a reader would remove, with its own primary key", () => {
  const store = new Store();
  store.say("prewrite @10 primary=k1 put:k1=1 put:k2=1");
  store.say("prewrite @10 primary=k9 put:k3=1");
  const { unfinished } = asReader(store, "KvResolveLock", { startVersion: 10n });
  assert.equal(
    unfinished!.map(({ primaryLock, key, secondaries }) => [primaryLock, key, ...secondaries]),
    [
      ["k1", "k1", "k2"],
      ["k9", "k3"],
    ],
  );
});

test("a user still decides the locks on the keys that it may write", () => {
  const store = new Store();
  store.say("prewrite @10 primary=own1 put:own1=1");
  asReader(store, "KvResolveLock", { startVersion: 10n, commitVersion: 11n });
  assert.is(store.say("scan a..z @20"), "pairs=[{key=own1, value=1}]");
});

test.run();
