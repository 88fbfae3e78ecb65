/** No request holds the store's thread for long, or takes memory without a bound. */
import * as assert from "uvu/assert";
import { Ticket } from "../../../engine/base/ids.ts";
import { EvalBudget, MAX_ROW_WORK } from "../../../engine/coprocessor/evaluation/budget.ts";
import { compileExpression } from "../../../engine/coprocessor/compile/expressions.ts";
import { EvalFlag, evalContext } from "../../../engine/coprocessor/evaluation/context.ts";
import { coprocessorOf } from "../../../engine/coprocessor/job.ts";
import type { EvalPorts } from "../../../engine/coprocessor/expression/ports.ts";
import { FieldFlag, MysqlType } from "../../../engine/coprocessor/types/field-type.ts";
import * as tipb from "../../../engine/protocol/gen/tipb.ts";
import { step } from "../../../engine/store/index.ts";
import type { StoreEffect, StoreInput } from "../../../engine/store/types.ts";
import { createOffload } from "../../../server/coprocessor/offload.ts";
import { platformPorts } from "../../../server/coprocessor/ports.ts";
import * as plans from "../../../sim/workloads/table/plans.ts";
import { sumBy } from "../../rig/coprocessor/table.ts";
import { suite } from "../../harness.ts";
import { call, evaluate, INT, TEXT } from "../../rig/coprocessor/expression/expressions.ts";
import { putRow, responseOf, TableCluster } from "../../rig/coprocessor/table-cluster.ts";

const test = suite("coprocessor: limits on work");

const TOO_MUCH = /more than 268435456 units of work for one row/;
const JSON_TYPE = { ...INT, tp: MysqlType.Json, flag: FieldFlag.ParseToJson };
const SLICE_WORK = 1 << 18;

const json = (value: unknown): tipb.Expr =>
  call("CastStringAsJson", JSON_TYPE, JSON.stringify(value));
const list = <T>(length: number, item: (i: number) => T): T[] =>
  Array.from({ length }, (_, i) => item(i));
const spaces = (count: number): tipb.Expr => call("Space", TEXT, BigInt(count));
const like = (text: string, pattern: string): tipb.Expr => call("LikeSig", INT, text, pattern, 92n);
const regexp = (text: string, pattern: string): tipb.Expr =>
  call("RegexpLikeSig", INT, text, pattern);

/** Evaluates on a row that has only `left` units of its limit left, which keeps the tests fast. */
function evaluateWithin(left: number, expr: tipb.Expr): unknown {
  const budget = new EvalBudget();
  const { at } = compileExpression(expr, [], evalContext(platformPorts, {}, budget));
  budget.charge(budget.left - left);
  return at([], 0);
}

let seed = 7;
const BASES = list(4000, () => "acgt"[(seed = (seed * 48_271) % 2_147_483_647) % 4]).join("");
const A = "a".repeat(4000);

/** Each takes about the product of two lengths. Their inputs alone cost far less than the limit. */
const QUADRATIC: Readonly<Record<string, tipb.Expr>> = {
  LIKE: like(A, `%${"a".repeat(900)}b`),
  "REGEXP with a new state for each character": regexp(BASES, "a[acgt]{200}[^acgt]"),
  "REGEXP_INSTR with many threads": call("RegexpInStrSig", INT, BASES, "[acgt]{600}[^acgt]"),
  "REGEXP without alternatives": regexp(A, `^(?:${"()".repeat(100)}a)*$`),
  "REGEXP with a long literal": regexp(A + A, `${"a".repeat(600)}b`),
  "REGEXP_REPLACE that searches again": call("RegexpReplaceSig", TEXT, A, "a.*z|a", ""),
  "REGEXP_REPLACE with many pieces": call("RegexpReplaceSig", TEXT, A, "()", "\\1".repeat(100)),
  REPLACE: call("Replace", TEXT, A.repeat(10), `${A}b`, ""),
  FIELD: call("FieldString", { ...INT, collate: -255 }, A, ...list(100, String)),
  JSON_CONTAINS: call("JsonContainsSig", INT, json(list(400, Number)), json(list(400, () => 399))),
  JSON_EXTRACT: call(
    "JsonExtractSig",
    JSON_TYPE,
    json(list(400, Number)),
    `$${"**[0]".repeat(100)}`,
  ),
  JSON_REMOVE: call(
    "JsonRemoveSig",
    JSON_TYPE,
    json(list(400, Number)),
    ...list(100, () => "$[0]"),
  ),
  JSON_MERGE_PATCH: call(
    "JsonMergePatchSig",
    JSON_TYPE,
    json({ a: A }),
    ...list(200, () => json({})),
  ),
};

