/**
 * What whole runs reach: the formats of released feature levels, coverage points, RPCs and their
 * fields. The tests share their runs, and each adds only those that it still needs.
 */
import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { OLDEST_LEVEL } from "../../../engine/base/features.ts";
import { backups } from "../../../scenarios/backups.ts";
import { SCENARIOS } from "../../../scenarios/index.ts";
import { refusedJobs, requestPath, revokedStreams } from "../../../scenarios/request-path.ts";
import { DEFAULT_OPTIONS, type Options } from "../../../sim/build.ts";
import {
  addCoverage,
  type CoverageCounts,
  type CoveragePoint,
  neverReached,
} from "../../../sim/cluster/coverage-points.ts";
import { coverageText } from "../../../sim/frontends/batch/coverage.ts";
import { type RunResult, runSeed } from "../../../sim/run.ts";
import { byName, type Scenario } from "../../../sim/runs/scenario.ts";
import { suite } from "../../harness.ts";
import { SentRequests } from "../../rig/sim/request-fields.ts";
import { QUICK } from "../../rig/sim/running.ts";

const test = suite("sim/coverage");

/** Seeds are run until everything is covered. One or two usually suffice. */
const MAX_SEEDS = 10;

const reached: CoverageCounts = new Map();
const sent = new SentRequests();
/** The methods that the runs of each scenario have called. */
const calledBy = new Map<Scenario, Set<string>>();

async function run(
  scenario: Scenario,
  seed: number,
  options: Options = DEFAULT_OPTIONS,
): Promise<RunResult> {
  const called = calledBy.get(scenario) ?? new Set();
  calledBy.set(scenario, called);
  const onCall = (call: unknown): void => {
    const { method, request } = call as { method: string; request: object };
    called.add(method);
    sent.note(method, request);
  };
  const result = await runSeed(scenario, String(seed), drain, { ...options, onCall });
  assert.is(result.violation?.text, undefined, `${scenario.name}, seed ${seed}`);
  addCoverage(reached, result.marks);
  return result;
}

/** Together, these write and send each kind of entry, message and file. */
const AT_OLDEST_LEVEL = [
  "administration",
  "backups",
  "change-feed",
  "clock-trouble",
  "etcd-watches",
  "full-disks",
  "joining-members",
  "keyspaces",
  "latent-damage",
  "lease-support",
  "lost-placement",
  "merges",
  "old-copies",
  "permissions",
  "struck-snapshots",
  "swarm-keyspaces",
  "table-ingestion",
  "unsafe-recovery",
];

for (const name of AT_OLDEST_LEVEL) {
  test(`${name} writes and sends only what the release of level ${OLDEST_LEVEL} reads`, async () => {
    const schedule = { ...QUICK.schedule, settings: { featureLevel: OLDEST_LEVEL } };
    const { checks } = await run(byName(SCENARIOS, name), 1, { ...QUICK, schedule });
    assert.ok((checks.get("feature level") ?? 0) > 1000);
  });
}

const REQUEST_PATH = [
  [
    requestPath,
    [
      "writes grouped",
      "batched command",
      "command sent again",
      "stream forwarded",
      "etcd call forwarded",
      "plugin request refused",
      "readiness",
    ],
  ],
  [revokedStreams, ["stream lost its rights", "permissions"]],
  [refusedJobs, ["import request refused", "BR request refused"]],
] as const;

for (const [scenario, names] of REQUEST_PATH) {
  test(`${scenario.name} reaches its coverage points and checks`, async () => {
    const missing = new Set<string>(names);
    for (let seed = 1; seed <= MAX_SEEDS && missing.size > 0; seed++) {
      const { marks, checks } = await run(scenario, seed);
      for (const [name, count] of [...marks, ...checks]) if (count > 0) missing.delete(name);
    }
    assert.equal([...missing], []);
  });
}

const CALLERS =
  /^(protocol-.*|coprocessor|plugins|flashbacks|ingestion|keyspaces|backups|br|permissions|etcd-watches|old-copies|unsafe-recovery|isolation|range-calls)$/;

/**
 * Under faults, few seeds of `backups` reach a restore that uploads. Only runs on the request path
 * search for the raw keys that a backup leaves out.
 */
const RESTORES: typeof backups = {
  ...backups,
  cluster: { stores: [1], members: [1], replicas: [1] },
  faults: [],
  network: "calm",
  settings: "usual",
  requestPath: 1_000_000,
};

/** The simulator's regions are so small that a snapshot usually arrives at once. */
const SLOW_SNAPSHOTS = {
  snapshotGiveUpMs: 1000,
  regionHeartbeatMs: 200,
  chunkBytes: 100,
  "store.load.bulkBytesPerSecond": 300,
};

