import * as assert from "uvu/assert";
import type { Snapshot } from "rutile/client";
import { codecs, collection, type SimulatedProcess, type Simulation, subspace } from "rutile/sim";
import { suite } from "../../harness.ts";
import { failureOf, SMALL } from "../../rig/proptest/programs.ts";

const test = suite("the user's work in a report");

const seats = collection("seats", {
  key: ["string"],
  value: codecs.json<{ flight: string }>(),
  indexes: { byFlight: { key: ["string"], of: ({ flight }) => [flight] } },
});

async function invariant(snapshot: Snapshot): Promise<void> {
  if ((await seats.count(snapshot)) > 1) throw new Error("the flight is overbooked");
}

async function overbooked(book: (p: SimulatedProcess) => Promise<void>): Promise<string> {
  const body = ({ process }: Simulation) => Promise.all([process(book), process(book)]);
  return (await failureOf(body, { ...SMALL, invariant })).message;
}

const STALE = new RegExp(
  String.raw`Possible cause: a read outside (T\d) was out of date\. .* only if \1 depends on it:\n` +
    String.raw`  T\d found no \["seats"\] index \["byFlight","LH1","process \d"\], ` +
    String.raw`and T\d wrote it before \1 committed`,
);

test("a separate read of an index is shown, and the collection's own work is not", async () => {
  const report = await overbooked(({ txn, name }) =>
    txn.transaction(async (t) => {
      const options = { prefix: ["LH1"] as [string], separate: true };
      if ((await seats.indexes.byFlight.count(txn, options)) > 0) return;
      await seats.put(t, [name], { flight: "LH1" });
    }),
  );
  assert.match(report, STALE);
  const reads = /reads on the client, in the function of T\d\n +scan prefix .*"LH1"\]: 0 keys/g;
  assert.is(report.match(reads)?.length, 2, report);
  assert.match(report, '"LH1","process 2"] = record ["seats","process 2"]');
  assert.not.match(report, /\\xfe|snapshot isolation|times until|0x/);
});

test("a check before the transaction is named as a cause", async () => {
  const report = await overbooked(async ({ txn, name }) => {
    if ((await seats.indexes.byFlight.count(txn, { prefix: ["LH1"] })) > 0) return;
    await seats.put(txn, [name], { flight: "LH1" });
  });
  assert.match(report, STALE);
});

test("a retry names the attempt that it repeats, and a second call does not", async () => {
  const { story } = await failureOf(async ({ txn }) => {
    let attempts = 0;
    await txn.transaction(async (t) => {
      await t.get("sum");
      if ((attempts += 1) === 1) await txn.put("sum", "other", { separate: true });
      await t.put("sum", `${attempts}`);
    });
    await txn.put("sum", "last");
    throw new Error("end");
  }, SMALL);
  assert.equal(
    story.filter((line) => line.includes(" repeats ")).map((line) => line.trim()),
    ["T3 repeats T1: the client has run the same call again"],
  );
});

test("the scan that has moved a cursor past a late commit is shown among many others", async () => {
  const outbox = subspace("outbox", { key: ["integer"], value: codecs.json() });
  const { message } = await failureOf(async ({ txn }) => {
    let cursor = 0;
    const poll = async (): Promise<void> => {
      for await (const { key } of outbox.scan(txn, { after: [cursor] })) [cursor] = key;
    };
    for (const id of [1, 3, 2, ...Array.from({ length: 30 }, (_, i) => i + 4)]) {
      await outbox.put(txn, [id], "mail");
      await poll();
    }
    throw new Error("a mail is missing");
  }, SMALL);
  assert.match(
    message,
    'have skipped ["outbox",2]:\n  T4 scanned its place before T5 committed it, and T6 continued',
  );
  assert.match(message, /T4 began at .*\n +scan after \["outbox",1\].*: 1 key\n +\["outbox",3\]/);
});

test("a cursor that misses nothing is no cause, and scans of other prefixes are no polls", async () => {
  const { message } = await failureOf(async ({ txn }) => {
    for (const key of ["a/1", "a/2"]) {
      await txn.put(key, "x");
      await Array.fromAsync(txn.scan({ start: key, end: "b" }));
    }
    for (const prefix of ["c/", "d/"]) await Array.fromAsync(txn.scan({ prefix }));
    throw new Error("end");
  }, SMALL);
  assert.not.match(message, "Possible cause");
  assert.match(message, /scan prefix c\/: 0 keys[^]*scan prefix d\/: 0 keys/);
});

test.run();