for (const [name, expr] of Object.entries(QUADRATIC))
  test(`${name} is charged for its steps`, () => {
    assert.throws(() => evaluateWithin(4_000_000, expr), TOO_MUCH);
  });

test("simple searches of the same values are charged little", () => {
  assert.is(evaluateWithin(200_000, like(A, "%ab%")), 0);
  assert.is(evaluateWithin(200_000, regexp(BASES, "[0-9]+$")), 0);
  assert.is(evaluateWithin(200_000, call("Replace", TEXT, `b${A}b`, A, "c")), "bcb");
  assert.is(evaluate(regexp(`b${A}`, "a".repeat(300))), "1");
  assert.is(
    evaluate(call("RegexpReplaceSig", TEXT, "abcdefghijk", "(.)".repeat(11), "\\9\\1")),
    "ia",
  );
  assert.is(evaluate(call("InString", INT, A.repeat(5), "a", A.repeat(5))), "1");
});

test("long values are refused before a function reads them, and nested calls add up", () => {
  const hex = call("HexStrArg", TEXT, spaces(16 << 20));
  assert.throws(() => evaluateWithin(MAX_ROW_WORK / 2, hex), TOO_MUCH);
  const upper = (inner: tipb.Expr): tipb.Expr => call("UpperUTF8", TEXT, inner);
  assert.is(evaluateWithin(1_000_000, call("Length", INT, upper(spaces(100_000)))), 100_000);
  assert.throws(() => evaluateWithin(1_000_000, upper(upper(upper(spaces(100_000))))), TOO_MUCH);
  assert.is(evaluate(call("Length", INT, upper(spaces(6 << 20)))), String(6 << 20));
});

test("a pattern that is too large or too slow to parse is refused before it is compiled", () => {
  const refusal = /more than 100000 instructions/;
  assert.throws(() => evaluateWithin(4_000_000, regexp("b", "a{1000}".repeat(101))), refusal);
  for (const pattern of [
    "(?:".repeat(9000) + "a*)".repeat(9000),
    "\\pL".repeat(2000),
    `(?i)${"[\\x{100}-\\x{1e000}]".repeat(100)}`,
    "\\pL{1000}".repeat(50),
  ])
    assert.throws(() => evaluateWithin(MAX_ROW_WORK / 2, regexp("b", pattern)), TOO_MUCH);
});

test("the patterns of a request share a limit on memory, and clear their caches at another", () => {
  const run = (budget: EvalBudget): unknown =>
    compileExpression(regexp(BASES, "a.{8}\\d"), [], evalContext(platformPorts, {}, budget)).at(
      [],
      0,
    );
  const budget = new EvalBudget();
  assert.is(run(budget), 0);
  assert.ok(budget.patternBytes > 4096 && budget.patternCacheBytes > 50_000);
  budget.patternCacheBytes = 16 << 20;
  assert.is(run(budget), 0);
  assert.is(budget.patternCacheBytes, 16 << 20);
  budget.patternBytes = (32 << 20) - 4096;
  assert.throws(() => run(budget), /Patterns need more than 33554432 bytes/);
});

const cluster = new TableCluster(1);
cluster.commit(list(40, (id) => putRow([id, id % 4, 40 - id])));

/** The effects, the work and the memory of suspended reads in each step of one query. */
function stepsOf(executors: readonly tipb.Executor[], ports: EvalPorts = platformPorts, flags = 0) {
  const node = cluster.nodes[0]!;
  const data = plans.encodePlan([plans.tableScan(), ...executors], 1, { flags });
  const query = cluster.queryCall({ data });
  const [effects, work, bytes]: [StoreEffect[], number[], number[]] = [[], [], []];
  let input: StoreInput = { type: "request", ticket: Ticket(1e6), call: query };
  for (let state = node.state!; work.length < 100_000; input = { type: "resume" }) {
    const next = step(state, cluster.now, node.tables, [input], {
      coprocessor: coprocessorOf(ports),
    });
    ({ state } = next);
    effects.push(...next.effects);
    work.push(next.readWork);
    bytes.push(state.readPool.tasks[0]?.bytes ?? 0);
    for (const effect of next.effects)
      if (effect.type === "reply")
        return { response: responseOf(effect.reply), effects, work, bytes };
  }
  throw new Error("the request does not end");
}

