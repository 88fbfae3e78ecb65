/** Workers lease jobs of several steps. A fencing token stops a worker that has lost its lease. */
import assert from "node:assert/strict";
import * as fc from "fast-check";
import { codecs, subspace, type TxnClient } from "../../../client/index.ts";
import { arbitraryScenario } from "../../../proptest/arbitrary.ts";
import { simulate, type SimulatedProcess } from "../../../proptest/index.ts";
import { type Application, application, finish, list, mayFail, retry } from "./application.ts";

const BUGS = [
  {
    id: "completed-without-lease",
    description: "A worker completes a job without checking that it still has the lease.",
    source: "https://github.com/agenda/agenda/issues/589",
  },
  {
    id: "failed-renewal-ignored",
    description: "A worker continues with its steps after the renewal of its lease has failed.",
    source: "https://github.com/voiio/dramatiq-crontab/issues/125",
  },
  {
    id: "claim-without-deadline",
    description: "Only the first renewal sets a deadline, so a job abandoned before it is stuck.",
    source: "https://github.com/nextcloud/mail/issues/13421",
  },
  {
    id: "stale-statistics",
    description: "The count of completed jobs is read before the transaction that raises it.",
    source: "https://github.com/apache/unomi/pull/855",
  },
] as const;
type BugId = (typeof BUGS)[number]["id"] | undefined;

interface Job {
  readonly id: number;
  readonly steps: number;
  readonly nextStep: number;
  readonly isDone: boolean;
  readonly token: number;
  readonly untilMs: number | undefined;
}

const LEASE_MS = 3000;
const jobs = subspace("jobs", { key: ["integer"], value: codecs.json<Job>() });
/** The key holds the job, the step and the token. */
const results = subspace("results", { key: ["integer", "integer", "integer"], value: codecs.text });
const counts = subspace("counts", { key: ["string"], value: codecs.json<number>() });

/** Takes a job that is new, or whose lease has ended before `atMs`. */
const claim = (
  { txn, nowMs }: SimulatedProcess,
  atMs: number,
  bug: BugId,
): Promise<Job | undefined> =>
  txn.transaction(async (t) => {
    for await (const { key, value: job } of jobs.scan(t)) {
      const isFree = job.token === 0 || (job.untilMs !== undefined && job.untilMs < atMs);
      if (job.isDone || !isFree) continue;
      const untilMs = bug === "claim-without-deadline" ? undefined : nowMs() + LEASE_MS;
      const claimed = { ...job, token: job.token + 1, untilMs };
      await jobs.put(t, key, claimed);
      return claimed;
    }
    return undefined;
  });

/** Saves a step's result and renews the lease. Returns whether the worker may continue. */
const saveStep = (
  p: SimulatedProcess,
  { id, token }: Job,
  step: number,
  bug: BugId,
): Promise<boolean> =>
  p.txn.transaction(async (t) => {
    const job = await jobs.get(t, [id]);
    if (job?.token === token)
      await jobs.put(t, [id], { ...job, nextStep: step + 1, untilMs: p.nowMs() + LEASE_MS });
    else if (bug !== "failed-renewal-ignored") return false;
    await results.put(t, [id, step, token], p.name);
    return true;
  });

async function complete(txn: TxnClient, { id, token }: Job, bug: BugId): Promise<void> {
  const early = bug === "stale-statistics" ? await counts.get(txn, ["done"]) : undefined;
  await txn.transaction(async (t) => {
    const job = await jobs.get(t, [id]);
    if (job === undefined || (job.token !== token && bug !== "completed-without-lease")) return;
    await jobs.put(t, [id], { ...job, isDone: true });
    await counts.put(t, ["done"], (early ?? (await counts.get(t, ["done"])) ?? 0) + 1);
  });
}

/** Runs jobs until none is free at the time that `clock` gives. */
async function work(p: SimulatedProcess, clock: () => number, bug: BugId): Promise<void> {
  for (;;) {
    const job = await claim(p, clock(), bug);
    if (job === undefined) return;
    let hasLease = true;
    for (let step = job.nextStep; hasLease && step < job.steps; step++) {
      await p.sleep(p.below(500));
      hasLease = await saveStep(p, job, step, bug);
    }
    if (hasLease) await complete(p.txn, job, bug);
  }
}

async function check(txn: TxnClient, sizes: readonly number[]): Promise<void> {
  const snapshot = await txn.snapshot();
  for (const [id, length] of sizes.entries()) {
    assert.ok((await jobs.get(snapshot, [id]))?.isDone, `job ${id} is not done`);
    const steps = (await list(results.scan(snapshot, { prefix: [id] }))).map(({ key }) => key[1]);
    assert.deepEqual(
      steps,
      Array.from({ length }, (_, i) => i),
      `job ${id} needs one result for each step`,
    );
  }
  assert.equal(
    await counts.get(snapshot, ["done"]),
    sizes.length,
    "the count of completed jobs is wrong",
  );
}

const anyJobs = fc.array(fc.integer({ min: 1, max: 4 }), { minLength: 1, maxLength: 8 });

export const scheduler: Application = application("scheduler", BUGS, (bug) =>
  fc.property(
    arbitraryScenario(),
    anyJobs,
    fc.integer({ min: 2, max: 3 }),
    async (world, sizes, workers) => {
      const setup = ({ txn }: SimulatedProcess): Promise<void> =>
        txn.transaction(async (t) => {
          await counts.put(t, ["done"], 0);
          for (const [id, steps] of sizes.entries()) {
            await jobs.put(t, [id], {
              id,
              steps,
              nextStep: 0,
              isDone: false,
              token: 0,
              untilMs: undefined,
            });
          }
        });
      const worker = async (p: SimulatedProcess): Promise<void> => {
        for (let poll = 0; poll < 10; poll++) {
          await work(p, p.nowMs, bug).catch(mayFail);
          if ((await counts.get(p.txn, ["done"]).catch(mayFail)) === sizes.length) return;
          await p.sleep(1000);
        }
      };
      await simulate(
        async (sim) => {
          await finish(
            sim,
            Array.from({ length: workers }, () => sim.process(worker)),
          );
          // All workers have ended, so the test need not wait for their leases to expire.
          await retry(sim, () => work(sim, () => Infinity, bug));
          await retry(sim, () => check(sim.txn, sizes));
        },
        { ...world, setup },
      );
    },
  ),
);
