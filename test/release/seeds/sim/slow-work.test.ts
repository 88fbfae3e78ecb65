import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { backups } from "../../../../scenarios/backups.ts";
import { tableIngestion } from "../../../../scenarios/ingestion.ts";
import { CERTAIN } from "../../../../sim/base/random.ts";
import { DEFAULT_OPTIONS, type Options } from "../../../../sim/build.ts";
import { runSeed } from "../../../../sim/run.ts";
import type { Scenario } from "../../../../sim/runs/scenario.ts";
import { suite } from "../../../harness.ts";

const test = suite("sim: slow links and hung storage");

const MAX_SEEDS = 10;
const OFTEN = { chance: CERTAIN, steady: true, every: [100, 500], lasts: [2000, 4000] } as const;

/** Runs seeds until `check` has passed `times` times. */
async function exercise(
  scenario: Scenario,
  check: string,
  times: number,
  options: Options = DEFAULT_OPTIONS,
): Promise<void> {
  let count = 0;
  for (let seed = 1; seed <= MAX_SEEDS && count < times; seed++) {
    const { violation, checks } = await runSeed(scenario, String(seed), drain, options);
    assert.is(violation?.text, undefined, `seed ${seed}: ${violation?.text}`);
    count += checks.get(check) ?? 0;
  }
  assert.ok(count >= times, `${check} has passed ${count} times`);
}

test("snapshots and ingestions repeat no piece that waits on a slow link", () =>
  exercise(
    {
      ...tableIngestion,
      cluster: { stores: [4], members: [1], replicas: [3] },
      faults: [
        { type: "slow_link", ...OFTEN },
        { type: "drain_store", ...OFTEN, every: [2000, 4000] },
      ],
      safetyMs: 8000,
    },
    "queued pieces",
    300,
  ));

const HUNG_BACKUPS: Scenario = {
  ...backups,
  cluster: { stores: [1], members: [1], replicas: [1] },
  faults: [{ type: "hung_storage", ...OFTEN }],
  network: "calm",
  settings: "usual",
  safetyMs: 4000,
};

test("backups are exact while the stores' storage hangs", () =>
  exercise(HUNG_BACKUPS, "hung storage", 3));

test("backups are exact while their files wait for a store's memory", async () => {
  const schedule = { ...DEFAULT_OPTIONS.schedule, settings: { fileMemoryBytes: 1 << 20 } };
  for (const faults of [[], HUNG_BACKUPS.faults])
    await exercise({ ...HUNG_BACKUPS, faults }, "file memory", 4, { ...DEFAULT_OPTIONS, schedule });
});

test.run();
