import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import type { Transaction } from "rutile/client";
import {
  type Schedule,
  simulate,
  type Simulation,
  SimulationError,
  type SimulationOptions,
} from "rutile/sim";
import { suite } from "../../harness.ts";
import { CALM, failureOf } from "../../rig/proptest/programs.ts";

const test = suite("simulation/failures");

const WITHIN = { timeoutMs: 1000 };

test("what the code throws is the cause, and the error tells the story and how to see it again", async () => {
  const cause = new Error("the total is wrong");
  const options: SimulationOptions = { ...CALM, faults: ["elections"], seed: "a seed" };
  const failure = await failureOf(async ({ sleep, note }) => {
    note("the total is looked at");
    await sleep(1000);
    throw cause;
  }, options);
  assert.is(failure.cause, cause);
  assert.match(failure.message, /^the total is wrong\n/);
  assert.match(failure.message, /client {3}the total is looked at/);
  assert.match(failure.message, /leads the placement driver/);
  const { seed, ...others } = options;
  assert.ok(failure.message.endsWith(`To reproduce: ${JSON.stringify({ seed, ...others })}`));
  assert.is(failure.options, options);
  assert.ok(failure.message.includes(failure.story.join("\n")));
  assert.equal(Object.keys(failure), ["name"], "runners print each property once more");
});

test("a message tells the end of a long story, and the error all of it", async () => {
  const failure = await failureOf(async ({ note }) => {
    for (let i = 1; i <= 100; i++) note(`line ${i}`);
    throw new Error("no");
  });
  assert.ok(failure.story.some((line) => line.endsWith("line 1")));
  assert.is(failure.story.at(-1)?.endsWith("line 100"), true);
  const left = failure.story.length - 53;
  assert.match(failure.message, `(the error's \`story\` has ${left} more events)\n`);
  assert.not.match(failure.message, /line 47\n/);
  assert.match(failure.message, /line 48\n/);
});

test("a line that repeats is shown once, so that it does not hide the earlier ones", async () => {
  const failure = await failureOf(
    async ({ note, sleep }) => {
      note("cause");
      for (let i = 0; i < 100; i++) await sleep(1).then(() => note("again"));
      throw new Error("no");
    },
    { faults: [], settings: "usual" },
  );
  assert.is(failure.story.filter((line) => line.endsWith("again")).length, 100);
  assert.match(failure.message, /cause\n.*again \(100 times\)\n/);
});

test("an error names the seed where the code has left it open", async () => {
  const failure = await failureOf(() => Promise.reject(new Error("no")), { faults: [] });
  assert.match(failure.message, 'To reproduce: {"seed":1,"faults":[]}');
});

test("code that never ends is ended", async () => {
  const forever = async ({ sleep }: Simulation): Promise<never> => {
    for (;;) await sleep(10);
  };
  const failure = await failureOf(forever, { ...CALM, limitMs: 1000 });
  assert.match(failure.message, /has not returned in 1000 virtual milliseconds/);
});

/** Process 1 hears no store while the test commits. */
const unheard: Schedule["strikes"][number] = {
  name: "by hand",
  atUs: 4_000_000,
  lastsUs: 10_000_000,
  strike: {
    type: "cut",
    shape: "links",
    nodes: [],
    links: [1, 2, 3].map((i) => [`store ${i}`, "process 1"]),
  },
};

test("a story tells of commits that failed and of answers that never came, with their keys", async () => {
  const failure = await failureOf(
    async ({ sleep, txn, process }) => {
      await process(async (other) => {
        const late = await other.txn.begin();
        await txn.transaction((t) => t.put("käse/1", "old"));
        await late.put("käse/1", "new");
        await late.commit().catch(() => undefined);
      });
      const transaction = await txn.begin();
      await sleep(5000);
      await transaction.put("stock/ring", "1");
      await transaction.commit(WITHIN).catch(() => undefined);
      throw new Error("no");
    },
    { ...CALM, schedule: { drawn: [], strikes: [unheard], operations: [], fates: [] } },
  );
  const told = (pattern: RegExp): void =>
    assert.ok(
      failure.story.some((line) => pattern.test(line)),
      `${pattern.source}\n${failure.message}`,
    );
  told(/client {3}process 2: commit of käse\/1 has failed \(conflict\): .* wrote käse\/1$/);
  told(/client {3}process 1: no answer from store \d to KvPrewrite of stock\/ring$/);
  told(/client {3}process 1: commit of stock\/ring is undetermined: /);
});

test("a fault that was due during setup is injected as soon as faults begin", async () => {
  const schedule = { drawn: [], strikes: [{ ...unheard, atUs: 1 }], operations: [], fates: [] };
  const setup = ({ sleep }: Simulation): Promise<void> => sleep(2000);
  const { story } = await simulate(({ sleep }) => sleep(10), { ...CALM, schedule, setup });
  assert.ok(story.some((line) => line.includes("3 directed links are cut")));
  const times = story.map((line) => Number.parseFloat(line));
  assert.equal(
    times,
    times.toSorted((a, b) => a - b),
  );
});

/** Pays once more where it is not told that it has paid. */
const deposits = async ({ txn, sleep }: Simulation): Promise<void> => {
  const read = async (t: Transaction): Promise<number> =>
    Number(new TextDecoder().decode(await t.get("balance")));
  const deposit = async (): Promise<void> => {
    const add = async (t: Transaction): Promise<void> => t.put("balance", `${(await read(t)) + 1}`);
    await txn.transaction(add, WITHIN).catch(deposit);
  };
  for (let i = 0; i < 10; i++) {
    await deposit();
    await sleep(200);
  }
  const balance = await txn.transaction(read);
  if (balance !== 10) throw new Error(`10 deposits made a balance of ${balance}`);
};

test("a failure is cut down to few faults, which do it again, and is drawn", async () => {
  const folder = mkdtempSync(join(tmpdir(), "rutile-"));
  const html = join(folder, "run.html");
  try {
    const options = { ...CALM, faults: ["partitions", "crashes"], html } as const;
    let failure: SimulationError | undefined;
    for (let seed = 1; failure === undefined && seed < 100; seed++) {
      const run = simulate(deposits, { ...options, seed });
      failure = await run.then(() => undefined).catch((error: unknown) => error as SimulationError);
    }
    assert.instance(failure, SimulationError);
    const { schedule } = failure as SimulationError;
    assert.match(readFileSync(html, "utf8"), /^<!doctype html>/);
    const least = await (failure as SimulationError).shrink({ runs: 60 });
    assert.match(least.message, /^10 deposits made a balance of 1\d\n/);
    const { strikes } = least.schedule;
    assert.ok(strikes.length > 0 && strikes.length < schedule.strikes.length);
    // Each remaining fault is needed: the run passes without it.
    for (const needed of strikes) {
      const others = { ...least.schedule, strikes: strikes.filter((one) => one !== needed) };
      await simulate(deposits, { ...failure!.options, schedule: others });
    }
    const told = /To reproduce: (.*)$/.exec(least.message)?.[1] ?? "";
    const again = await failureOf(deposits, JSON.parse(told) as SimulationOptions);
    assert.equal(again.story, least.story);
    const replayed = await failureOf(deposits, { ...failure!.options, schedule: least.schedule });
    assert.equal(replayed.story, least.story);
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test.run();
