import { type ChildProcess, fork, spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { CAMPAIGNS } from "../../../../cli/sim/campaign/files.ts";
import { Watchdog } from "../../../../cli/sim/watchdog.ts";
import { PATIENT, startWorkers, WORKER } from "../../../../cli/sim/workers.ts";
import type { Job, Summary } from "../../../../sim/frontends/commands.ts";
import { run } from "../../../../sim/frontends/batch/determinism.ts";
import { signatureOf } from "../../../../sim/frontends/shrink/signature.ts";
import { suite } from "../../../harness.ts";

const test = suite("workers of the simulator");

const JOB: Job = { scenario: "calm", seed: "1", untilUs: 1000 };

const started = (...manner: readonly string[]): ChildProcess =>
  fork(fileURLToPath(new URL("../../../../cli/sim/sim.js", import.meta.url)), [WORKER, ...manner], {
    serialization: "advanced",
  });

const done = (worker: ChildProcess): Promise<Summary> =>
  new Promise((resolve) => {
    worker.once("message", (summary: Summary) => resolve(summary));
    worker.send(JOB);
  });

const ended = (worker: ChildProcess): Promise<string | number | null> =>
  new Promise((resolve) => worker.once("exit", (code, signal) => resolve(signal ?? code)));

test("Ctrl-C ends a worker at once, in the middle of its run too", async () => {
  const worker = started();
  await done(worker);
  const end = ended(worker);
  worker.kill("SIGINT");
  assert.is(await end, "SIGINT");
});

test("where a campaign hears Ctrl-C itself, its workers wait for what it says", async () => {
  const worker = started(PATIENT);
  await done(worker);
  const end = ended(worker);
  worker.kill("SIGINT");
  assert.is((await done(worker)).seed, "1");
  worker.disconnect();
  assert.is(await end, 0);
});

test("a run that ends its worker fails by its error, and the next worker goes on", async () => {
  const workers = startWorkers(1);
  const lost = await run(workers, { ...JOB, scenario: "nonsense" });
  assert.match(signatureOf(lost), /^worker: Error: nonsense: no such scenario/);
  assert.match(lost.text, /\n {4}at /);
  const next = await run(workers, JOB);
  assert.ok(next.passed);
  assert.equal(next.before, []);
  assert.equal((await run(workers, JOB)).before, [JOB]);
  workers.end();
});

test("a run without an end is ended, by what it has used of the processor", async () => {
  const workers = startWorkers(1, { lookMs: 50, seconds: 0.1, idleLooks: Infinity });
  const lost = await run(workers, { scenario: "calm", seed: "1" });
  assert.is(lost.text, "the run does not end: it has used 0.1 s of processor time");
  workers.end();
});

test("so is one that waits for something that does not come", async () => {
  const idle = spawn("sleep", ["60"]);
  const patience = new Watchdog(idle.pid ?? 0, { lookMs: 50, seconds: 60, idleLooks: 3 });
  const looks = [1, 2, 3].map(() => patience.look());
  idle.kill();
  assert.equal(looks.slice(0, 2), [undefined, undefined]);
  assert.match(looks[2] ?? "", "the worker is idle");
});

test("a worker leaves a job alone that is for another build", async () => {
  const workers = startWorkers(1);
  const { otherBuild, events } = await run(workers, { ...JOB, build: "0123456789abcdef" });
  assert.is(otherBuild, CAMPAIGNS.build());
  assert.is(events, 0);
  assert.is((await run(workers, { ...JOB, build: CAMPAIGNS.build() })).otherBuild, undefined);
  workers.end();
});

test.run();
