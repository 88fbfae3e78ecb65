import * as fc from "fast-check";
import * as assert from "uvu/assert";
import type { RetryOptions, Transaction } from "rutile/client";
import { open } from "rutile/embedded";
import { codecs, type SimulatedProcess, type Simulation, type SimulationOptions } from "rutile/sim";
import { copyOf } from "../../../proptest/report/activity.ts";
import { errorText, valueText } from "../../../proptest/report/text.ts";
import { suite } from "../../harness.ts";
import { failureOf, SMALL } from "../../rig/proptest/programs.ts";

const test = suite("simulation/report");

/** The message of a failure right after `body`, without indentation. */
async function reportOf(
  body: (simulation: Simulation) => Promise<unknown>,
  options: SimulationOptions = SMALL,
): Promise<string> {
  const failing = (given: Simulation): Promise<never> =>
    body(given).then(() => Promise.reject(new Error("end")));
  const { message } = await failureOf(failing, options);
  assert.match(message, /^end\n\n/, message);
  return message.replaceAll(/^ +/gm, "");
}

const shows = (report: string, ...parts: readonly (string | RegExp)[]): void => {
  for (const part of parts) assert.match(report, part, `${String(part)} is not in:\n${report}`);
};

test("a transaction has its source, reads, puts, deletes and locks", async () => {
  const report = await reportOf(async function shop({ txn, raw }) {
    for (const key of ["a/1", "a/2"]) await txn.put(key, "old");
    await txn.transaction(async (t) => {
      await t.batchGet(["a/1", "b"].values() as never);
      for await (const _ of t.scan({ prefix: "a/" })) break;
      await t.put("a/1", "new\nline");
      await t.delete("a/2");
      await t.lockKeys(["c"]);
    });
    await txn
      .transaction((t) => t.get("a/2").then(() => Promise.reject(new Error("no"))))
      .catch(String);
    await raw.compareAndSwap("r", "1", "2");
  });
  shows(
    report,
    "commit of a/1, a/2, with only a lock on c has succeeded\nT3 (serializable isolation) began at",
    /T3 .* in shop \(\S*test\/slow\/proptest\/report\.test\..s:\d+\)/,
    "get a/1 = old (from T1)\nget b = nothing\nscan prefix a/: stopped after 1 key\n",
    "put a/1 = new\\x0aline\ndelete a/2 (not read; it was old from T2)\nlock c\n",
    "get a/2 = nothing (deleted by T3)\nits body threw an error: no",
    "compareAndSwap(r, 1, 2) did not swap: it found nothing",
  );
});

test("an error's lines are joined, and its other control characters are escaped", () => {
  const error = new Error("not equal:\r\n\n  \x1b[32m1\x1b[39m !== 2\x1b[2J\n");
  assert.is(errorText(error), "an error: not equal: 1 !== 2\\x1b[2J");
});

test("keys are shown without the prefix of their keyspace", async () => {
  const report = await reportOf(
    ({ txn, keyspace }) => Promise.all([txn.put("a", "1"), keyspace("mail").txn.put("b", "1")]),
    { ...SMALL, keyspace: ["shop", "mail"] },
  );
  shows(report, "commit of a has succeeded", "commit of b in keyspace mail has succeeded");
});

test("a retry shows its own reads, and the key that it only locked", async () => {
  const claim = ({ txn, name }: SimulatedProcess): Promise<void> =>
    txn.transaction(async (t) => t.put((await t.get("job/1")) ? "job/2" : "job/1", name));
  const report = await reportOf(({ process }) => Promise.all([process(claim), process(claim)]));
  shows(
    report,
    /of job\/2, with only a lock on job\/1 has succeeded\nT3 .* claim .*\nT3 repeats T2: /,
    /T3 repeats T2: .*\nget job\/1 = pro/,
  );
  assert.not.match(report, "cycle");
});

