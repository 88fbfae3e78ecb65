/**
 * The checks of the clients under faults reject wrong histories, and excuse only listed defects.
 */
import { readFileSync } from "node:fs";
import * as assert from "uvu/assert";
import { suite } from "../../../harness.ts";
import { appends } from "../../../rig/tikv-clients/chaos/appends.ts";
import { DEFECTS, hasSkippedWrite } from "../../../rig/tikv-clients/chaos/defects.ts";
import type {
  Attempt,
  History,
  Observed,
  Outage,
  Workload,
} from "../../../rig/tikv-clients/chaos/history.ts";
import type { Call } from "../../../rig/tikv-clients/chaos/program.ts";
import { registers } from "../../../rig/tikv-clients/chaos/registers.ts";

const test = suite("clients/chaos/checks");
const KEYS = ["a/0/0", "a/0/1", "z/0/2"];

/** Each line is a call, its outcome and its pairs. They run one after the other. */
function judge(
  workload: Workload,
  lines: string[],
  stored: Record<string, string>,
  rest: Partial<History> = {},
): string {
  const calls = lines.map((line, i): Call => {
    const [words, answer] = line.split(": ");
    const [outcome, ...found] = answer!.split(" ") as [Call["outcome"], ...string[]];
    const pairs = new Map(found.map((pair) => pair.split("=") as [string, string]));
    return { words: words!.split(" "), outcome, pairs, text: "", fromMs: 2 * i, toMs: 2 * i + 1 };
  });
  const history = { language: "Go", mode: "optimistic", id: 0, attempts: [], outages: [] } as const;
  const whole = { ...history, attempts: [], calls, ...rest };
  const { problems, defects } = workload.judge(whole, new Map(Object.entries(stored)));
  return problems.length > 0 ? "wrong" : [...defects].join();
}

const everywhere = (value: string) => Object.fromEntries(KEYS.map((key) => [key, value]));
const attempt = (answer: Attempt["answer"]): Attempt =>
  ({
    call: { method: "RawPut" },
    keys: ["a/0/0"],
    fromMs: 0,
    toMs: 1,
    answer,
  }) as unknown as Attempt;

test("lost, partial, repeated and failed commits and stale reads are rejected", () => {
  const calls = ["append m 0,: ok", "append m 1,: unknown", "append m 2,: failed"];
  for (const value of ["0,", "0,1,"]) assert.is(judge(appends, calls, everywhere(value)), "");
  for (const value of ["", "1,", "0,0,", "0,2,", "0,3,"])
    assert.is(judge(appends, calls, everywhere(value)), "wrong", value);
  assert.is(judge(appends, calls, { ...everywhere("0,"), "z/0/2": "0,1," }), "wrong");
  for (const read of ["get a/0/0: ok", "scan a/0/ a/00: ok a/0/0=0, a/0/1=0,1,"])
    assert.is(judge(appends, [...calls, read], everywhere("0,1,")), "wrong", read);
});

test("an older raw value is excused only by an attempt without an answer", () => {
  const calls = ["put v0 a/0/0: ok", "put v1 a/0/0: ok"];
  const judged = (value: string, answer: Attempt["answer"]) =>
    judge(registers, calls, { "a/0/0": value }, { attempts: [attempt(answer)] });
  assert.is(judged("v1", "success"), "");
  assert.is(judged("v0", "success"), "wrong");
  assert.is(judged("v0", "nothing"), DEFECTS.lateWrite);
  assert.is(judged("", "nothing"), "wrong");
});

test("a refused swap can have taken effect only if it was repeated", () => {
  const judged = (...attempts: Attempt[]) =>
    judge(registers, ["swap v0 a/0/0: ok a/0/0=v0"], { "a/0/0": "v0" }, { attempts });
  assert.is(judged(attempt("success"), attempt("success")), "");
  assert.is(judged(attempt("success")), "wrong");
});

const during = (kind: Outage["kind"], seen: keyof Observed, ...more: (keyof Observed)[]) => {
  const span = { fromMs: 0, toMs: 9 };
  const observed: Observed = { withoutPd: [], refusedLookups: [] };
  for (const name of [seen, ...more]) observed[name].push(span);
  return { outages: [{ kind, ...span }], observed };
};

test("a skipped key needs its client, a fault that left PD without a leader, and no success", () => {
  const cause = during("pd-kill", "withoutPd");
  const judged = (rest: Partial<History>) =>
    judge(registers, ["batch-put v0 a/0/0: ok"], {}, { language: "Rust", ...cause, ...rest });
  assert.is(judged({}), DEFECTS.skippedKeys);
  assert.is(judged(during("blackout", "withoutPd")), DEFECTS.skippedKeys);
  for (const rest of [
    { language: "Go" as const },
    { outages: [] },
    { attempts: [attempt("success")] },
    // A follower was killed, and the leader served on.
    { observed: { ...cause.observed, withoutPd: [] } },
    { observed: { ...cause.observed, withoutPd: [{ fromMs: 5, toMs: 9 }] } },
    during("blackout", "withoutPd", "refusedLookups"),
    during("store-kill", "withoutPd"),
  ])
    assert.is(judged(rest), "wrong", JSON.stringify(rest));
});

test("an outage of PD does not excuse a call that has gone on for long after it", () => {
  const history = { language: "Rust", attempts: [], ...during("pd-kill", "withoutPd") } as never;
  const isExcused = (toMs: number) =>
    hasSkippedWrite(history, { words: ["batch-put"], fromMs: 0, toMs } as never, "a/0/0");
  assert.equal([isExcused(2000), isExcused(20_000)], [true, false]);
});

test("a store's fault excuses no skipped key of Python", () => {
  const judged = (rest: Partial<History>) =>
    judge(registers, ["batch-put v0 a/0/0: ok"], {}, { language: "Python", ...rest });
  for (const rest of [during("store-kill", "withoutPd"), during("blackout", "refusedLookups")])
    assert.is(judged(rest), "wrong", JSON.stringify(rest));
});

/** A request of the transaction `startVersion`, which appends "0,". */
function served(method: string, startVersion: bigint, keys: string[], fromMs = 0, toMs = fromMs) {
  const request = { startVersion, commitVersion: 0n, mutations: [{ value: Buffer.from("0,") }] };
  return { call: { method, request }, keys, fromMs, toMs, answer: "success" } as unknown as Attempt;
}

test("a skipped key does not excuse the loss of a committed key", () => {
  const [first, second] = KEYS as [string, string];
  const attempts = ["KvPrewrite", "KvCommit"].map((method) => served(method, 7n, [first, second]));
  const rest = { language: "Rust" as const, attempts, ...during("pd-kill", "withoutPd") };
  const judged = (stored: Record<string, string>) =>
    judge(appends, ["append m 0,: ok"], stored, rest);
  assert.is(judged({ [first]: "0,", [second]: "0," }), DEFECTS.skippedKeys);
  assert.is(judged({ [first]: "0," }), "wrong");
  assert.is(judged({}), "wrong");
});

test("each defect that excuses a failure is listed", () => {
  const page = new URL("../../../../../docs/reference/client-defects.md", import.meta.url);
  for (const words of Object.values(DEFECTS)) assert.match(readFileSync(page, "utf8"), words);
});

test.run();
