import * as fc from "fast-check";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { decode } from "@msgpack/msgpack";
import * as assert from "uvu/assert";
import type { Snapshot, TxnClient } from "rutile/client";
import { codecs, simulate, type Simulation, subspace } from "rutile/sim";
import { arbitraryScenario } from "rutile/sim/fast-check";
import { suite } from "../../harness.ts";
import { failureOf, SMALL } from "../../rig/proptest/programs.ts";

const test = suite("simulation/invariant");

const accounts = subspace("accounts", { key: ["integer"], value: codecs.json<number>() });

async function setup({ txn, split }: Simulation): Promise<void> {
  for (const id of [1, 2]) await accounts.put(txn, [id], 50);
  await split(accounts.pack([2]));
}

async function invariant(snapshot: Snapshot): Promise<void> {
  let total = 0;
  for await (const { value } of accounts.scan(snapshot)) total += value;
  if (total !== 100) throw new Error(`the total is ${total}`);
}

const transfer = (txn: TxnClient): Promise<void> =>
  txn.transaction(async (t) => {
    await accounts.put(t, [1], (await accounts.get(t, [1]))! - 1);
    await accounts.put(t, [2], (await accounts.get(t, [2]))! + 1);
  });

test("the first commit that breaks it is named, although a later one repairs it", async () => {
  async function inTwoSteps({ txn }: Simulation): Promise<void> {
    await transfer(txn);
    await accounts.put(txn, [1], 40);
    await accounts.put(txn, [2], 60);
  }
  for (const keyspace of [[], ["one", "shop"], "DEFAULT"]) {
    const { message, story } = await failureOf(inTwoSteps, {
      ...SMALL,
      setup,
      invariant,
      keyspace,
    });
    assert.match(message, /^the invariant does not hold: the total is 91\n/);
    assert.match(
      message,
      /broke it is T4 of process 1 in inTwoSteps \(.*invariant\.test\..s:\d+\)/,
    );
    assert.match(message, '["accounts",1] = 40 (from T4)\n    ["accounts",2] = 51 (from T3)');
    assert.not.match(message, "= 60");
    assert.match(story.join("\n"), "= 60");
  }
});

test("a correct program passes under faults, and has the same run as without the check", async () => {
  const body = ({ process }: Simulation): Promise<unknown> => {
    const worker = (): Promise<void> =>
      process(async ({ txn }) => {
        for (let i = 0; i < 3; i++) await transfer(txn).catch(() => undefined);
      });
    return Promise.all([worker(), worker()]);
  };
  const property = fc.property(arbitraryScenario(), async (world) => {
    const checked = await simulate(body, { ...world, setup, invariant });
    assert.equal(checked, await simulate(body, { ...world, setup }));
  });
  await fc.assert(property, { numRuns: 4 });
});

test("it sees a commit whose process was killed before it learned the outcome", async () => {
  const outcomes = new Set<boolean>();
  for (let ms = 0.2; ms < 10 && outcomes.size < 2; ms += 0.3) {
    let checks = 0;
    const counting = (snapshot: Snapshot): Promise<void> => ((checks += 1), invariant(snapshot));
    const { message } = await failureOf(
      async ({ process, sleep }) => {
        const worker = process(async ({ txn }) => {
          const t = await txn.begin();
          for (const id of [1, 2]) await accounts.put(t, [id], (await accounts.get(t, [id]))!);
          void sleep(ms).then(() => worker.kill());
          await t.commit();
        });
        await worker;
        throw new Error("end");
      },
      { ...SMALL, setup, invariant: counting },
    );
    assert.match(message, /^end\n/);
    if (!message.includes("commit begins, and never returns")) continue;
    assert.match(message, checks === 2 ? "T3 has committed" : "T3 has not committed");
    outcomes.add(checks === 2);
  }
  assert.is(outcomes.size, 2);
});

