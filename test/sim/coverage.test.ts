import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { SCENARIOS } from "../../scenarios/index.ts";
import { byName } from "../../sim/runs/scenario.ts";
import { coverageText } from "../../sim/frontends/batch/coverage.ts";
import { runSeed } from "../../sim/run.ts";
import {
  addCoverage,
  type CoveragePoint,
  type CoverageCounts,
  neverReached,
} from "../../sim/cluster/coverage-points.ts";
import { suite } from "../harness.ts";

const test = suite("sim/search/marks");

/** A few seeds that meet nearly everything between them. */
const BATCH: readonly (readonly [scenario: string, seed: string])[] = [
  ["isolation", "5"],
  ["bank", "4"],
  ["rotting-disks", "4"],
  ["full-disks", "4"],
  ["deposed-leaders", "1"],
  ["bank", "1"],
  ["membership-churn", "2"],
  ["rearrangements", "1"],
  ["power-loss", "4"],
  ["isolation-clocks", "1"],
  ["isolation-clocks", "2"],
  ["slow-disks", "3"],
  ["isolation", "2"],
  ["late-calls", "12"],
  ["full-disks", "3"],
  ["missed-merges", "1"],
  ["protocol-transactions", "1"],
];

/** What this batch does not meet, and what would. */
const ELSEWHERE: Readonly<Partial<Record<CoveragePoint, string>>> = {
  "old version removed": "test/sim/swarm-features.test.ts",
  "direct get served": "test/sim/swarm-features.test.ts",
  "balance operator finished": "test/sim/swarm-features.test.ts",
  "prewrite between versions": "test/sim/swarm-features.test.ts",
  "writes grouped": "test/sim/request-path.test.ts",
  "batched command": "test/sim/request-path.test.ts",
  "command sent again": "test/sim/request-path.test.ts",
  "stream forwarded": "test/sim/request-path.test.ts",
  "etcd call forwarded": "test/sim/request-path.test.ts",
  "stream lost its rights": "test/sim/request-path.test.ts",
  "import request refused": "test/sim/request-path.test.ts",
  "plugin request refused": "test/sim/request-path.test.ts",
  "BR request refused": "test/sim/request-path.test.ts",
  "backup request refused": "test/sim/final-tasks.test.ts",
  "GC request refused": "test/sim/final-tasks.test.ts",
  "tables built from an upload": "a batch of table-ingestion",
  "table reused by a snapshot": "test/store/whole-tables.test.ts",
  "merge rolled back": "a batch of merges",
  "merge by snapshot": "test/store/merge.test.ts",
  "stale source removed": "a batch of swarm or missed-merges",
  "writes slowed down": "power-loss --seed 4, which takes seconds",
};

test("every mark is reached in a fixed batch, but for those that are known to need more", async () => {
  const marks: CoverageCounts = new Map();
  for (const [scenario, seed] of BATCH) {
    const result = await runSeed(byName(SCENARIOS, scenario), seed, drain);
    assert.is(result.violation?.text, undefined, `${scenario}, seed ${seed}`);
    addCoverage(marks, result.marks);
  }
  assert.equal(
    neverReached(marks).filter((name) => ELSEWHERE[name] === undefined),
    [],
  );
});

test("a batch is told how many marks it has reached, and the names of the others", () => {
  const most = neverReached(new Map([["election won", 3]]));
  const marks: CoverageCounts = new Map(most.slice(1).map((name) => [name, 1]));
  const text = coverageText(marks);
  assert.match(text, /^\d+ of \d+ coverage points reached; never: /);
  assert.ok(text.includes("election won") && text.includes(most[0] ?? "?"));
  assert.is(text.split(",").length, 2);
});

test.run();
