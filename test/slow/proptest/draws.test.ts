import { runInThisContext } from "node:vm";
import * as assert from "uvu/assert";
import { CALL_FAULT_NAMES, type CallFaultName, simulate, type Simulation } from "rutile/sim";
import { suite } from "../../harness.ts";
import { failureOf, SMALL } from "../../rig/proptest/programs.ts";

const test = suite("the chance of a fault");

test("the last writes of a loop fail about as often as the first, even of one key", async () => {
  const failures = [0, 0, 0];
  for (let seed = 1; seed <= 20; seed++) {
    await simulate(
      async ({ txn }) => {
        for (let i = 0; i < 30; i++)
          await txn
            .put("key", `${i}`, { timeoutMs: 500 })
            .catch(() => (failures[Math.floor(i / 10)]! += 1));
      },
      { ...SMALL, seed, faults: ["call-failures"] },
    );
  }
  assert.ok(Math.min(...failures) > 0.6 * Math.max(...failures), String(failures));
});

/** Counts the faults in each quarter of 400 rounds, which have far more than 30 at one source. */
async function faultsByQuarter(
  fault: CallFaultName,
  round: (sim: Simulation, i: number) => Promise<unknown>,
): Promise<number[]> {
  const counts = [0, 0, 0, 0];
  for (let seed = 1; seed <= 8; seed++) {
    await simulate(
      async (sim) => {
        for (let i = 0; i < 400; i++) {
          const fromMs = sim.nowMs();
          await round(sim, i).catch(String);
          if (sim.nowMs() - fromMs > 80) counts[Math.floor(i / 100)]! += 1;
        }
      },
      { ...SMALL, seed, faults: [fault] },
    );
  }
  return counts;
}

test("a long loop has failures until its end", async () => {
  const counts = await faultsByQuarter("call-failures", ({ raw }, i) =>
    raw.put("key", `${i}`, { timeoutMs: 100 }),
  );
  assert.ok(Math.min(...counts) > 0.6 * Math.max(...counts), String(counts));
});

test("a key that is set and deleted in turn has holds until the end", async () => {
  const counts = await faultsByQuarter("interleavings", ({ raw }, i) =>
    i % 2 === 0 ? raw.put("key", "x") : raw.delete("key"),
  );
  assert.ok(Math.min(...counts) > 0.5 * Math.max(...counts), String(counts));
});

test("the operations after many fixtures meet the same faults with a common key prefix", async () => {
  const fixtures = Array.from({ length: 100 }, (_, i) => `fixture/${i}`);
  const late = ["account", "cart", "order", "stock", "user"];
  const failedWith = async (prefix: string): Promise<string[]> => {
    const failed: string[] = [];
    for (let seed = 1; seed <= 6; seed++) {
      await simulate(
        async ({ txn }) => {
          // As in a library, all writes have one source.
          for (const key of [...fixtures, ...late])
            await txn.put(prefix + key, "x", { timeoutMs: 500 }).catch(() => failed.push(key));
        },
        { ...SMALL, seed, faults: ["call-failures"] },
      );
    }
    return failed;
  };
  const prefixed = await failedWith("jfs/");
  assert.equal(prefixed, await failedWith(""));
  assert.ok(late.filter((key) => prefixed.includes(key)).length >= 3, String(prefixed));
});

const programOf = (prefix: string, filename: string, lineOffset: number) =>
  runInThisContext(
    `async ({ process }) => {
      const work = async ({ txn }) => {
        for (const key of ["cart", "order", "stock"]) {
          await txn.get("${prefix}" + key).catch(String);
          await txn.put("${prefix}" + key, "x").catch(String);
        }
      };
      await Promise.all([process(work), process(work)]);
      throw new Error("end");
    }`,
    { filename, lineOffset },
  ) as (sim: Simulation) => Promise<void>;

test("neither the names of keys nor moved lines change the faults of a seed or a schedule", async () => {
  const faultsOf = ({ story }: { story: readonly string[] }): string[] =>
    story
      .filter((line) => line.includes(" fault "))
      .map((line) => line.replaceAll(/^ *\S+|shop\//g, ""));
  let count = 0;
  for (let seed = 1; seed <= 4; seed++) {
    const options = { ...SMALL, seed, faults: CALL_FAULT_NAMES };
    const first = await failureOf(programOf("", "/shop/a.js", 0), options);
    const renamed = await failureOf(programOf("shop/", "/shop/b.js", 9), options);
    const moved = await failureOf(programOf("", "C:/shop/a.js", 40), {
      ...options,
      schedule: first.schedule,
    });
    assert.equal([faultsOf(renamed), faultsOf(moved)], [faultsOf(first), faultsOf(first)]);
    assert.match(moved.message, "shop/a.js:4");
    count += faultsOf(first).length;
  }
  assert.ok(count > 4);
});

test("work that starts again after each fault ends", async () => {
  for (let seed = 1; seed <= 6; seed++) {
    let attempts = 0;
    await simulate(
      ({ process }) =>
        process(
          async ({ txn }) => {
            const work = async (): Promise<void> => {
              attempts += 1;
              for (let i = 0; i < 6; i++) await txn.put(`k${i}`, "x", { timeoutMs: 500 });
            };
            while (await work().catch(String));
          },
          { restart: true },
        ),
      { ...SMALL, seed, faults: ["call-failures", "call-crashes"] },
    );
    assert.ok(attempts < 50, `${attempts} attempts`);
  }
});

test("a long job ends, although each of its attempts writes new keys", async () => {
  for (let seed = 1; seed <= 4; seed++) {
    let writes = 0;
    await simulate(
      async ({ raw }) => {
        const work = async (): Promise<void> => {
          for (let i = 0; i < 40; i++) await raw.put(`k${writes++}`, "x", { timeoutMs: 100 });
        };
        while (await work().catch(String));
      },
      { ...SMALL, seed, faults: ["call-failures"] },
    );
    assert.ok(writes < 2000, `${writes} writes`);
  }
});

test("holds go on in a queue for a lock, but do not add up to a timeout", async () => {
  const work = async ({ txn, sleep }: Pick<Simulation, "txn" | "sleep">): Promise<void> => {
    for (let i = 0; i < 6; i++) {
      await txn.transaction((t) => t.put("key", `${i}`), { pessimistic: true });
      await sleep(2000);
    }
  };
  for (const seed of [5, 12, 30]) {
    const { story } = await simulate(
      ({ process }) => Promise.all([1, 2, 3].map(() => process(work))),
      { ...SMALL, seed, faults: ["interleavings"] },
    );
    assert.ok(story.filter((line) => line.includes(" is held ")).length > 1);
  }
});

test.run();