const plansWith = (zero: tipb.Expr): tipb.Executor[] => {
  const plus = (offset: number): tipb.Expr => call("PlusInt", INT, plans.column(offset), zero);
  const projection = { exprs: [plus(2)] };
  return [
    plans.where(plus(1)),
    tipb.Executor.make({ tp: tipb.ExecType.TypeProjection, projection }),
    plans.topN(plus(2), 5),
    plans.limit(1, { partitionBy: [{ expr: plus(1), desc: false }] }),
    plans.limit(1, { truncateKeyExpr: [zero] }),
    sumBy(plus(2), plans.column(1)),
    sumBy(plans.column(2), plus(1)),
  ];
};

test("every executor pauses between costly rows, and gives the result of a cheap plan", () => {
  const cheap = plansWith(plans.constant(0));
  // About two slices for each row.
  for (const [i, plan] of plansWith(like(A, `%${"a".repeat(20)}b`)).entries()) {
    const { response, work } = stepsOf([plan]);
    assert.equal(response.data, stepsOf([cheap[i]!]).response.data);
    assert.ok(work.length >= 20 && Math.max(...work) < 5 * SLICE_WORK, `plan ${i}: ${work.join()}`);
  }
});

const offloading = (inlineWork: number): EvalPorts => ({
  ...platformPorts,
  offload: createOffload(inlineWork),
});
const { offload: _, ...INLINE } = platformPorts;

test("every executor leaves costly rows to the worker thread, with the same result", () => {
  const ports = offloading(100_000);
  const cheap = plansWith(plans.constant(0));
  // The second LIKE is costly only for some rows.
  const text = call("Space", TEXT, call("MultiplyInt", INT, plans.column(1), 300n));
  for (const zero of [
    like(A, `%${"a".repeat(40)}b`),
    call("LikeSig", INT, text, `%${" ".repeat(99)}b`, 92n),
  ]) {
    for (const [i, plan] of plansWith(zero).entries()) {
      const { response, work } = stepsOf([plan], ports);
      assert.equal(response.data, stepsOf([cheap[i]!]).response.data);
      assert.ok(Math.max(...work) < 4 * SLICE_WORK, `plan ${i}: ${Math.max(...work)}`);
    }
  }
});

test("no quadratic function takes more than its allowance on the store's thread", () => {
  const ports = offloading(100_000);
  for (const [name, expr] of Object.entries(QUADRATIC)) {
    const projection = { exprs: [expr] };
    const plan = [
      plans.limit(2),
      tipb.Executor.make({ tp: tipb.ExecType.TypeProjection, projection }),
    ];
    const { response, work } = stepsOf(plan, ports);
    assert.is(response.otherError, "");
    assert.equal(response.data, stepsOf(plan, INLINE).response.data, name);
    // The first step also compiles the plan.
    assert.ok(Math.max(...work.slice(1)) < 4 * SLICE_WORK && work[0]! < 4_000_000, name);
  }
});

test("an offloaded row gives its warnings once, and its errors", () => {
  const costly = like(A, `%${"a".repeat(40)}b`);
  const truncated = call("CastStringAsInt", INT, "1x");
  const sum = call("PlusInt", INT, truncated, costly);
  const responseTo = (expr: tipb.Expr, flags: number, ports: EvalPorts): tipb.SelectResponse =>
    plans.decodeResult(stepsOf([plans.where(expr)], ports, flags).response.data);
  const ports = offloading(100_000);
  const warned = responseTo(sum, EvalFlag.TruncateAsWarning, ports);
  assert.is(warned.warnings.length, 40);
  assert.equal(warned, responseTo(sum, EvalFlag.TruncateAsWarning, INLINE));
  const failing = call("PlusInt", INT, costly, truncated);
  assert.is(responseTo(failing, 0, ports).error?.code, 1292);
});

test("a suspended query counts its compiled patterns as memory of the read pool", () => {
  const { bytes } = stepsOf([plans.where(regexp("b", "a{1000}".repeat(5)))]);
  assert.ok(Math.max(...bytes) > 1_000_000);
});

test("an unexpected error fails the request and is logged, unlike an SQL error", () => {
  const broken = (): never => {
    throw new TypeError("x is undefined");
  };
  const errorsOf = (effects: StoreEffect[]): unknown[] =>
    effects.flatMap((e) => (e.type === "log" && e.level === "error" ? [e.fields["error"]] : []));
  const { response, effects } = stepsOf([plans.where(regexp("a", "a"))], {
    ...platformPorts,
    regexp: broken,
  });
  assert.is(response.otherError, "the request cannot be evaluated: x is undefined");
  assert.equal(errorsOf(effects), ["TypeError: x is undefined"]);
  assert.equal(errorsOf(stepsOf([plans.where(regexp("a", "("))]).effects), []);
});

test.run();
