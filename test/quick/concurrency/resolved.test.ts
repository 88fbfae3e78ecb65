import * as fc from "fast-check";
import * as assert from "uvu/assert";
import type { LogIndex } from "../../../engine/base/ids.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { remember, safeTs, type ResolvedTs } from "../../../engine/concurrency/resolved-ts.ts";
import { suite } from "../../harness.ts";

const test = suite("transaction: resolved");

const resolved = (version: number, index: number, ts: number): ResolvedTs => ({
  version,
  index: index as LogIndex,
  ts: Timestamp(BigInt(ts)),
});
const at = (index: number): LogIndex => index as LogIndex;

test("a resolved timestamp applies from its index on, and only at its epoch version", () => {
  const known = remember([], resolved(1, 10, 100), at(5));
  assert.is(safeTs(known, 1, at(9)), 0n);
  assert.is(safeTs(known, 1, at(10)), 100n);
  assert.is(safeTs(known, 2, at(10)), 0n);
});

test("a replica that lags keeps what it will come to next", () => {
  let known: readonly ResolvedTs[] = [];
  for (let i = 1; i <= 20; i++) known = remember(known, resolved(1, 10 * i, 100 * i), at(5));
  assert.ok(known.length <= 3);
  assert.is(safeTs(known, 1, at(10)), 100n);
  assert.is(safeTs(known, 1, at(200)), 2000n);
});

test("news of an earlier version of the region changes nothing", () => {
  const known = remember([], resolved(2, 10, 100), at(10));
  assert.equal(remember(known, resolved(1, 5, 900), at(10)), known);
});

test("the safe timestamp never falls and never exceeds the resolved ones received", async () => {
  const update = fc.record({ index: fc.nat(30), ts: fc.nat(100), step: fc.nat(3) });
  await fc.assert(
    fc.property(fc.array(update), (list) => {
      let known: readonly ResolvedTs[] = [];
      let applied = 0;
      let before = 0n;
      const told: ResolvedTs[] = [];
      for (const { index, ts, step } of list) {
        applied += step;
        const one = resolved(1, index, ts);
        told.push(one);
        known = remember(known, one, at(applied));
        const safe = safeTs(known, 1, at(applied));
        assert.ok(safe >= before);
        const most = told.filter((other) => other.index <= applied).map((other) => other.ts);
        assert.ok(safe <= most.reduce((a, b) => (a > b ? a : b), Timestamp(0n)));
        before = safe;
      }
    }),
    { numRuns: 200 },
  );
});

test("a resolved ts of a later version leaves the safe ts of the applied version", () => {
  const known = remember([resolved(1, 5, 100)], resolved(2, 10, 200), at(5));
  assert.is(safeTs(known, 1, at(5)), 100n);
  assert.is(safeTs(known, 2, at(10)), 200n);
});

test.run();
