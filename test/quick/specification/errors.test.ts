/** The specification accepts an error only where the manual allows it. */
import * as assert from "uvu/assert";
import { ClientError, type FailureReason } from "../../../client/core/errors.ts";
import type { Transaction } from "../../../client/core/txn/transaction.ts";
import type { TxnClient } from "../../../client/core/txn/txn-client.ts";
import { Caller, type Host, ignore, type Rule } from "../../../sim/specification/caller.ts";
import { type Attempt, History } from "../../../sim/specification/history.ts";
import { outcomeOf } from "../../../sim/specification/outcomes.ts";
import { rawWrite } from "../../../sim/specification/raw-calls.ts";
import { type RawHost, RawKeys } from "../../../sim/specification/raw-model.ts";
import { get } from "../../../sim/specification/reads.ts";
import { transaction } from "../../../sim/specification/transactions.ts";
import { suite } from "../../harness.ts";

const test = suite("specification: errors");

const failing = (reason: FailureReason, message = "no"): Promise<never> =>
  Promise.reject(new ClientError(reason, message));

/** What the specification reports of `step`. No time passes. */
async function verdictOf(
  step: (caller: Caller) => Promise<unknown>,
  client: object = {},
  overrides: Partial<Host> = {},
): Promise<string> {
  const problems: string[] = [];
  const host: Host = {
    nowMs: () => 0,
    sleep: () => Promise.resolve(),
    controller: () => new AbortController(),
    fail: (problem) => problems.push(problem),
    delayMs: () => 0,
    boundMs: () => undefined,
    safePoint: () => 0n,
    isUndisturbed: false,
    ...overrides,
  };
  await step(new Caller("client", client as TxnClient, host, new History())).catch(ignore);
  return problems[0] ?? "accepted";
}

test("a transaction gives up only after all attempts, and for its body's last reason", async () => {
  /** The body fails with each of `reasons`, and then the client makes an error of its own. */
  const verdict = (reasons: FailureReason[], given: FailureReason, attempts = reasons.length) => {
    const client = {
      async transaction(run: (t: Transaction) => Promise<unknown>): Promise<never> {
        while (reasons.length > 0) await run({ startTs: 1n } as Transaction).catch(ignore);
        return failing(given);
      },
    };
    const body = (caller: Caller) =>
      caller.call("a step", {}, { errors: [...reasons] }, () => failing(reasons.shift()!));
    return verdictOf((caller) => transaction(caller, "transaction", { attempts }, [body]), client);
  };
  assert.is(await verdict(["conflict", "deadlock"], "deadlock"), "accepted");
  assert.match(await verdict(["conflict", "deadlock"], "conflict"), "with conflict");
  assert.match(await verdict(["conflict", "deadlock"], "deadlock", 3), "gives up after 2 runs");
  assert.match(await verdict(["conflict", "exists"], "exists"), "with exists");
});

test("a read may deadlock only in an attempt that may hold locks", async () => {
  const verdict = (attempt: Attempt | undefined, reason: FailureReason = "deadlock") => {
    const reader = { get: () => failing(reason) } as unknown as TxnClient;
    return verdictOf((caller) =>
      get(caller, { name: "t", reader, ...(attempt && { attempt }) }, "k"),
    );
  };
  const attempt = (pessimistic: boolean, isRepeated: boolean, ...locked: string[]) =>
    ({
      options: { pessimistic },
      claim: { isRepeated, keys: new Set(locked), ranges: [] },
      locks: new Set(locked),
      requested: [],
    }) as unknown as Attempt;
  assert.is(await verdict(attempt(true, false, "a")), "accepted");
  assert.is(await verdict(attempt(false, true)), "accepted");
  assert.match(await verdict(undefined), "with deadlock");
  assert.match(await verdict(attempt(false, false)), "with deadlock");
  assert.match(await verdict(attempt(false, false, "a")), "with deadlock");
  assert.match(await verdict(attempt(true, false)), "with deadlock");
  assert.match(await verdict(attempt(true, true)), "with deadlock");
  assert.match(await verdict(attempt(true, false, "a"), "conflict"), "with conflict");
});

test("a flashback excuses only its own refusals", async () => {
  const text = "region 2 is in flashback progress";
  const verdict = (hasFlashback: boolean, reason: FailureReason, message: string) =>
    verdictOf((caller) => {
      caller.history.hasFlashback = hasFlashback;
      return caller.call("get", {}, {}, () => failing(reason, message));
    });
  assert.is(await verdict(true, "refused", text), "accepted");
  assert.match(await verdict(false, "refused", text), "with refused");
  assert.match(await verdict(true, "refused", "permission denied"), "with refused");
  assert.match(await verdict(true, "timeout", text), "with timeout");
});

test("only a call that is sent once is undetermined before its time runs out", async () => {
  const verdict = (rule: Rule, reason: FailureReason, timeoutMs = 1000) =>
    verdictOf((caller) => caller.call("write", { timeoutMs }, rule, () => failing(reason)));
  const commit: Rule = { errors: ["undetermined"] };
  assert.is(await verdict({ isSentOnce: true }, "undetermined"), "accepted");
  assert.is(await verdict(commit, "undetermined", 1), "accepted");
  assert.match(await verdict(commit, "undetermined"), "with undetermined");
  assert.match(await verdict({ isSentOnce: false }, "undetermined", 1), "with undetermined");
  assert.match(await verdict({ isSentOnce: true }, "timeout"), "with timeout");
});

test("a lock request may find itself rolled back, but only during faults", async () => {
  const text = "PessimisticLockRolledBack { start_ts: 1, key: 6b }";
  const verdict = (takesLock: boolean, message: string, isUndisturbed = false) =>
    verdictOf(
      (caller) => caller.call("delete", {}, { takesLock }, () => failing("conflict", message)),
      {},
      { isUndisturbed },
    );
  assert.is(await verdict(true, text), "accepted");
  assert.match(await verdict(true, text, true), "with conflict");
  assert.match(await verdict(false, text), "with conflict");
  assert.match(await verdict(true, "write conflict"), "with conflict");
});

test("an outcome is refused only once GC has passed its transaction, and never expires", async () => {
  const verdict = (reason: FailureReason, safePoint: bigint) => {
    const error = new ClientError("undetermined", "lost");
    error.outcome = () => failing(reason);
    return verdictOf(
      (caller) => outcomeOf(caller, error, {}, 7n),
      {},
      {
        safePoint: () => safePoint,
      },
    );
  };
  assert.is(await verdict("refused", 8n), "accepted");
  assert.match(await verdict("refused", 7n), "with refused");
  assert.match(await verdict("expired", 8n), "with expired");
});

test("a refused raw write may have been applied in part, unless it has one key", async () => {
  async function possibleAfter(written: string[]): Promise<(string | undefined)[]> {
    const keys = new RawKeys({ unanswered: () => 0, clockErrorMs: () => 0 } as RawHost, "raw/");
    const writes = written.map((key) => [key, "new"] as const);
    await verdictOf((caller) =>
      rawWrite(caller, keys, ["batchPut", writes, {}], () => failing("refused")),
    );
    return keys.possible("default", "a", { startMs: 0, endMs: 0 }).map(({ text }) => text);
  }
  assert.equal(await possibleAfter(["a", "b"]), [undefined, "new"]);
  assert.equal(await possibleAfter(["a"]), [undefined]);
});

test.run();
