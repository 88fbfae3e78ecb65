/** The indexes of a feed's spans agree with a pass over all spans. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { EMPTY_KEY, inRange, type Key } from "../../../engine/base/bytes.ts";
import { EVERYWHERE } from "../../../engine/base/range.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { gapsOf } from "../../../backup/core/manifest.ts";
import { SpanList } from "../../../client/core/feed/span-list.ts";
import { suite } from "../../harness.ts";

const test = suite("client/span-list");

const KEYS = "abcdefghijkl".split("") as Key[];
const anyStep = fc.tuple(fc.constantFrom("subscribe", "resolve", "fail"), fc.nat(11), fc.nat(4));

test("spans cover the range, skip no commit, and report their least resolved ts and retry", async () => {
  const holds = (steps: readonly (readonly [string, number, number])[]): void => {
    const list = new SpanList<true>(EVERYWHERE, Timestamp(1n));
    const positions = (): readonly bigint[] =>
      KEYS.map((key) => list.all.find(({ start, end }) => inRange(key, start, end))!.resolvedTs);
    for (const [nowMs, [kind, index, amount]] of steps.entries()) {
      const span = list.all[index % list.all.length]!;
      const due = kind === "subscribe" ? list.nextDue(nowMs) : undefined;
      if (due !== undefined) {
        assert.ok(list.all.includes(due) && !due.subscription && due.retryAtMs <= nowMs);
        const before = positions();
        const end = KEYS[KEYS.indexOf(due.start) + 1 + amount] ?? EMPTY_KEY;
        list.fit(due, { start: due.start, end }).subscription = true;
        assert.ok(positions().every((ts, i) => ts <= before[i]!));
      } else if (kind === "resolve" && span.subscription) {
        list.setResolvedTs(span, Timestamp(span.resolvedTs + BigInt(amount)));
      } else if (kind === "fail" && span.subscription) {
        span.subscription = undefined;
        list.retryAt(span, nowMs + amount);
      }
      assert.equal(gapsOf(EVERYWHERE, list.all), []);
      const least = Math.min(...list.all.map(({ resolvedTs }) => Number(resolvedTs)));
      assert.is(list.resolvedTs, BigInt(least));
      const retries = list.all.filter((one) => !one.subscription).map((one) => one.retryAtMs);
      assert.is(Math.max(nowMs, list.retryAtMs), Math.max(nowMs, Math.min(...retries)));
    }
  };
  await fc.assert(fc.property(fc.array(anyStep, { minLength: 60, maxLength: 120 }), holds));
});

test("spans that advance as a group keep their resolved ts when they leave it", async () => {
  const step = fc.tuple(fc.constantFrom("join", "advance", "leave"), fc.nat(3), fc.bigInt(0n, 3n));
  const holds = (steps: readonly (readonly [string, number, bigint])[]): void => {
    const list = new SpanList<true>(EVERYWHERE, Timestamp(1n));
    for (const end of [...KEYS.slice(0, 3), EMPTY_KEY])
      list.fit(list.nextDue(0)!, { start: EMPTY_KEY, end }).subscription = true;
    const group = { resolvedTs: Timestamp(1n), size: 0 };
    const [expected, members] = [[1n, 1n, 1n, 1n], new Set<number>()];
    for (const [kind, index, amount] of steps) {
      const span = list.all[index]!;
      if (kind === "advance") list.advanceGroup(group, Timestamp(group.resolvedTs + amount));
      else if (kind === "leave") assert.is(list.leave(span), members.delete(index));
      else if (!members.has(index)) {
        list.setResolvedTs(span, group.resolvedTs);
        list.join(span, group);
        members.add(index);
      }
      for (const member of members) expected[member] = group.resolvedTs;
      assert.equal(
        list.all.map((one) => list.resolvedTsOf(one)),
        expected,
      );
      assert.is(list.resolvedTs, BigInt(Math.min(...expected.map(Number))));
    }
  };
  await fc.assert(fc.property(fc.array(step, { minLength: 40 }), holds));
});

test.run();
