/** Campaigns as one runs them: processes of their own, of which some are killed. */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { chmodSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { suite } from "../../../harness.ts";
import { eventually } from "../../../rig/runtime/eventually.ts";

const test = suite("campaigns of several processes");

const CLI = fileURLToPath(new URL("../../../../cli/main.js", import.meta.url));
const MANIFEST = fileURLToPath(
  new URL("../../../../../docs/kubernetes/campaign.yaml", import.meta.url),
);
/** Short runs, of which one is repeated. */
const CAMPAIGN = ["moving-oracle", "--seeds", "1..5"];

async function inFolder(body: (folder: string) => Promise<void>): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "rutile-campaigns-"));
  try {
    await body(folder);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

const ended = (child: ChildProcess): Promise<string | number | null> =>
  new Promise((resolve) => child.once("exit", (code, signal) => resolve(signal ?? code)));

const read = (path: string): string => (existsSync(path) ? readFileSync(path, "utf8") : "");

/** A report without what depends on the clock, and on who has run what. */
function comparable(folder: string): unknown {
  const report = JSON.parse(read(join(folder, "report.json"))) as Record<string, unknown>;
  const scenarios = (report["scenarios"] as object[]).map((one) => ({ ...one, workerSeconds: 0 }));
  return { ...report, scenarios, shards: 0, seconds: 0, workerSeconds: 0 };
}

test("shards, one of them killed and begun again, make the undivided campaign", () =>
  inFolder(async (folder) => {
    const sim = (...args: readonly string[]): ChildProcess =>
      spawn(process.execPath, [CLI, "sim", ...args], { cwd: folder, stdio: "ignore" });
    const whole = ended(sim(...CAMPAIGN, "--dir", "whole"));
    const first = ended(sim(...CAMPAIGN, "--dir", "a", "--shard", "0/2"));
    const second = sim(...CAMPAIGN, "--dir", "b", "--shard", "1/2");
    const journal = join(folder, "b", "runs.jsonl");
    await eventually(
      "a run is in the journal",
      () => read(journal).includes('"type":"run"') || second.exitCode !== null,
      // Three campaigns share the processor with other tests.
      300_000,
    );
    const killed = ended(second);
    second.kill("SIGKILL");
    assert.is(await killed, "SIGKILL");
    const before = read(journal);
    assert.is(await ended(sim(...CAMPAIGN, "--dir", "b", "--shard", "1/2")), 0);
    assert.ok(read(journal).startsWith(before.slice(0, before.lastIndexOf("\n") + 1)));
    assert.equal([await whole, await first], [0, 0]);
    assert.is(await ended(sim("merge", "a", "b", "--out", "merged")), 0);
    const merged = comparable(join(folder, "merged")) as Record<string, unknown>;
    assert.equal(merged, comparable(join(folder, "whole")));
    assert.is(merged["runs"], 5);
    assert.ok((merged["reproducibility"] as { repeated: number }).repeated > 0);
  }));

/** What a pod runs, with a program in the place of Node. */
function podIn(folder: string, node: string): readonly [script: string, env: NodeJS.ProcessEnv] {
  const [, script = ""] = /args:\n +- \|\n((?: {14}.*\n)+)/.exec(read(MANIFEST)) ?? [];
  const program = join(folder, "node");
  writeFileSync(program, `#!/bin/sh\n${node}\n`);
  chmodSync(program, 0o755);
  const PATH = `${folder}${delimiter}${process.env["PATH"]}`;
  return [script, { PATH, FOLDER: folder, SHARDS: "16", JOB_COMPLETION_INDEX: "3" }];
}

test("a pod runs its shard, and succeeds also where its campaign finds a failure", () =>
  inFolder((folder) => {
    for (const [status, expected] of [
      [0, 0],
      [1, 0],
      [2, 1],
    ] as const) {
      const [script, env] = podIn(folder, `echo "$@" > $FOLDER/told; exit ${status}`);
      assert.is(spawnSync("sh", ["-c", script], { env }).status, expected);
    }
    assert.match(read(join(folder, "told")), / sim all .*--shard 3\/16 --dir \/campaigns\/3\n$/);
    return Promise.resolve();
  }));

test("a pod that is told to stop waits for the report, and does not succeed", () =>
  inFolder(async (folder) => {
    const [script, env] = podIn(
      folder,
      "trap 'sleep 0.2; touch $FOLDER/report; exit 0' TERM; touch $FOLDER/begun\n" +
        "while :; do sleep 0.05; done",
    );
    const pod = spawn("sh", ["-c", script], { env, stdio: "ignore" });
    await eventually("the campaign has begun", () => existsSync(join(folder, "begun")));
    const end = ended(pod);
    pod.kill("SIGTERM");
    assert.is(await end, 143);
    assert.ok(existsSync(join(folder, "report")));
  }));

test.run();
