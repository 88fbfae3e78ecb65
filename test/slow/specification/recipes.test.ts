/** The functions of the manual's recipes, as printed, keep their promises under faults. */
import { parse } from "acorn";
import { transformSync } from "esbuild";
import * as assert from "uvu/assert";
import {
  ClientError,
  codecs,
  collection,
  migrate,
  type MigrationProgress,
  subspace,
  type TxnClient,
} from "../../../client/index.ts";
import { simulate } from "../../../proptest/index.ts";
import { blocksOf } from "../../rig/docs/examples.ts";
import { suite } from "../../harness.ts";

const test = suite("specification: recipes");

type Recipe = Record<string, any>;

/**
 * The top-level declarations of the program that opens `./recipe-NAME`, less those that await. Its
 * `for await` loop is `loop(from)`. `replacement` changes its text first.
 */
function load(
  name: string,
  replacement: [string, string] = ["", ""],
): (client: TxnClient) => Recipe {
  const block = blocksOf("docs/build/recipes.md", "ts").find((one) => one.includes(`-${name}"`));
  const { code } = transformSync(block!.replace(...replacement), { loader: "ts" });
  const names: string[] = [];
  const kept = parse(code, { ecmaVersion: "latest", sourceType: "module" }).body.flatMap((node) => {
    const text = code.slice(node.start, node.end);
    if (node.type === "ForOfStatement") {
      names.push("loop");
      return `async function loop(from) { ${text} }`;
    }
    const [, declared] =
      /^(?:const|(?:async )?function) (\w+|\[.*?\])(?! = await)[ (]/.exec(text) ?? [];
    if (declared === undefined) return [];
    names.push(declared.replace(/[[\]]/g, ""));
    return text;
  });
  const body = `${kept.join("\n")}\nreturn { ${names.join()} };`;
  // oxlint-disable-next-line typescript/no-implied-eval
  const make = new Function(
    "client",
    "collection",
    "subspace",
    "codecs",
    "ClientError",
    "console",
    body,
  );
  return (client) =>
    make(client, collection, subspace, codecs, ClientError, {
      log: () => undefined,
      error: () => undefined,
    });
}

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const item of items) found.push(item);
  return found;
}

interface Workload {
  /** Call `n` of one of three processes. */
  call(recipe: Recipe, n: number): Promise<unknown>;
  /** `results` lacks the calls that faults have made fail. */
  check(recipe: Recipe, client: TxnClient, results: unknown[], failed: number): Promise<void>;
}

const WORKLOADS: Record<string, Workload> = {
  unique: {
    call: ({ register }, n) => register(n, `name ${n % 4}`, `${n % 5}@example.com`),
    async check({ users }, client, results, failed) {
      const { byName, byEmail } = users.indexes;
      const ids = async (space: any): Promise<string[]> =>
        (await all<any>(space.scan(client))).map(({ key }) => String(key)).sort();
      const names = await ids(users);
      assert.equal([await ids(byName), await ids(byEmail)], [names, names]);
      const extra = names.length - results.filter((one) => one === "registered").length;
      assert.ok(extra >= 0 && extra <= failed);
    },
  },
  queue: {
    async call({ enqueue, claim, client }, n) {
      await enqueue(client, `task ${n}`, 0);
      return (await claim(1000, 2)).map(({ task }: Recipe) => task);
    },
    async check({ queue }, client, results) {
      const claimed = results.flat();
      const tasks = (await all<any>(queue.scan(client))).map(({ value }) => value);
      assert.ok(tasks.length >= results.length && claimed.every((task) => tasks.includes(task)));
      assert.ok(claimed.length > 0);
      assert.is(new Set(claimed).size, claimed.length);
    },
  },
  counter: {
    async call({ add, compact }) {
      await Promise.all([add("visits", 1), compact("visits").catch(byFault)]);
    },
    async check({ counts }, client, results, failed) {
      const total = (await all<any>(counts.scan(client))).reduce((sum, one) => sum + one.value, 0);
      assert.ok(total >= results.length && total <= results.length + failed, `${total}`);
    },
  },
  cache: {
    // The loop ends when it sees `chat`, so one process uses these keys.
    async call({ flags, cache, cached, loop, client }, n) {
      if (n % 3 !== 0) return true;
      await flags.delete(client, ["chat"]);
      const from = await client.timestamp();
      await flags.put(client, ["search"], n % 2 === 0);
      await flags.put(client, ["chat"], true, { expireInMs: 600_000 });
      cache.clear();
      await loop(from);
      return cached("chat") === true && cached("search") === (n % 2 === 0);
    },
    check: async (_, __, results) => assert.equal([...new Set(results)], [true]),
  },
  sessions: {
    async call({ sessions, resume, client }, n) {
      await sessions.put(client, [`${n}`], { user: "Ada" }, { expireInMs: 600_000 });
      await Promise.all([resume(`${n}`), sessions.delete(client, [`${n}`])]);
      return resume(`${n}`);
    },
    check: async (_, __, results) => assert.equal([...new Set(results)], [undefined]),
  },
  limiter: {
    call: async ({ allow }) => allow("ada"),
    async check({ LIMIT }, _, results, failed) {
      const allowed = results.filter(Boolean).length;
      assert.ok(allowed <= LIMIT && allowed >= LIMIT - failed, `${allowed}`);
    },
  },
};

