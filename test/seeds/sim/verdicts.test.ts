import { readdirSync, readFileSync } from "node:fs";
import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { build } from "../../../sim/build.ts";
import {
  EFFICIENCY_CHECKS,
  kindOfCheck,
  MECHANISM_CHECKS,
} from "../../../sim/checkers/check-kinds.ts";
import { missedPreconditions } from "../../../sim/checkers/preconditions.ts";
import { summaryOf } from "../../../sim/frontends/batch/summary.ts";
import type { Report } from "../../../sim/frontends/campaign/report.ts";
import { tellStory, tellViolation } from "../../../sim/frontends/commands/story.ts";
import { finalTasks, runFinalTasks } from "../../../sim/liveness/final-tasks.ts";
import { hasLiveLockOutside } from "../../../sim/parts/client/live-locks.ts";
import { runSeed } from "../../../sim/run.ts";
import { bytesOf } from "../../../sim/workloads/protocol/round.ts";
import { suite } from "../../harness.ts";
import { good, machine, onMachine, reportIn } from "../../rig/sim/campaign/machine.ts";
import { QUICK, THREE } from "../../rig/sim/running.ts";
import { Mutation } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { NAMED_SCENARIOS } from "../../../scenarios/index.ts";
import type { Part } from "../../../sim/parts/part.ts";
import { transactionStories } from "../../../sim/parts/transactions/stories.ts";
import type { Story } from "../../../sim/parts/transactions/story.ts";

const test = suite("sim/kinds of checks, and preconditions");

test("each check that has a kind exists", () => {
  const root = new URL("../../../../sim/", import.meta.url);
  const sources = readdirSync(root, { recursive: true, encoding: "utf8" })
    .filter((file) => file.endsWith(".ts") && !file.endsWith("check-kinds.ts"))
    .map((file) => readFileSync(new URL(file, root), "utf8"))
    .join("");
  const isDeclared = (check: string) =>
    [`checkName("${check}")`, `| "${check}"`, `\n  "${check}",`].some((text) =>
      sources.includes(text),
    );
  assert.equal(
    [...EFFICIENCY_CHECKS, ...MECHANISM_CHECKS].filter((check) => !isDeclared(check)),
    [],
  );
});

test("a check that also finds wrong results or lost data is one of a guarantee", () => {
  for (const check of ["read index", "replica bounds", "log backup steps", "shared lookups"])
    assert.is(kindOfCheck(check), "guarantee", check);
});

for (const [check, kind, note] of [
  ["linearizability", "guarantee", ""],
  ["latches", "mechanism", " (a check of a mechanism, not of a guarantee)"],
  ["redundant work", "efficiency", " (a check of efficiency, not of a guarantee)"],
] as const) {
  test(`a check of the kind ${kind} fails a batch and a campaign, which name its kind`, async () => {
    const m = machine((job) => ({ ...good(job), passed: false, check, text: "it is wrong" }));
    for (const line of ["calm --seeds 1..2", "calm --seeds 1..2 --dir d"]) {
      const { status, out } = await onMachine(m, line);
      assert.is(status, 1);
      assert.match(out, `FAIL calm seed=1: ${check}: it is wrong${note}\n`);
    }
    const violation = {
      check,
      text: "it is wrong",
      timeUs: 0,
      happenedUs: 0,
      about: {},
      detail: undefined,
    };
    assert.match(tellViolation({ violation }, { replay: "" }), `it is wrong${note}\n`);
    assert.is((reportIn(m, "d") as unknown as Report).failures[0]?.checkKind, kind);
    assert.match(m.files.get("d/report.html")!, `<h3>${check}${note}</h3>`);
  });
}

test("a workload records its precondition only if that is missed, and is otherwise judged", async () => {
  for (const isDataLost of [false, true]) {
    const { world } = build(THREE, "1", drain, QUICK);
    const run = () => Promise.reject(new Error("timed out"));
    finalTasks(world).push({ client: "client1", check: "backups", what: "a backup", run });
    await runFinalTasks(world, 2000, () => isDataLost);
    assert.equal(
      [...missedPreconditions(world)],
      isDataLost ? ["final tasks: no region is lost"] : [],
    );
    assert.is(world.checks.violation?.check, isDataLost ? undefined : "backups");
  }
});

test("a batch and a campaign count the runs that have missed preconditions", async () => {
  const result = await runSeed(THREE, "1", drain, {
    ...QUICK,
    untilUs: 1000,
    inspect: (world) => void missedPreconditions(world).add("a: first").add("b: second"),
  });
  assert.match(tellStory(THREE, result, true), "missed precondition of a: first\n");
  const m = machine((job) => {
    const missed = result.missed.slice(0, Number(job.seed) - 1);
    return { ...summaryOf(job, { ...result, missed }, 1), secondTrace: result.trace };
  });
  for (const line of ["calm --seeds 1..3", "calm --seeds 1..3 --dir d"]) {
    const { status, out } = await onMachine(m, line);
    assert.is(status, 0);
    assert.match(out, /were missed +runs\n[^]*a: first +2\n *b: second +1\n *any of them +2\n/);
  }
  assert.equal((reportIn(m, "d") as unknown as Report).coverage.missed, {
    runs: 2,
    preconditions: { "a: first": 2, "b: second": 1 },
  });
  assert.match(m.files.get("d/report.html")!, "2 runs missed a precondition");
});

test("only another story's lock that has not expired keeps a story of GC from being judged", async () => {
  const found: boolean[][] = [];
  const tell = async (story: Story) => {
    const { world } = story;
    const key = Key("e1/a");
    const look = () => found.push(["e1/", "e2/"].map((one) => hasLiveLockOutside(world, Key(one))));
    await story.send(key, "KvPrewrite", {
      mutations: [Mutation.make({ key, value: bytesOf("1") })],
      primaryLock: key,
      startVersion: await story.timestamp(),
      lockTtl: 3000,
    });
    look();
    await story.sleep(3100);
    look();
  };
  const part: Part = (world) => ({ ...transactionStories(world, tell), steps: 1 });
  const scenario = NAMED_SCENARIOS.find(({ name }) => name === "client-errors")!;
  await runSeed({ ...scenario, part }, "1", drain);
  assert.equal(found, [
    [false, true],
    [false, false],
  ]);
});

test.run();
