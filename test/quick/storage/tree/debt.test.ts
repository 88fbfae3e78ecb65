import * as assert from "uvu/assert";
import { debtOf, depthOf, rateLimitOf } from "../../../../engine/storage/lsm/compaction/debt.ts";
import { versionOf } from "../../../../engine/storage/lsm/version.ts";
import { suite } from "../../../harness.ts";
import { meta } from "../../../rig/storage/records.ts";
import { SMALL } from "../../../rig/storage/tree/rig.ts";

const test = suite("compaction debt");

const CONFIG = { ...SMALL, levelZeroTables: 2, levelBytes: 3000, levelGrowth: 2 };

test("debt is the levels' excess size, and pending bytes raise the rate limit", () => {
  assert.is(depthOf([meta(3, "a", "c"), meta(2, "b", "f"), meta(1, "d", "f")]), 3);
  assert.is(depthOf([meta(2, "a", "c"), meta(1, "d", "f")]), 1);
  const run = Array.from({ length: 5 }, (_, i) => meta(i + 1, `k${i}`, `k${i}`));
  const debt = debtOf(versionOf({ default: [[], run] }), CONFIG);
  assert.equal(debt, { levelZero: 0, bytes: 2000, ahead: 5000 });
  const paced = { ...CONFIG, bytesPerSecond: 10, debtBytes: 900 };
  assert.is(rateLimitOf(debt, paced), 60);
  assert.is(rateLimitOf({ levelZero: 0, bytes: 0, ahead: 0 }, paced), 10);
  assert.is(rateLimitOf(debt, { ...paced, bytesPerSecond: 0 }), 0);
});

test.run();
