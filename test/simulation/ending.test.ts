import * as assert from "uvu/assert";
import { simulate } from "rutile/sim";
import { nextTimestamp } from "../../engine/base/timestamp.ts";
import { type Committed, Committer } from "../../engine/client/commit.ts";
import { suite } from "../harness.ts";
import { CALM, failureOf } from "./programs.ts";

const test = suite("simulation/ending");

test("after heal nothing fails any more, whatever went wrong before", async () => {
  await simulate(
    async ({ sleep, heal, txn }) => {
      await sleep(3000);
      await Promise.all([heal(), heal()]);
      await heal();
      for (let i = 0; i < 20; i++) {
        await txn.transaction((t) => t.put(`key ${i}`, "value"), { timeoutMs: 2000, attempts: 1 });
      }
    },
    { ...CALM, faults: ["blackouts", "partitions"] },
  );
});

test("heal waits for the cluster while other processes go on writing", async () => {
  await simulate(
    async ({ process, sleep, heal }) => {
      const work = { isOver: false };
      const worker = process(async ({ txn }) => {
        for (let i = 0; !work.isOver; i++) await txn.transaction((t) => t.put("key", String(i)));
      });
      await sleep(1000);
      await heal();
      work.isOver = true;
      await worker;
    },
    { ...CALM, faults: ["late-messages"] },
  );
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
});

test("raw keys lie beside those of transactions", async () => {
  await simulate(async ({ txn, raw }) => {
    await txn.transaction((t) => t.put("t/key", "value"));
    await raw.put("r/key", "value");
    await raw.batchPut([["r/another key", "value"]]);
    await raw.compareAndSwap("r/swapped", undefined, "value");
  }, CALM);
});

test("heal waits in setup too, and faults begin afterwards", async () => {
  const { story } = await simulate(({ sleep }) => sleep(5000), {
    ...CALM,
    faults: ["elections"],
    setup: ({ heal }) => heal(),
  });
  assert.ok(story.some((line) => / fault {4}/.test(line)));
});

test("a broken promise of the cluster is told even where the code fails", async () => {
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
