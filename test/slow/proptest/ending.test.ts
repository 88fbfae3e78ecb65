import * as assert from "uvu/assert";
import { simulate } from "rutile/sim";
import { nextTimestamp } from "../../../engine/base/timestamp.ts";
import { type Committed, Committer } from "../../../client/core/commit/commit.ts";
import { suite } from "../../harness.ts";
import { CALM, failureOf } from "../../rig/proptest/programs.ts";

const test = suite("simulation/ending");

const isFault = (line: string): boolean => / fault {4}/.test(line);

test("after heal nothing fails any more, whatever went wrong before", async () => {
  const { story } = await simulate(
    async ({ sleep, heal, note, txn }) => {
      await sleep(10_000);
      await Promise.all([heal(), heal()]);
      await heal();
      note("healed");
      for (let i = 0; i < 20; i++) {
        await txn.transaction((t) => t.put(`key ${i}`, "value"), { timeoutMs: 2000, attempts: 1 });
      }
    },
    { ...CALM, faults: ["blackouts", "partitions"] },
  );
  const healed = story.findIndex((line) => line.endsWith("healed"));
  assert.ok(story.slice(0, healed).some(isFault));
  assert.equal(story.slice(healed).filter(isFault), []);
  assert.is(story.slice(healed).filter((line) => line.endsWith("has succeeded")).length, 20);
});

test("heal waits for the cluster while other processes go on writing", async () => {
  const { value } = await simulate(
    async ({ process, sleep, heal }) => {
      const work = { isOver: false, writes: 0 };
      const worker = process(async ({ txn }) => {
        for (; !work.isOver; work.writes++)
          await txn.transaction((t) => t.put("key", String(work.writes)));
      });
      await sleep(1000);
      const before = work.writes;
      await heal();
      const during = work.writes - before;
      work.isOver = true;
      await worker;
      return during;
    },
    { ...CALM, faults: ["late-messages"] },
  );
  assert.ok(value > 0, "the worker wrote during heal");
});

test("a process that is still at work when the code returns is stopped", async () => {
  let written = 0;
  const run = simulate(async ({ process, sleep }) => {
    void process(async ({ txn }) => {
      for (;;) await txn.transaction((t) => t.put("key", String((written += 1))));
    });
    await sleep(1000);
    return written;
  }, CALM);
  const { value } = await run;
  assert.ok(value > 10);
  assert.ok(written < value + 50, `${written - value} writes after the end`);
});

test("a commit that is still on its way when the code ends is no broken promise", async () => {
  const commit = Reflect.get(Committer.prototype, "commit");
  // A crashed or ended process never finishes the background work of its commits.
  let [begun, finished] = [0, 0];
  Committer.prototype.commit = async function (backoff): Promise<Committed> {
    const done = await commit.call(this, backoff);
    begun += 1;
    return { ...done, rest: (later) => done.rest(later).then(() => void (finished += 1)) };
  };
  try {
    for (let seed = 1; seed <= 10; seed++) {
      await simulate(
        async ({ txn, split, heal }) => {
          await split("m");
          await heal();
          await txn.transaction(async (t) => {
            await t.put("a", "1");
            await t.put("z", "2");
          });
        },
        { seed, faults: [], members: 1 },
      );
    }
  } finally {
    Committer.prototype.commit = commit;
  }
  assert.is(begun, 10);
  assert.ok(finished < begun, "every commit had finished before the code ended");
});

test("raw keys lie beside those of transactions", async () => {
  const { value } = await simulate(async ({ txn, raw }) => {
    await txn.transaction((t) => t.put("t/key", "committed"));
    await raw.put("r/key", "put");
    await raw.batchPut([["r/another key", "batched"]]);
    await raw.compareAndSwap("r/swapped", undefined, "swapped");
    const rawValues = ["r/key", "r/another key", "r/swapped"].map((key) => raw.get(key));
    return Promise.all([txn.get("t/key"), ...rawValues]);
  }, CALM);
  const texts = value.map((bytes) => new TextDecoder().decode(bytes));
  assert.equal(texts, ["committed", "put", "batched", "swapped"]);
});

test("heal waits in setup too, and faults begin afterwards", async () => {
  const { story } = await simulate(({ sleep }) => sleep(5000), {
    ...CALM,
    faults: ["elections"],
    setup: ({ heal }) => heal(),
  });
  assert.ok(story.some(isFault));
});

test("a violated guarantee of the cluster is reported even if the program fails", async () => {
  const commit = Reflect.get(Committer.prototype, "commit");
  Committer.prototype.commit = async function (backoff): Promise<Committed> {
    const done = await commit.call(this, backoff);
    return { ...done, commitTs: nextTimestamp(done.commitTs) };
  };
  try {
    const failure = await failureOf(async ({ txn }) => {
      await txn.transaction((t) => t.put("key", "value"));
      throw new Error("the total is wrong");
    });
    assert.match(failure.message, /^the total is wrong\na bug in Rutile: records is/);
  } finally {
    Committer.prototype.commit = commit;
  }
});

test.run();
