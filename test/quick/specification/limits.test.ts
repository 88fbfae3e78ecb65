/** The specification rejects a call that outlasts its `timeoutMs`, or conflicts without a rival. */
import * as assert from "uvu/assert";
import { Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { ClientError, type FailureReason } from "../../../client/core/errors.ts";
import { prewriteFailure } from "../../../client/core/locks/key-errors.ts";
import type { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { KeyError } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { Caller, type Host, ignore, type Step } from "../../../sim/specification/caller.ts";
import { begin, deleteRange, end, writeAlone } from "../../../sim/specification/client-calls.ts";
import { History, type Selection } from "../../../sim/specification/history.ts";
import { callPlugin } from "../../../sim/specification/plugins.ts";
import { get, scan, viewOf } from "../../../sim/specification/reads.ts";
import { expectRival } from "../../../sim/specification/rivals.ts";
import { type Open, transaction, write } from "../../../sim/specification/transactions.ts";
import { watch } from "../../../sim/specification/watches.ts";
import { suite } from "../../harness.ts";

const test = suite("specification: time limits and rivals");

let nowMs = 0;
const pass = (ms: number): Promise<void> => Promise.resolve(void (nowMs += ms));
const failing = (reason: FailureReason, key?: string, message = "no"): Promise<never> =>
  Promise.reject(
    new ClientError(reason, message, key === undefined ? undefined : keyToBytes(Key(key))),
  );

async function verdictOf(
  client: object,
  steps: Step[],
  isUndisturbed = true,
  known: Partial<Host> = {},
): Promise<string> {
  const problems: string[] = [];
  const host: Host = {
    nowMs: () => nowMs,
    sleep: pass,
    controller: () => new AbortController(),
    fail: (problem) => problems.push(problem),
    delayMs: () => 0,
    boundMs: () => undefined,
    safePoint: () => 0n,
    isUndisturbed,
    ...known,
  };
  const caller = new Caller("client", client as TxnClient, host, new History());
  for (const step of steps) await step(caller, undefined).catch(ignore);
  return problems[0] ?? "accepted";
}

const T = { startTs: 1n, get: () => pass(0), put: () => pass(0) };
type Body = (t: typeof T) => Promise<unknown>;
const timeoutMs = 1000;

test("each call with stages has its time for each of them", async () => {
  const slowly = (ms: number): object => ({
    put: () => pass(ms),
    deleteRange: () => pass(ms).then(() => 0),
    async *scan() {
      for (const key of ["a", "b"]) {
        await pass(ms);
        yield { key: keyToBytes(Key(key)), value: new Uint8Array() };
      }
    },
    watch: async function* () {
      yield await pass(ms).then(() => ({ commitTs: 1n, changes: [] }));
    },
  });
  const calls: [allowedMs: number, Step][] = [
    [1000, (caller) => writeAlone(caller, "k", 1, { timeoutMs })],
    [60_000, (caller) => writeAlone(caller, "k", 1, {})],
    [32_000, (caller) => deleteRange(caller, { prefix: "k", timeoutMs })],
    [32_000, (caller) => scan(caller, viewOf(caller), { timeoutMs })],
    [4200, (caller) => watch(caller, { timeoutMs, progress: true }, undefined, 0)],
    [32_200, (caller) => watch(caller, { timeoutMs, snapshot: true }, undefined, 0)],
  ];
  for (const [ms, step] of calls) {
    assert.is(await verdictOf(slowly(ms), [step]), "accepted");
    assert.match(await verdictOf(slowly(ms + 300), [step]), `may take ${ms}`);
  }
});

test("a transaction has its time for the beginning and the commit, and any for its body", async () => {
  const verdict = (beginMs: number, commitMs: number): Promise<string> => {
    const client = {
      async transaction(body: Body): Promise<unknown> {
        await pass(beginMs);
        return body(T).finally(() => pass(commitMs));
      },
    };
    const body = [() => pass(3_600_000)];
    return verdictOf(client, [(caller) => transaction(caller, "transaction", { timeoutMs }, body)]);
  };
  assert.is(await verdict(1000, 1000), "accepted");
  assert.match(await verdict(1100, 0), "takes 1100 ms");
  assert.match(await verdict(0, 1300), "takes 1300 ms");
});

test("a commit may outlast its timeout only with a fault near the call", async () => {
  const client = { transaction: (body: Body) => body(T).finally(() => pass(3000)) };
  const steps: Step[] = [(caller) => transaction(caller, "transaction", { timeoutMs }, [])];
  const verdict = (isQuiet: boolean) =>
    verdictOf(client, steps, false, { isQuietSince: () => isQuiet });
  assert.is(await verdict(false), "accepted");
  assert.match(await verdict(true), "takes 3000 ms");
});

test("a flashback excuses a conflict only if the call has met a write or lost a lock", async () => {
  const verdict = (hasMet: boolean, message?: string) => {
    const client = { delete: () => failing("conflict", "k", message) };
    const step: Step = (caller) => {
      caller.history.hasFlashback = true;
      return writeAlone(caller, "k", undefined, {});
    };
    const causes = () => ({ hasMetWrite: () => hasMet, mayHaveLostLock: () => hasMet });
    return verdictOf(client, [step], true, { causes });
  };
  const lost = "lock not found: the transaction was rolled back";
  assert.equal([await verdict(true), await verdict(true, lost)], ["accepted", "accepted"]);
  assert.match(await verdict(false), "has no rival");
  assert.match(await verdict(false, lost), "cannot have lost a lock");
});

test("a conflict needs a recent write of its key; during unknown faults, any earlier one", async () => {
  const verdict = (rival: string, pauseMs: number, isUndisturbed: boolean, message?: string) => {
    const client = { put: () => pass(1), delete: () => failing("conflict", "k", message) };
    const steps: Step[] = [
      (caller) => writeAlone(caller, rival, 1, {}),
      () => pass(pauseMs),
      (caller) => writeAlone(caller, "k", undefined, {}),
    ];
    return verdictOf(client, steps, isUndisturbed);
  };
  assert.is(await verdict("k", 0, true), "accepted");
  assert.is(await verdict("k", 1000, false), "accepted");
  assert.match(await verdict("k", 1000, true), "has no rival");
  assert.match(await verdict("other", 0, false), "has no rival");
  const lost = "lock not found: the transaction was rolled back";
  assert.is(await verdict("other", 0, false, lost), "accepted");
  assert.match(await verdict("other", 0, true, lost), "has no rival");
});

test("only a serializable transaction conflicts on a key that it has read, and on no other", async () => {
  const verdict = (isolation: "snapshot" | "serializable", changed: string): Promise<string> => {
    const client = {
      put: () => pass(1),
      transaction: (body: Body) => body(T).then(() => failing("conflict", changed)),
    };
    const body: Step<Open>[] = [
      (caller, open) => get(caller, open, "read"),
      (caller, open) => write(caller, open, "put", { key: "written" }),
    ];
    return verdictOf(client, [
      (caller) => writeAlone(caller, changed, 1, {}),
      (caller) => transaction(caller, "transaction", { isolation, attempts: 1 }, body),
    ]);
  };
  assert.is(await verdict("serializable", "read"), "accepted");
  assert.match(await verdict("snapshot", "read"), "has no rival");
  assert.match(await verdict("serializable", "other"), "has no rival");
});

test("without faults, a transaction runs again only with a rival", async () => {
  const client = { transaction: (body: Body) => body(T).then(() => body(T)) };
  const body: Step<Open> = (caller, open) => write(caller, open, "put", { key: "k" });
  const step: Step = (caller) => transaction(caller, "transaction", {}, [body]);
  assert.match(await verdictOf(client, [step]), "has no rival, but runs again");
  assert.is(await verdictOf(client, [step], false), "accepted");
});

const knowing = (isLost: boolean, hasMet: boolean): Partial<Host> => ({
  causes: () => ({ mayHaveLostLock: () => isLost, hasMetWrite: () => hasMet }),
});

test("a host that knows the causes excuses a conflict only by one during the call", async () => {
  const verdict = (pauseMs: number, known: Partial<Host>, message?: string): Promise<string> => {
    const client = { put: () => pass(1), delete: () => failing("conflict", "k", message) };
    const steps: Step[] = [
      (caller) => writeAlone(caller, "k", 1, {}),
      () => pass(pauseMs),
      (caller) => writeAlone(caller, "k", undefined, {}),
    ];
    return verdictOf(client, steps, false, known);
  };
  assert.is(await verdict(1000, knowing(false, true)), "accepted");
  assert.match(await verdict(1000, knowing(true, false)), "has no rival");
  const lost = "lock not found: the transaction was rolled back";
  assert.is(await verdict(1000, knowing(true, false), lost), "accepted");
  assert.match(await verdict(0, knowing(false, true), lost), "cannot have lost a lock");
});

test("a prewrite that finds no lock needs a rival or a lost lock, and one of its keys", async () => {
  const abort = "PessimisticLockNotFound { start_ts: 1, key: 6b, reason: LockMissingAmendFail }";
  const { message } = prewriteFailure(KeyError.make({ abort }), (key) => key);
  const verdict = (known: Partial<Host>, named = "k", isUndisturbed = false): Promise<string> => {
    const client = { put: () => pass(1), delete: () => failing("conflict", named, message) };
    const steps: Step[] = [
      (caller) => writeAlone(caller, "k", 1, {}),
      () => pass(1000),
      (caller) => writeAlone(caller, "k", undefined, {}),
    ];
    return verdictOf(client, steps, isUndisturbed, known);
  };
  assert.is(await verdict(knowing(true, false)), "accepted");
  assert.is(await verdict(knowing(false, true)), "accepted");
  assert.match(await verdict(knowing(false, false)), "has no rival");
  assert.match(await verdict(knowing(true, true), "other"), "has no rival");
  assert.match(await verdict(knowing(true, false), "k", true), "has no rival");
  const error = prewriteFailure(KeyError.make({ abort }), (key) => key);
  const isAccepted = (lost: string): boolean => {
    const causes = { mayHaveLostLock: (has: Selection) => has(lost), hasMetWrite: () => false };
    const claim = { keys: new Set(["k", "other"]), ranges: [], causes };
    const results: boolean[] = [];
    const expect = (holds: boolean) => results.push(holds);
    expectRival({ history: new History(), host: {}, expect } as never, "", claim as never, error);
    return results.every(Boolean);
  };
  assert.equal(["k", "other"].map(isAccepted), [true, false]);
});

test("each further run of a transaction needs a cause of its own, and begins in time", async () => {
  const verdict = (runs: number, pauseMs: number, known: Partial<Host>): Promise<string> => {
    const client = {
      put: () => pass(1),
      async transaction(body: Body): Promise<unknown> {
        for (let run = 1; run < runs; run++) await body(T).then(() => pass(pauseMs));
        return body(T);
      },
    };
    const body: Step<Open>[] = [
      (by, open) => write(by, open, "put", { key: "k" }),
      () => pass(500),
    ];
    const steps: Step[] = [
      (caller) => writeAlone(caller, "k", 1, {}),
      (caller) => transaction(caller, "transaction", { timeoutMs }, body),
    ];
    return verdictOf(client, steps, false, known);
  };
  assert.is(await verdict(2, 10_500, knowing(false, false)), "accepted");
  assert.match(await verdict(2, 10_600, knowing(false, false)), "may take 5500");
  assert.match(await verdict(3, 0, knowing(false, false)), "has no rival, but runs again");
  assert.is(await verdict(3, 0, knowing(true, false)), "accepted");
});

test("a call gets time for more stages only by replies", async () => {
  const verdict = (received: number): Promise<string> => {
    let replies = 0;
    const client = {
      async *scan() {
        replies += received;
        yield* await pass(3000).then(() => []);
      },
    };
    const step: Step = (caller) => scan(caller, viewOf(caller), { timeoutMs });
    return verdictOf(client, [step], false, { replies: () => replies });
  };
  assert.is(await verdict(1), "accepted");
  assert.match(await verdict(0), "may take 1000");
});

test("a read's deadlock needs a rival on a key that it reads", async () => {
  const verdict = (rival: string, named: string, pauseMs = 0): Promise<string> => {
    const t = { ...T, get: () => failing("deadlock", named) };
    const client = { put: () => pass(1), transaction: (body: Body) => body(t) };
    const body: Step<Open>[] = [
      (caller, open) => write(caller, open, "put", { key: "locked" }),
      (caller, open) => get(caller, open, "read"),
    ];
    return verdictOf(client, [
      (caller) => writeAlone(caller, rival, 1, {}),
      () => pass(pauseMs),
      (caller) => transaction(caller, "transaction", { pessimistic: true, attempts: 1 }, body),
    ]);
  };
  assert.is(await verdict("read", "read"), "accepted");
  assert.match(await verdict("read", "read", 1000), "has no rival");
  assert.match(await verdict("locked", "read"), "has no rival");
  assert.match(await verdict("locked", "locked"), "has no rival");
});

const waiting = (ms: number, on?: string): Partial<Host> => ({
  waitedMs: (_, method) => (method === on ? ms : 0),
});

test("a rollback takes only as long as its requests, and never more than 40 s", async () => {
  const slowly = (ms: number): object => {
    const rollback = (): Promise<void> => pass(ms);
    const t = { ...T, put: () => failing("misuse"), rollback, [Symbol.asyncDispose]: rollback };
    return {
      begin: () => Promise.resolve(t),
      transaction: (body: Body) => body(T).finally(rollback),
    };
  };
  const body: Step<Open> = (by) =>
    by.call("a step", {}, { errors: ["exists"] }, () => failing("exists"));
  const steps: Step[] = [
    async (caller) => end(caller, await begin(caller, {}), "rollback", {}),
    async (caller) => end(caller, await begin(caller, {}), "dispose", {}),
    (caller) => transaction(caller, "transaction", { pessimistic: true }, [body]),
  ];
  for (const step of steps) {
    const verdict = (ms: number, waitedMs: number): Promise<string> =>
      verdictOf(slowly(ms), [step], false, waiting(waitedMs, "KVPessimisticRollback"));
    assert.is(await verdict(5000, 5000), "accepted");
    assert.match(await verdict(5000, 10), /rollback .* may take 210$/);
    assert.match(await verdict(41_000, 41_000), "may take 40200");
  }
});

test("a plugin call takes only as long as its requests, and gets stages by results", async () => {
  const verdict = (ms: number, waitedMs: number, results: number): Promise<string> => {
    let replies = 0;
    const step: Step = (caller) =>
      callPlugin(caller, { timeoutMs, concurrency: 1 }, false, () => {
        replies = results;
        return pass(ms);
      });
    const known = { ...waiting(waitedMs, "RawCoprocessor"), replies: () => replies };
    return verdictOf({}, [step], false, known);
  };
  assert.is(await verdict(4000, 4000, 1), "accepted");
  assert.match(await verdict(4000, 4000, 0), "may take 2000");
  assert.match(await verdict(900, 10, 1), "may take 210");
});

test("a watch outlasts its timeout or signal only while it waits for PD", async () => {
  const verdict = (ms: number, waitedMs: number, signal?: number): Promise<string> => {
    const client = {
      async transactionWithCommitTs(body: Body): Promise<unknown> {
        return { result: await body(T), commitTs: 9n };
      },
      async *watch() {
        yield { commitTs: 2n, changes: [] };
        await pass(ms).then(() => failing("timeout"));
      },
    };
    const step: Step = (caller) => watch(caller, { timeoutMs, signal, progress: true }, "k", 0);
    return verdictOf(client, [step], false, waiting(waitedMs));
  };
  assert.is(await verdict(2400, 0), "accepted");
  assert.match(await verdict(2500, 0), "may take 2200");
  assert.is(await verdict(5000, 3000), "accepted");
  assert.match(await verdict(11_000, 11_000), "may take 2200");
  assert.is(await verdict(1000, 1000, -1), "accepted");
  assert.match(await verdict(1000, 0, -1), "may take 0");
});

test.run();
