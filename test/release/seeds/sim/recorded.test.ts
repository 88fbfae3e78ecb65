import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { isolation } from "../../../../scenarios/isolation.ts";
import { runSeed } from "../../../../sim/run.ts";
import type { Scenario } from "../../../../sim/runs/scenario.ts";
import type { Attempt } from "../../../../sim/specification/history.ts";
import { historyBelow } from "../../../../sim/workloads/callers.ts";
import { suite } from "../../../harness.ts";
import { QUICK } from "../../../rig/sim/running.ts";

const test = suite("sim/workloads/recorded");

/** A short, busy life without faults. */
const busy: Scenario = {
  ...isolation,
  cluster: { stores: [3], members: [1], replicas: [3] },
  workload: { ...isolation.workload, thinkMs: 10, splits: 2 },
  faults: [],
  network: "calm",
  safetyMs: 1500,
  settings: "usual",
};

/** The committed transactions of a run that write below `prefix`. */
async function commitsOf(seed: string): Promise<(prefix: string) => Attempt[]> {
  let attempts: Attempt[] = [];
  const inspect: typeof QUICK.inspect = (world) => {
    attempts = historyBelow(world, "skew/").entries.filter((one) => one.type === "attempt");
  };
  const { violation } = await runSeed(busy, seed, drain, { ...QUICK, inspect });
  assert.is(violation?.text, undefined);
  return (prefix) => attempts.filter((one) => one.commitTs && keyOf(one).startsWith(prefix));
}

const keyOf = ({ writes }: Attempt): string => [...writes.keys()][0] ?? "";

/** `a` has read the other key of its pair without the write of `b`, and committed after it. */
const misses = (a: Attempt, b: Attempt): boolean =>
  keyOf(a) !== keyOf(b) &&
  keyOf(a).slice(0, -1) === keyOf(b).slice(0, -1) &&
  a.options.pessimistic !== true &&
  a.startTs! < b.commitTs! &&
  b.commitTs! < a.commitTs!;

const skewsIn = (commits: readonly Attempt[]): number =>
  commits.filter((a) => commits.some((b) => misses(a, b))).length;

/** As many as it takes; the first ones show both mostly. */
const SEEDS: readonly string[] = ["6", "10", "2", "5", "4", "1", "7", "11", "12", "13"];

test("under snapshots write skew happens, and where every read locks it does not", async () => {
  let skews = 0;
  let locking = 0;
  for (const seed of SEEDS) {
    const commits = await commitsOf(seed);
    skews += skewsIn(commits("skew/"));
    locking += commits("locked/").length;
    assert.is(skewsIn(commits("locked/")), 0);
    if (skews > 0 && locking > 20) break;
  }
  assert.ok(skews > 0, "no seed shows write skew");
  assert.ok(locking > 20, `only ${locking} transactions lock what they read`);
});

test.run();