const CALLS = 4;
const recipes = Object.entries(WORKLOADS).map(([name, one]) => ({ ...one, load: load(name) }));

test("three processes run all recipes at once", async () => {
  const faults = ["crashes", "partitions"] as const;
  await simulate(
    async (simulation) => {
      const runs = recipes.map((recipe) => ({ recipe, results: [] as unknown[] }));
      const processes = [0, 1, 2].map((first) =>
        simulation.process(async ({ txn: client, sleep }) => {
          const workers = runs.map(async ({ recipe, results }) => {
            const functions = { ...recipe.load(client), client };
            for (let n = first; n < 3 * CALLS; n += 3) {
              await recipe.call(functions, n).then((result) => results.push(result), byFault);
              await sleep(1000);
            }
          });
          await Promise.all(workers);
        }),
      );
      await Promise.all(processes);
      await simulation.heal();
      const { txn } = simulation;
      for (const { recipe, results } of runs)
        await recipe.check(recipe.load(txn), txn, results, 3 * CALLS - results.length);
    },
    { seed: 1, faults, ambient: "simulate" },
  );
});

test("an interrupted migration resumes beside writers, keeps expiries, and builds an exact index", async () => {
  const ROWS = 400;
  await simulate(
    async ({ txn: client, sleep }) => {
      const { users } = load("schema")(client);
      const { bySurname } = users.indexes;
      const old = subspace("users", { key: ["integer"], value: codecs.json() });
      await client.transaction(async (t) => {
        for (let id = 0; id < ROWS; id++)
          await old.put(t, [id], { name: "Ada King" }, id % 2 === 1 ? { expireInMs: 600_000 } : {});
      });
      const before = await all(old.scan(client));
      // During the rollout, an older server changes and deletes what a new one has written.
      for (const id of [0, ROWS]) await users.put(client, [id], { names: ["Ada", "Byron"] });
      await old.put(client, [0], { name: "Ada King" });
      await old.delete(client, [ROWS]);
      const ending = new AbortController();
      const onProgress = ({ step, done }: MigrationProgress): void => {
        if (step === "rewrite" && done > 0) ending.abort();
      };
      await migrate(client, [users], { signal: ending.signal, onProgress }).catch(() => undefined);
      let isDone = false;
      const written = new Map<number, string>();
      const writers = [120, 300, 390].map(async (id) => {
        for (let n = 0; ; n++) {
          await users.put(client, [id], { names: [`${n}`] });
          written.set(id, `${n}`);
          if (isDone) break;
          await sleep(50);
        }
      });
      const [plan] = await migrate(client, [load("schema")(client)["users"]]);
      isDone = true;
      await Promise.all(writers);
      assert.ok(
        plan!.oldRecords > 0 && plan!.oldRecords < ROWS / 2,
        `${plan!.oldRecords} were left`,
      );

      const rows = await all<any>(old.scan(client));
      const index = (await all<any>(bySurname.scan(client))).sort((a, b) => a.key[0] - b.key[0]);
      const expected = before.map((_, id) => [written.get(id) ?? "King", id]);
      assert.equal(
        rows.map(({ key, value }) => [value.names.at(-1), ...key]),
        expected,
      );
      assert.equal(
        index.map(({ key, value }) => [value.names.at(-1), ...key]),
        expected,
      );
      assert.equal(await bySurname.check(client), { missing: 0, stale: 0, duplicates: 0 });
      for (const [id, { expiresAtMs = 0 }] of before.entries())
        for (const entry of [rows[id], index[id]])
          assert.is(entry.expiresAtMs ?? 0, expiresAtMs, `expiry of ${id}`);
    },
    { seed: 1, faults: [], ambient: "simulate" },
  );
});

