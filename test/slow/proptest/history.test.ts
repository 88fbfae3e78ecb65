import * as assert from "uvu/assert";
import { simulate, type Simulation } from "rutile/sim";
import { suite } from "../../harness.ts";
import { CALM, failureOf } from "../../rig/proptest/programs.ts";

const test = suite("simulation/history");

const textOf = (value: Uint8Array | undefined): string | undefined =>
  value === undefined ? undefined : new TextDecoder().decode(value);

/** Some processes read and write one key, and each keeps what it knows for `freshMs`. */
const cached =
  (freshMs: number) =>
  async (sim: Simulation): Promise<void> => {
    const history = sim.history();
    const user = async ({ name, raw, monotonicMs, sleep, below }: Simulation): Promise<void> => {
      let known: { readonly value: string | undefined; readonly atMs: number } | undefined;
      const get = async (): Promise<string | undefined> => {
        if (known === undefined || monotonicMs() - known.atMs >= freshMs) {
          known = { value: textOf(await raw.get("colour")), atMs: monotonicMs() };
        }
        return known.value;
      };
      for (let i = 1; i <= 20; i++) {
        const value = `${name}/${i}`;
        if (below(2) === 0) await history.read(name, "colour", get);
        else await history.write(name, "colour", value, () => raw.put("colour", value));
        await sleep(below(100));
      }
    };
    await Promise.all([1, 2, 3].map(() => sim.process((own) => user({ ...sim, ...own }))));
    history.check();
  };

test("a service without a cache is linearizable, also among faults", async () => {
  await simulate(cached(0), CALM);
  await simulate(cached(0), { ...CALM, faults: ["crashes", "partitions"] });
});

test("a cache that misses writes is detected, with the conflicting operations", async () => {
  const { message } = await failureOf(cached(1000));
  assert.match(message, /^no order of these operations on colour explains them:\n/);
  assert.match(
    message,
    /\n {2}process \d writes process \d\/\d+, from \d+\.\d+s until \d+\.\d+s\n/,
  );
  assert.match(message, /\n {2}process \d reads /);
});

test("a lock that two hold at once is found out", async () => {
  const locked = (steals: boolean) => async (sim: Simulation) => {
    const history = sim.history();
    const take = (who: string): Promise<boolean> =>
      history.swap(who, "lock", undefined, who, async () => {
        if (steals) await sim.raw.put("lock", who);
        return steals || (await sim.raw.compareAndSwap("lock", undefined, who)).swapped;
      });
    const taken = [await take("a"), await take("b")];
    history.check();
    return taken;
  };
  assert.equal((await simulate(locked(false), CALM)).value, [true, false]);
  const { message } = await failureOf(locked(true));
  assert.match(message, /a writes a, .*\n {2}b swaps nothing for b, /);
});

test("an operation that was rejected may have happened or not", async () => {
  await simulate(async (sim) => {
    for (const key of ["happens", "does not"]) {
      const history = sim.history<number>();
      const lost = history.write("a", key, 1, () => Promise.reject(new Error("no answer")));
      await lost.catch(() => undefined);
      await history.read("b", key, async () => (key === "happens" ? 1 : undefined));
      history.check();
    }
  }, CALM);
});

test.run();