test("a cycle is named with its transactions and keys, however early it was", async () => {
  const report = await reportOf(
    async ({ note }) => {
      await open(":memory:");
      const { client } = await open(":memory:");
      const weak = { isolation: "snapshot" } as const;
      const both = [await client.begin(weak), await client.begin(weak)];
      for (const [i, t] of both.entries()) {
        await t.scan({ prefix: "seat/" }).next();
        await t.put(`seat/${i}`, "taken");
        await t.commit();
      }
      for (let i = 0; i < 50; i++) note(`line ${i}`);
    },
    { ...SMALL, keyspace: "shop" },
  );
  shows(
    report,
    "write skew. T1 and T2 form a cycle",
    "T1 found no seat/1, and did not see that T2 wrote it\nT2 found no seat/0,",
    "put seat/0 = taken",
  );
});

test("lost updates and read skew are told apart", async () => {
  for (const [anomaly, last] of [
    ["a lost update", (t: Transaction) => t.put("a", "3")],
    ["read skew", (t: Transaction) => t.get("b")],
  ] as const) {
    const report = await reportOf(async ({ txn }) => {
      const t = await txn.begin({ isolation: "read_committed", pessimistic: true });
      await t.get("a");
      await txn.transaction((other) => Promise.all([other.put("a", "2"), other.put("b", "2")]));
      await last(t);
      await t.commit();
    });
    shows(report, `Possible cause: ${anomaly}.`);
  }
});

test("serializable transactions never form a cycle, although others of the same kind do", async () => {
  const contend = (isolation: RetryOptions["isolation"]) => (sim: Simulation) => {
    const worker = async ({ txn, below }: SimulatedProcess): Promise<void> => {
      const key = (): string => `k${below(6)}`;
      for (let i = 0; i < 6; i++) {
        const pessimistic = below(3) === 0;
        const body = async (t: Transaction): Promise<void> => {
          await (pessimistic ? t.getForUpdate(key()) : t.get(key()));
          await (below(3) === 0 ? t.delete(key()) : t.put(key(), `${below(2)}`));
          const range = { start: key(), reverse: below(2) === 0, limit: 3 };
          for await (const _ of t.scan(range)) if (below(3) === 0) break;
        };
        await txn.transaction(body, { isolation, pessimistic }).catch(String);
        await txn.batchGet([key(), key()]);
      }
    };
    return Promise.all([1, 2, 3].map(() => sim.process(worker)));
  };
  shows(await reportOf(contend("snapshot")), "write skew");
  const property = fc.property(fc.noShrink(fc.nat()), async (seed) => {
    const report = await reportOf(contend("serializable"), { ...SMALL, seed });
    assert.not.match(report, "cycle", report);
  });
  await fc.assert(property, { numRuns: 4 });
});

test("an early crash is shown with what its process did last", async () => {
  const report = await reportOf(async ({ process, sleep, note }) => {
    const worker = process(async ({ txn }) => {
      await txn.put("early", "1");
      await txn.transaction((t) => t.put("last", "1").then(() => sleep(1000)));
    });
    await sleep(100);
    worker.kill();
    for (let i = 0; i < 50; i++) note(`line ${i}`);
  });
  shows(report, /never reaches its commit\n.*\nput last = 1\n.*process 2 is killed\n/);
  assert.not.match(report, "early");
});