test("leaders report slow snapshots while operators move their regions", async () => {
  const options = { ...QUICK, schedule: { ...QUICK.schedule, settings: SLOW_SNAPSHOTS } };
  const isReported = (): boolean => sent.isSent.get("RegionHeartbeat.slowSnapshotMs") === true;
  for (let seed = 1; seed <= MAX_SEEDS && !isReported(); seed++)
    await run(byName(SCENARIOS, "membership-churn"), seed, options);
  assert.ok(isReported());
});

test("every served RPC, and every request field that a server reads, is in a workload", async () => {
  assert.ok(sent.isSent.size > 100);
  const scenarios = [RESTORES, ...SCENARIOS.filter(({ name }) => CALLERS.test(name))].toReversed();
  /** A scenario runs again only for a field of a method that it calls, or for an unseen method. */
  const mayCover = (scenario: Scenario, key: string): boolean => {
    const method = key.split(".")[0]!;
    return (calledBy.get(scenario)?.has(method) ?? true) || sent.isSent.get(method) !== true;
  };
  for (let seed = 1; seed <= MAX_SEEDS; seed++) {
    // In each round, the scenarios that have not run yet come first.
    for (const scenario of scenarios.toSorted((a, b) => +calledBy.has(a) - +calledBy.has(b)))
      if (sent.missing().some((key) => mayCover(scenario, key))) await run(scenario, seed);
  }
  assert.is(sent.missing().join(" "), "");
});

/** Scenarios, and the rare points that they are run for. */
const SOURCES: Readonly<Record<string, readonly CoveragePoint[]>> = {
  "rotting-disks": [
    "replica quarantined",
    "replica rebuilt",
    "snapshot demanded",
    "compaction into level 1",
    "compaction into level 2",
  ],
  "slow-disks": ["store in trouble", "read index refused"],
  "late-calls": ["two leaders at once", "latest read not known"],
  "power-loss": ["torn tail cut", "election lost", "vote refused", "log conflict truncated"],
  "full-disks": ["disk full", "write refused for want of room", "snapshot abandoned"],
  "change-feed": ["commit too early"],
  "defective-clients": ["scan protected"],
  "range-calls": ["store counts", "store deletes a range"],
  "protocol-transactions": ["commit without a lock", "own rollback met", "deadlock found"],
};

/** What these runs do not meet, and what would. */
const ELSEWHERE: Readonly<Partial<Record<CoveragePoint, string>>> = {
  "old version removed": "test/release/seeds/sim/swarm-features.test.ts",
  "direct batch get served": "a batch of direct-calls",
  "direct scan served": "a batch of direct-calls",
  "direct get served": "test/release/seeds/sim/swarm-features.test.ts",
  "balance operator finished": "test/release/seeds/sim/swarm-features.test.ts",
  "prewrite between versions": "test/release/seeds/sim/swarm-features.test.ts",
  "backup request refused": "test/seeds/sim/final-tasks.test.ts",
  "GC request refused": "test/seeds/sim/final-tasks.test.ts",
  "tables built from an upload": "a batch of table-ingestion",
  "table reused by a snapshot": "test/seeds/store/whole-tables.test.ts",
  "store overloaded": "test/long/sim/overload.test.ts",
  "rollback behind a waiting lock": "test/long/sim/overload.test.ts",
  "lookup was protected": "test/seeds/sim/lookups.test.ts",
  "request queued": "a batch of overload",
  "connect refused": "a batch of connections",
  "connect to a dead server": "test/seeds/sim/mechanisms.test.ts",
  "command unsent": "test/seeds/sim/mechanisms.test.ts",
  "replica repaired": "test/seeds/sim/mechanisms.test.ts",
  "registration postponed": "test/seeds/sim/mechanisms.test.ts",
  "oracle behind a store": "a batch of lost-timestamps",
  "region split by load": "test/release/seeds/sim/swarm-features.test.ts",
  "voter replaced": "a batch of lost-servers",
  "operations overlap": "test/seeds/sim/reach.test.ts",
  "merge rolled back": "a batch of merges",
  "merge by snapshot": "test/seeds/store/merge.test.ts",
  "stale source removed": "a batch of swarm or missed-merges",
  "writes slowed down": "power-loss --seed 4, which takes seconds",
};

test("every coverage point is reached, but for those that are known to need more", async () => {
  const missing = (): CoveragePoint[] =>
    neverReached(reached).filter((name) => ELSEWHERE[name] === undefined);
  const rare = Object.values(SOURCES).flat();
  for (let seed = 1; seed <= MAX_SEEDS; seed++) {
    for (const [name, points] of Object.entries(SOURCES)) {
      // Every scenario is tried for a point that has none, or whose own has missed it for long.
      const isTriedFor = (point: CoveragePoint): boolean =>
        points.includes(point) || !rare.includes(point) || seed > MAX_SEEDS / 2;
      if (missing().some(isTriedFor)) await run(byName(SCENARIOS, name), seed);
    }
  }
  assert.equal(missing(), []);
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
