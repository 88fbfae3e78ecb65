import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { ClientError, type RetryOptions } from "rutile/client";
import { simulate } from "rutile/sim";
import { arbitraryScenario } from "rutile/sim/fast-check";
import { Queue } from "./queue.js";

const KINDS = ["email", "invoice", "export"];

const anyJob = fc.record({
  name: fc.constantFrom(..."abcdefgh".split("")),
  customer: fc.constantFrom("ada", "bob"),
  kind: fc.constantFrom(...KINDS),
});

/** Under faults any call may fail. The queue's rules must hold all the same. */
function mayFail(error: unknown): void {
  if (!(error instanceof ClientError)) throw error;
}

/** One worker process for each kind claims a job, in a cluster with crashes and partitions. */
const rulesHold = (options: RetryOptions) =>
  fc.property(arbitraryScenario(), fc.array(anyJob, { minLength: 2 }), async (world, jobs) => {
    await simulate(async (sim) => {
      const queue = new Queue(sim.txn, options);
      await Promise.all(jobs.map((job) => queue.add(job).catch(mayFail)));
      const worker = (kind: string) =>
        sim.process(({ txn }) => new Queue(txn, options).claim(kind).catch(mayFail));
      await Promise.all(KINDS.map(worker));
      await sim.heal();

      const running = await queue.list("running");
      const names = [...running, ...(await queue.list("ready"))].map((job) => job.name);
      assert.equal(new Set(names).size, names.length, "a name is used twice");
      const customers = new Set(running.map((job) => job.customer));
      assert.equal(customers.size, running.length, "two jobs of one customer are running");
    }, world);
  });

test("snapshot isolation has write skew", () =>
  assert.rejects(
    fc.assert(rulesHold({ isolation: "snapshot" }), { endOnFailure: true }),
    ({ cause }: Error) => String(cause).includes("two jobs of one customer are running"),
  ));

test("serializable transactions keep the rules", () =>
  fc.assert(rulesHold({ isolation: "serializable" }), { numRuns: Number(process.env.RUNS ?? 50) }));
