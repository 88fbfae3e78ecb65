import * as assert from "uvu/assert";
import { type FaultName, simulate, type SimulatedProcess, type Simulation } from "rutile/sim";
import { suite } from "../../harness.ts";
import { CALM, failureOf } from "../../rig/proptest/programs.ts";

const test = suite("simulation/processes");

const CRASHES: readonly FaultName[] = ["process-crashes"];

/** Takes what is in stock one by one, and notes each in a transaction of its own. */
async function sell({ name, txn, sleep }: SimulatedProcess): Promise<void> {
  for (let i = 1; i <= 10; i++) {
    await txn.transaction(async (t) => t.put("stock", `${(await numberAt(t, "stock")) - 1}`));
    await txn.transaction((t) => t.put(`order/${name}/${i}`, "ring"));
    await sleep(200);
  }
}

const numberAt = async (
  t: { readonly get: (key: string) => Promise<Uint8Array | undefined> },
  key: string,
): Promise<number> => Number(new TextDecoder().decode(await t.get(key)));

test("a process crashes between two steps, and the first one finds what is left", async () => {
  const shop = async (sim: Simulation): Promise<void> => {
    await Promise.all([sim.process(sell), sim.process(sell)]);
    const { orders, left } = await sim.txn.transaction(async (t) => {
      let found = 0;
      for await (const _ of t.scan({ start: "order/", end: "order0" })) found += 1;
      return { orders: found, left: await numberAt(t, "stock") };
    });
    if (orders + left !== 20) throw new Error(`${orders} orders and ${left} rings`);
  };
  const setup = ({ txn }: Simulation): Promise<void> =>
    txn.transaction((t) => t.put("stock", "20"));
  await simulate(shop, { ...CALM, setup });
  let lost = 0;
  for (let seed = 1; seed <= 100 && lost === 0; seed++) {
    const failed = await simulate(shop, { ...CALM, seed, faults: CRASHES, setup }).catch(String);
    if (typeof failed !== "string") continue;
    assert.match(failed, /process [23] crashes permanently/);
    lost += 1;
  }
  assert.is(lost, 1);
});

test("a process that is killed does nothing more, even where others wake it", async () => {
  const { value, story } = await simulate(async ({ process, sleep, txn }) => {
    let wake = (): void => undefined;
    const woken = new Promise<void>((resolve) => {
      wake = resolve;
    });
    const worker = process(async (own) => {
      await own.txn.transaction((t) => t.put("before", "1"));
      await woken;
      await own.txn.transaction((t) => t.put("behind", "1"));
    });
    await sleep(1000);
    worker.kill();
    wake();
    const end = await worker;
    worker.kill();
    await sleep(1000);
    const keys = await txn.transaction((t) => t.batchGet(["before", "behind"]));
    return { end, keys: keys.length };
  }, CALM);
  assert.equal(value, { end: undefined, keys: 1 });
  assert.is(story.filter((line) => line.endsWith("process 2 is killed")).length, 1);
});

test("a process that is to be restarted begins anew until it has come to its end", async () => {
  const { value, story } = await simulate(
    async ({ process }) => {
      const drawn: number[] = [];
      const name = await process(
        async ({ txn, sleep, random, name: own }) => {
          drawn.push(random());
          const done = await txn.transaction((t) => numberAt(t, "done"));
          for (let i = done + 1; i <= 40; i++) {
            await txn.transaction((t) => t.put("done", String(i)));
            await sleep(1000);
          }
          return own;
        },
        { restart: true },
      );
      return { name, lives: drawn.length, different: new Set(drawn).size };
    },
    { ...CALM, faults: CRASHES },
  );
  assert.is(value.name, "process 2");
  assert.ok(value.lives > 1);
  assert.is(value.different, value.lives);
  const starts = story.filter((line) => line.endsWith("process 2 starts again"));
  assert.is(starts.length, value.lives - 1);
});

test("each process has clocks of its own, which faults strike and healing corrects", async () => {
  const far = async (sim: Simulation): Promise<readonly number[]> => {
    const clocks: SimulatedProcess[] = [sim];
    const idle = async (process: SimulatedProcess): Promise<void> => {
      clocks.push(process);
      await process.sleep(60_000);
    };
    const running = Promise.all([sim.process(idle), sim.process(idle)]);
    const apart = (read: (process: SimulatedProcess) => number): number => {
      const times = clocks.map(read);
      return Math.max(...times) - Math.min(...times);
    };
    let wall = 0;
    let last = sim.monotonicMs();
    for (let i = 0; i < 500; i++) {
      await sim.sleep(100);
      wall = Math.max(
        wall,
        apart(({ nowMs }) => nowMs()),
      );
      const now = sim.monotonicMs();
      // One oscillator times sleep and clock; its rate may have changed meanwhile.
      assert.ok(Math.abs(now - last - 100) < 15, `${now - last} ms`);
      last = now;
    }
    const steady = apart(({ monotonicMs }) => monotonicMs());
    await running;
    await sim.heal();
    return [wall, steady, apart(({ nowMs }) => nowMs())];
  };
  const calm = await simulate(far, CALM);
  assert.equal(calm.value, [0, 0, 0]);
  const { value } = await simulate(far, { ...CALM, faults: ["clocks"] });
  const [wall = 0, steady = 0, healed] = value;
  assert.ok(wall > 1000, `wall clocks are ${wall} ms apart`);
  assert.ok(steady > 10 && steady < 10_000, `monotonic clocks are ${steady} ms apart`);
  assert.is(healed, 0);
});

test("wall clocks show a date", async () => {
  const { value } = await simulate(async ({ nowMs }) => new Date(nowMs()).getUTCFullYear(), CALM);
  assert.is(value, 2023);
});

test("the first process does not count among those that the code starts", async () => {
  const start = async ({ process }: Simulation): Promise<void> => {
    for (let i = 0; i < 2; i++) await process(({ sleep }) => sleep(1));
  };
  await simulate(start, { ...CALM, processes: 2 });
  const { message } = await failureOf(start, { ...CALM, processes: 1 });
  assert.match(message, /^the option `processes: 1` allows no further process\n/);
});

test("raw keys expire where the cluster has that", async () => {
  const { value } = await simulate(
    async ({ raw, sleep }) => {
      await raw.put("session", "open", { ttlSeconds: 5 });
      const before = await raw.get("session");
      await sleep(7000);
      return [before?.length, await raw.get("session")];
    },
    { ...CALM, ttl: true },
  );
  assert.equal(value, [4, undefined]);
});

test.run();
