import * as assert from "uvu/assert";
import type { CoprocessorOptions, CoprocessorPlugin, RawClient } from "../../../client/index.ts";
import { ClientError, type Simulation, simulate } from "../../../proptest/index.ts";
import { suite } from "../../harness.ts";

const test = suite("plugins/simulated");

const FAULTS = ["crashes", "elections", "partitions"] as const;
const KEYS = Array.from({ length: 60 }, (_, i) => `k${100 + i}`);
const text = (bytes: Uint8Array | undefined): string => new TextDecoder().decode(bytes);

const plugins: Record<string, CoprocessorPlugin> = {
  keys: {
    async run({ storage }) {
      let list = "";
      try {
        for await (const { key } of storage.scan()) list += `${text(await storage.get(key))} `;
      } catch {
        // The store must not return the partial list.
      }
      return list;
    },
  },
  append: {
    async run({ storage, data }) {
      for await (const { key, value } of storage.scan()) {
        await storage.put(key, text(value) + text(data));
      }
    },
  },
};

const setup = ({ raw }: Simulation): Promise<void> => raw.batchPut(KEYS.map((key) => [key, key]));

async function joined(raw: RawClient, name: string, options: CoprocessorOptions): Promise<string> {
  let all = "";
  for await (const { data } of raw.coprocessor(name, options)) all += text(data);
  return all;
}

async function listKeys({ raw, sleep }: Simulation): Promise<void> {
  for (let round = 0; round < 25; round++) {
    const list = await joined(raw, "keys", {
      start: "k110",
      atMostOnce: false,
      timeoutMs: 120_000,
    });
    assert.is(list.trim(), KEYS.slice(10).join(" "));
    await sleep(300);
  }
}

test("under faults a mapped plugin sees each key once, and a seed repeats its run", async () => {
  const traces: string[] = [];
  for (const seed of [1, 1, 2]) {
    traces.push((await simulate(listKeys, { seed, plugins, setup, faults: FAULTS })).trace);
  }
  assert.is(traces[0], traces[1]);
});

test("by default no write is repeated, and an interrupted call is undetermined", async () => {
  let interrupted = 0;
  const body = async ({ raw, heal }: Simulation): Promise<void> => {
    const acknowledged: string[] = [];
    const undetermined: string[] = [];
    for (let round = 0; round < 150; round++) {
      const options = { prefix: "k10", data: ` ${round}`, timeoutMs: 120_000 };
      try {
        await joined(raw, "append", options);
        acknowledged.push(String(round));
      } catch (error) {
        assert.is(error instanceof ClientError && error.reason, "undetermined");
        undetermined.push(String(round));
        interrupted += 1;
      }
    }
    await heal();
    const keys: string[] = [];
    for await (const { key, value } of raw.scan({ prefix: "k10" })) {
      keys.push(text(key));
      const [first, ...rounds] = text(value).split(" ");
      assert.is(first, text(key));
      assert.equal(rounds, [...new Set(rounds)]);
      assert.equal(
        rounds.filter((round) => !undetermined.includes(round)),
        acknowledged,
      );
    }
    assert.equal(keys, KEYS.slice(0, 10));
    assert.ok(acknowledged.length > 0);
  };
  for (let seed = 1; seed <= 10; seed++) {
    await simulate(body, { seed, plugins, setup, faults: FAULTS });
    if (interrupted > 0) return;
  }
  assert.unreachable("no call was interrupted");
});

test("a plugin without run() is rejected before the simulation starts", async () => {
  const failure = await simulate(setup, { plugins: { bad: {} as CoprocessorPlugin } }).catch(
    String,
  );
  assert.is(failure, "TypeError: plugins.bad must export a function named run");
});

test.run();