test("polling is shown once for each result, and a watch with its events", async () => {
  const report = await reportOf(async ({ txn, process, sleep }) => {
    const events = txn.watch({ prefix: "done" });
    void sleep(1000).then(() => txn.put("done", "yes"));
    await process(async (own) => {
      while (!(await own.txn.get("stop")) && !(await own.txn.get("done"))) await own.sleep(10);
    });
    await events.next();
  });
  shows(report, /\(\d\d times until .*\n.*\nget done = nothing/, /watch event\n.*\nput done = yes/);
  assert.ok(report.split("\n").length < 35, report);
});

test("a long run's report fits a screen, and has the early write that the failure concerns", async () => {
  for (const isNamed of [true, false]) {
    const { message } = await failureOf(async ({ txn, process, sleep }) => {
      void process(async (own) => {
        for (; ; await own.sleep(20))
          await own.txn.scan({ start: "job/", end: `job/${own.nowMs()}` }).next();
      });
      for (let i = 0; i < 60; i++) await txn.put(`order/o${i}`, "new").then(() => sleep(10));
      if (!isNamed) await txn.get("order/o7");
      throw new Error(isNamed ? "o7 is not paid" : "not paid");
    }, SMALL);
    shows(message, "put order/o7 = new");
    assert.ok(message.split("\n").length <= 60 && message.split("scan ").length <= 2, message);
  }
});

test("a write that a watcher has missed is named, and one that it has received is not", async () => {
  for (const start of ["now", "list", "snapshot"]) {
    const report = await reportOf(async ({ txn, process, sleep }) => {
      await txn.put("price", "1");
      void process(async (own) => {
        const list = await own.txn.snapshot();
        await list.get("price");
        await own.sleep(200);
        const options = {
          from: start === "list" ? list.timestamp : undefined,
          snapshot: start === "snapshot",
        };
        for await (const _ of own.txn.watch({ prefix: "price", ...options }));
      });
      await sleep(100);
      await txn.put("price", "2");
      await sleep(3000);
    });
    if (start !== "now") assert.not.match(report, "Possible cause");
    else
      shows(
        report,
        "process 2 watches price, but has not received the write of T3",
        "in T2. Its watch T4 starts after",
        "watch prefix price from now",
      );
  }
});

test("values are short and on one line, and show where they differ", async () => {
  const of = (value: unknown): ReturnType<typeof copyOf> => copyOf(codecs.msgpack().encode(value));
  assert.is(valueText(of({ n: 1 })), "msgpack { n: 1 }");
  const text = "x".repeat(500);
  assert.match(valueText(of({ text, state: "paid" }), of({ text, state: "new" })), "state: 'paid'");
  const anyBytes = fc.oneof(
    fc.uint8Array({ maxLength: 5000, size: "max" }),
    fc.string({ unit: "binary-ascii" }).map(codecs.text.encode),
  );
  await fc.assert(
    fc.property(anyBytes, (bytes) => /^\P{Cc}{1,200}$/u.test(valueText(copyOf(bytes)))),
  );
});

test("the faults of clocks during a hang are folded, and leave room for the write", async () => {
  const { message } = await failureOf(
    async ({ txn, sleep, process }) => {
      await process((holder) => holder.txn.put("lock", "taken"));
      while (await txn.get("lock")) await sleep(5000);
    },
    { ...SMALL, faults: ["clocks"], limitMs: 200_000 },
  );
  assert.match(message, "put lock = taken");
  assert.match(message, /clock of process 1 steps .*after \d+ similar events since/);
  assert.ok(message.split("\n").length < 30, message);
});

test("a report begins with the writes of the record that its error names", async () => {
  const rowsOf = (id: string) => ["bookings", "byRoom", "byGuest"].map((name) => `${name}/${id}`);
  const firstPart = async (error: string): Promise<string> => {
    const { message } = await failureOf(async ({ txn, raw }) => {
      const write = (keys: string[], value?: string) =>
        txn.transaction(async (t) => {
          for (const key of keys) await (value ? t.put(key, value) : t.delete(key));
        });
      await write([...rowsOf("b7"), "byId/b7/day"], "made");
      await write(rowsOf("b7"));
      await raw.put("cache/b7", "old");
      for (let i = 1; i <= 8; i++) await write([...rowsOf(`${i}`), "total"], `${i}`);
      for await (const _ of txn.scan({ prefix: "bookings/" }));
      throw new Error(error);
    }, SMALL);
    return message.split("\n\n")[1]!.replaceAll(/ of process 1 at \S+s/g, "");
  };
  assert.equal((await firstPart("2 bookings have no mail, such as b7")).split("\n"), [
    "The writes of b7, which the error names:",
    "  T1: put bookings/b7 = made, put byRoom/b7 = made and 2 more",
    "  T2: delete bookings/b7, delete byRoom/b7 and 1 more",
    "  T3: put(cache/b7, old)",
  ]);
  assert.is(
    await firstPart("booking 3 is lost"),
    "The writes of booking 3, which the error names:\n  T6: put bookings/3 = 3",
  );
  assert.match(await firstPart("Booking 3 is lost"), "The writes of booking 3,");
  assert.match(await firstPart("the total omits b7"), "The writes of b7,");
  assert.match(await firstPart("the total is wrong"), /T4: .*\n  … 4 more writers\n  T9: /);
  assert.not.match(await firstPart("3 of 8 bookings are lost"), "which the error names");
});

test.run();