test("its snapshots answer as those of the cluster do", async () => {
  const keys = ["a", "b", "c", "d"];
  const read = async (snapshot: Snapshot): Promise<unknown> => {
    const results: unknown[] = [snapshot.timestamp, await snapshot.batchGet(keys)];
    for (const key of keys) results.push(await snapshot.getWithCommitTs(key));
    for (const options of [
      {},
      { reverse: true, limit: 2 },
      { after: "a", end: "d", keysOnly: true },
    ])
      for await (const pair of snapshot.scan(options)) results.push(pair);
    return [...results, await snapshot.at(snapshot.timestamp - 1n).get("a")];
  };
  const anyKey = fc.constantFrom(...keys);
  const anyValue = fc.constantFrom(undefined, "", "short", "long".repeat(100));
  const anyWrite = fc.tuple(anyKey, anyValue, fc.constantFrom(undefined, 150), anyKey);
  const property = fc.property(fc.array(anyWrite, { minLength: 8 }), async (writes) => {
    const [real, archived]: [unknown[], unknown[]] = [[], []];
    await simulate(
      async ({ txn, sleep }) => {
        for (const [key, value, expireInMs, locked] of writes) {
          const { commitTs } = await txn.transactionWithCommitTs(async (t) => {
            await (value === undefined ? t.delete(key) : t.put(key, value, { expireInMs }));
            await t.lockKeys([locked]);
          });
          real.push(await read(await txn.snapshot(commitTs)));
          await sleep(60);
        }
      },
      { ...SMALL, invariant: async (snapshot) => archived.push(await read(snapshot)) },
    );
    assert.equal(archived, real);
  });
  await fc.assert(property, { numRuns: 5 });
});

test("mistakes in an invariant are named", async () => {
  let client: TxnClient;
  const body = async ({ txn }: Simulation): Promise<void> => void (client = txn);
  for (const [wrong, text] of [
    [() => false, "it returned false\n\nIt was already broken when setup ended."],
    [() => client.get("a"), "an invariant must read from its snapshot"],
    [() => new Promise(() => undefined), "it waits for something other than its snapshot"],
    [() => Date.now(), "the real world is not part of the simulation"],
  ] as const)
    assert.match((await failureOf(body, { ...SMALL, setup, invariant: wrong })).message, text);
  for (const options of [{ invariant: {} as never }, { invariant, ttl: true }])
    assert.instance(await simulate(body, options).catch((error: unknown) => error), TypeError);
});

test("an invariant's scans have their limit, in pages and in both directions", async () => {
  const prepare = async ({ txn }: Simulation): Promise<void> => {
    for (const key of "abcde") await txn.put(key, "x");
    await txn.delete("b");
  };
  let seen = "";
  const holds = async (snapshot: Snapshot): Promise<void> => {
    for (const options of [{ limit: 3 }, { reverse: true }, { reverse: true, end: "e", limit: 1 }])
      for await (const { key } of snapshot.scan({ ...options, pageSize: 2 }))
        seen += String.fromCharCode(...key);
  };
  await simulate(async () => undefined, { ...SMALL, setup: prepare, invariant: holds });
  assert.is(seen, "acdedcad");
});

test("the timeline marks the commit that broke the invariant, also if the program throws later", async () => {
  const folder = mkdtempSync(join(tmpdir(), "rutile-"));
  const options = { ...SMALL, html: join(folder, "run.html"), invariant: () => false };
  const { message } = await failureOf(async ({ txn, sleep }) => {
    await txn.put("bad", "x");
    await sleep(2000);
    throw new Error("later");
  }, options);
  const film = /id="film">([^<]+)/.exec(readFileSync(options.html, "utf8"))![1]!;
  rmSync(folder, { recursive: true });
  const { violation, lines } = decode(gunzipSync(Buffer.from(film, "base64"))) as {
    violation: { timeUs: number };
    lines: unknown;
  };
  assert.match(
    JSON.stringify(lines),
    /has succeeded\\nT1 .*?invariant\.test\..s:\d+.*?\\nput bad = x/,
  );
  assert.ok(
    Math.abs(violation.timeUs / 1e6 - Number(/([\d.]+)s .*commit of bad/.exec(message)![1])) < 0.01,
  );
});

test.run();
