import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import {
  Assertion,
  Mutation,
  Op,
  PessimisticLockRequest,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import { PART_SCENARIOS } from "../../../scenarios/parts.ts";
import { createDecisionLog } from "../../../sim/base/decisions/decision-log.ts";
import { explicitSchedule } from "../../../sim/base/decisions/explicit-schedule.ts";
import { DEFAULT_OPTIONS } from "../../../sim/build.ts";
import { lockTtlProblem } from "../../../sim/parts/transactions/client.ts";
import { ZERO_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import { problemOf, type Run } from "../../../sim/parts/transactions/library.ts";
import { runSeed } from "../../../sim/run.ts";
import { byName } from "../../../sim/runs/scenario.ts";
import { suite } from "../../harness.ts";

const test = suite("sim/parts: transaction-stories");

const scenario = byName(PART_SCENARIOS, "transaction-stories");

test("a seed passes, and its schedule replays it and runs with stories left out", async () => {
  const decisionLog = createDecisionLog();
  const run = await runSeed(scenario, "10", drain, { ...DEFAULT_OPTIONS, decisionLog });
  assert.is(run.violation?.text, undefined);
  for (const kind of ["library story", "protocol story", "transaction", "read a watch"])
    assert.ok(new Map(run.operations).get(kind)?.ok, kind);
  const whole = explicitSchedule(decisionLog);
  const replay = (operations = whole.operations) =>
    runSeed(scenario, "10", drain, { ...DEFAULT_OPTIONS, schedule: { ...whole, operations } });
  assert.is((await replay()).trace, run.trace);
  const some = whole.operations.filter((_, i) => i % 3 === 0);
  assert.is((await replay(some)).violation?.text, undefined);
});

test("a transaction may miss changes only of a key that it locks, and that was and is absent", () => {
  const [key, other] = [Key("k"), Key("other")];
  /** The transaction reads `key` at 10 and commits at 20. An empty value is a delete. */
  const verdict = (locked: Key, values: Readonly<Record<number, string>>): string => {
    const writes = Object.entries(values).map(([ts, value]) => ({
      op: value === "" ? Op.Del : Op.Put,
      value,
      startTs: BigInt(ts) - 1n,
      commitTs: BigInt(ts),
    }));
    const rows = new Map([[key, { locks: [], writes: writes.reverse(), fallbacks: [] }]]);
    const run: Run = {
      startTs: 10n,
      writes: new Map(),
      unchanged: new Set([key]),
      locked: new Set([locked]),
      replaced: new Map(),
      floorTs: 0n,
      outcome: 20n,
    };
    return problemOf({ rows }, run) ?? "accepted";
  };
  assert.is(verdict(key, { 12: "a", 14: "" }), "accepted");
  assert.match(verdict(other, { 12: "a", 14: "" }), "has missed");
  assert.match(verdict(key, { 12: "a" }), "has missed");
  assert.match(verdict(key, { 5: "a", 12: "" }), "has missed");
  assert.match(verdict(key, { 5: "a", 12: "", 14: "a" }), "has missed");
});

test("only a request that cannot take its lock may ask for no time to live", () => {
  const problem = (lockOnlyIfExists: boolean, assertion: Assertion): string | undefined => {
    const mutations = [Mutation.make({ key: Key("k"), assertion })];
    const request = PessimisticLockRequest.make({ mutations, lockOnlyIfExists });
    return lockTtlProblem({ method: "KvPessimisticLock", request }, ZERO_TIMESTAMP, 300);
  };
  assert.is(problem(true, Assertion.NotExist), undefined);
  assert.ok(problem(true, Assertion.None));
  assert.ok(problem(false, Assertion.NotExist));
});

test.run();
