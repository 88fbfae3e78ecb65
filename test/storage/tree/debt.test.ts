import * as assert from "uvu/assert";
import { debtOf, depthOf, rateLimitOf } from "../../../engine/storage/lsm/compaction/debt.ts";
import { receivedBytes } from "../../../engine/storage/lsm/pressure.ts";
import { emptyTree } from "../../../engine/storage/lsm/state.ts";
import { versionOf } from "../../../engine/storage/lsm/version.ts";
import { suite } from "../../harness.ts";
import { meta } from "../records.ts";
import { SMALL } from "./rig.ts";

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

test("received tables count while they are in level 0 and compactions can run", () => {
  const table = (number: number, crc32: number) => meta(number, "a", "z", { size: 100, crc32 });
  const version = versionOf({ default: [[table(4, 7), table(3, 0), table(2, 7)], [table(1, 7)]] });
  const tree = { ...emptyTree(), version, settled: false };
  assert.equal(
    [tree, { ...tree, stalled: true }, { ...tree, settled: true }].map(receivedBytes),
    [200, 0, 0],
  );
});

test.run();
