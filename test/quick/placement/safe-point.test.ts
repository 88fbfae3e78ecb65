import * as fc from "fast-check";
import * as assert from "uvu/assert";
import {
  applySafePoint,
  checkedPointOf,
  expire,
  GC_WORKER,
  lowestService,
  NEVER,
  NO_SAFE_POINTS,
} from "../../../engine/placement/safe-point.ts";
import type { SafePointCommand, SafePoints } from "../../../engine/placement/safe-point.ts";
import { readSafePoints, safePointsTuple } from "../../../engine/placement/safe-point-codec.ts";
import { suite } from "../../harness.ts";

const test = suite("placement/safe-point");

function after(points: SafePoints, ...commands: readonly SafePointCommand[]): SafePoints {
  let next = points;
  for (const command of commands) {
    const result = applySafePoint(next, command);
    assert.ok(result.ok);
    next = result.points;
  }
  return next;
}

const barrier = (id: string, timestamp: bigint, expiresAt = NEVER): SafePointCommand => ({
  type: "set_barrier",
  barrier: { id, timestamp, expiresAt, global: false },
  lenient: false,
});
const advance = (target: bigint, now = 0): SafePointCommand => ({
  type: "advance_transaction",
  target,
  lenient: false,
  now,
});

test("a barrier holds the transaction safe point and names itself", () => {
  const result = applySafePoint(after(NO_SAFE_POINTS, barrier("backup", 50n)), advance(90n));
  assert.ok(result.ok);
  assert.is(result.after, 50n);
  assert.match(result.blocker, /backup/);
});

test("an expired barrier blocks nothing and is removed", () => {
  const points = after(NO_SAFE_POINTS, barrier("backup", 50n, 10), advance(90n, 10));
  assert.is(points.transaction, 90n);
  assert.equal(points.barriers, []);
  assert.is(expire(points, 10), points);
});

test("a barrier behind the transaction safe point is refused", () => {
  const result = applySafePoint(after(NO_SAFE_POINTS, advance(90n)), barrier("late", 89n));
  assert.ok(!result.ok);
  assert.match(result.message, "PD:gc:ErrGCBarrierTSBehindTxnSafePoint");
});

test("the collector's safe point never passes that of transactions", () => {
  const points = after(NO_SAFE_POINTS, advance(90n));
  assert.not.ok(applySafePoint(points, { type: "advance_gc", target: 91n }).ok);
});

test("an older collector moves both safe points, as far as barriers let it", () => {
  const both = (target: bigint, now = 0): SafePointCommand => ({
    type: "advance_both",
    target,
    now,
  });
  const points = after(NO_SAFE_POINTS, barrier("backup", 50n, 10), both(40n));
  assert.equal([points.gc, points.transaction], [40n, 40n]);
  const held = after(points, both(90n));
  assert.equal([held.gc, held.transaction], [50n, 50n]);
  const expired = after(held, both(90n, 10), both(60n));
  assert.equal([expired.gc, expired.transaction], [90n, 90n]);
});

test("a smaller safe point is refused by name, and ignored in the older manner", () => {
  const points = after(NO_SAFE_POINTS, advance(90n));
  const refused = applySafePoint(points, advance(89n));
  assert.ok(!refused.ok);
  assert.match(refused.message, "PD:gc:ErrDecreasingTxnSafePoint");
  assert.equal(after(points, { ...advance(89n), lenient: true } as SafePointCommand), points);
});

test("the lowest service is the collector itself where no barrier is below it", () => {
  const points = after(NO_SAFE_POINTS, advance(40n), barrier("backup", 60n));
  assert.is(lowestService(points, 0).id, GC_WORKER);
});

test("no command moves a safe point back, past a live barrier, or the collector's past the other", async () => {
  const target = fc.bigInt({ min: 0n, max: 20n });
  const anyCommand: fc.Arbitrary<SafePointCommand> = fc.oneof(
    fc.record({ type: fc.constant("advance_gc" as const), target }),
    fc.record({ type: fc.constant("advance_both" as const), target, now: fc.nat(9) }),
    target.map((to) => ({ type: "advance_gc", target: to, isUnchecked: true }) as const),
    target.map((to) => ({ type: "advance_both", target: to, now: 0, isUnchecked: true }) as const),
    fc.record({
      type: fc.constant("advance_transaction" as const),
      target,
      lenient: fc.boolean(),
      now: fc.nat(9),
    }),
    fc.record({
      type: fc.constant("set_barrier" as const),
      barrier: fc.record({
        id: fc.constantFrom("a", "b"),
        timestamp: target,
        expiresAt: fc.nat(9),
        global: fc.boolean(),
      }),
      lenient: fc.boolean(),
    }),
    fc.record({
      type: fc.constant("delete_barrier" as const),
      id: fc.constantFrom("a", "b"),
      global: fc.boolean(),
    }),
  );
  const property = fc.property(fc.array(anyCommand), (commands) => {
    let points = NO_SAFE_POINTS;
    for (const command of commands) {
      const result = applySafePoint(points, command);
      if (!result.ok) continue;
      assert.ok(result.points.gc >= points.gc);
      const checked = checkedPointOf(result.points);
      assert.ok(checked >= checkedPointOf(points) && checked <= result.points.gc);
      if ("isUnchecked" in command) assert.is(checked, checkedPointOf(points));
      else if (command.type === "advance_gc") assert.is(checked, command.target);
      assert.equal(readSafePoints(safePointsTuple(result.points)), structuredClone(result.points));
      assert.ok(result.points.transaction >= points.transaction);
      assert.ok(result.points.gc <= result.points.transaction);
      for (const { timestamp } of result.points.barriers) {
        assert.ok(result.points.transaction <= timestamp);
      }
      ({ points } = result);
    }
  });
  await fc.assert(property);
});

test.run();