test("a worker finishes equal jobs, and gives up a failing one after its tries", () =>
  simulate(
    async ({ txn: client, sleep }) => {
      const { enqueue, work, queue, tries, failed, LEASE_MS, MAX_TRIES } = load("queue", [
        "30_000",
        "2000",
      ])(client);
      for (const task of ["mail", "mail", "broken"]) await enqueue(client, task, 0);
      const runs: string[] = [];
      const stop = new AbortController();
      const worker = work(async (task: string) => {
        runs.push(task);
        if (task === "broken") throw new Error(task);
      }, stop.signal);
      await sleep(MAX_TRIES * (LEASE_MS + 2000));
      stop.abort();
      await worker;
      assert.equal(runs.sort(), [...Array(MAX_TRIES).fill("broken"), "mail", "mail"]);
      const left = [queue, tries, failed].map(async (space) =>
        (await all<any>(space.scan(client))).map(({ value }) => value),
      );
      assert.equal(await Promise.all(left), [[], [], ["broken"]]);
    },
    { seed: 1, faults: [], settings: "usual", ambient: "simulate" },
  ).then(() => undefined));

test("a counter is compacted while others keep adding to it", () =>
  simulate(
    async ({ txn: client }) => {
      const { add, compact, counts } = load("counter")(client);
      let isAdding = true;
      let added = 0;
      await add("visits", 1);
      const adders = [1, 2, 3].map(async () => {
        for (;;) {
          await add("visits", 1);
          added += 1;
          if (!isAdding) break;
        }
      });
      await compact("visits").finally(() => (isAdding = false));
      await Promise.all(adders);
      const total = (await all<any>(counts.scan(client))).reduce((sum, one) => sum + one.value, 0);
      assert.is(total, added + 1);
      assert.ok(added < 30, `the compaction kept conflicting, for as long as ${added} adds took`);
    },
    { seed: 1, faults: [], stores: 1, members: 1, settings: "usual", ambient: "simulate" },
  ).then(() => undefined));

test("a session is renewed only when its expiry is near", () =>
  simulate(
    async ({ txn: client }) => {
      const { sessions, resume, IDLE_MS } = load("sessions")(client);
      for (const expireInMs of [IDLE_MS, IDLE_MS / 3]) {
        await sessions.put(client, ["a"], { user: "Ada" }, { expireInMs });
        const before = await sessions.getWithCommitTs(client, ["a"]);
        assert.is(await resume("a"), "Ada");
        const after = await sessions.getWithCommitTs(client, ["a"]);
        assert.is(after.expiresAtMs > before.expiresAtMs, expireInMs < IDLE_MS);
      }
    },
    { seed: 1, faults: [], ambient: "simulate" },
  ).then(() => undefined));

/** With default options, contention alone must not fail a call. */
function byFault(error: unknown): void {
  if (!(error instanceof ClientError) || !["timeout", "undetermined"].includes(error.reason))
    throw error;
}

test.run();
