/** `open`, `connectTxn` and `connectRaw` behave in a simulation as they do outside. */
import { AsyncResource } from "node:async_hooks";
import * as assert from "uvu/assert";
import { type ClientError, connectTxn, type TxnClient } from "rutile/client";
import { open } from "rutile/embedded";
import { simulate, simulateEachFault, type Simulation } from "rutile/sim";
import { WHOLE } from "../../../sim/base/decisions/schedule.ts";
import { suite } from "../../harness.ts";

const test = suite("simulation/connections");

const SMALL = { faults: [], stores: 1, members: 1, settings: "usual" } as const;

const reasonOf = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => "done",
    (error: ClientError) => error.reason,
  );

const CONNECT: Record<string, () => Promise<{ client: TxnClient; close: () => unknown }>> = {
  open: () => open("data"),
  connectTxn: () => Promise.resolve(connectTxn("pd:2379")),
};

for (const [name, connect] of Object.entries(CONNECT)) {
  test(`close ends the calls and watches of a client of ${name}, and of no other`, async () => {
    const { value } = await simulate(async ({ sleep, txn }) => {
      const { client, close } = await connect();
      await client.put("a", "1");
      const watch = reasonOf(client.watch({ prefix: "k" }).next());
      await sleep(200);
      await close();
      const again = await connect();
      const kept = [await again.client.get("a"), await txn.get("a")].map(String);
      return [await watch, await reasonOf(client.put("b", "2")), ...kept];
    }, SMALL);
    assert.equal(value, ["cancelled", "cancelled", "49", "49"]);
  });
}

const early = connectTxn("127.0.0.1:1");
let lazy: TxnClient | undefined;
let embedded: TxnClient | undefined;
const SHARED: Record<string, (first: Simulation) => Promise<TxnClient>> = {
  "connected at load": async () => early.client,
  "connected on first use": async () => (lazy ??= connectTxn("127.0.0.1:1").client),
  "opened on first use": async () => (embedded ??= (await open(":memory:")).client),
  "of the first process": async ({ txn }) => txn,
  "of a finished process": async ({ process }) => (await process(async ({ txn }) => txn))!,
  "of a keyspace": async ({ keyspace }) => keyspace("shop").txn,
};

for (const [name, clientOf] of Object.entries(SHARED)) {
  test(`a process crashes at its calls of a client ${name}, in every run`, async () => {
    const { coverage, untried } = await simulateEachFault(
      async (sim) => {
        const client = await clientOf(sim);
        assert.is(await client.get("order"), undefined);
        await sim.process(() => client.put("order", "x").then(() => client.put("mail", "x")));
        await sim.heal();
        sim.sometimes(`${(await client.batchGet(["order", "mail"])).length} keys`);
      },
      { faults: ["call-crashes"], keyspace: "shop" },
    );
    coverage.demand("0 keys", "1 keys", "2 keys");
    assert.is(untried, 0);
  });
}

test("a process closes a client from outside for itself, and the first process for all", async () => {
  const { client, close } = early;
  await simulate(async ({ process, sleep }) => {
    const watching = process(() => reasonOf(client.watch({ prefix: "k" }).next()));
    assert.is(await process(() => (close(), reasonOf(client.get("a")))), "cancelled");
    assert.is(await reasonOf(client.get("a")), "done");
    assert.is(await Promise.race([watching, sleep(200)]), undefined);
    close();
    assert.is(await watching, "cancelled");
    assert.is(await process(() => reasonOf(client.get("a"))), "cancelled");
  }, SMALL);
  close();
});

for (const [name, connect] of Object.entries(CONNECT)) {
  test(`any process closes a client of ${name} for all, until the run ends`, async () => {
    let kept: Awaited<ReturnType<typeof connect>> | undefined;
    const body = async ({ process, sleep }: Simulation): Promise<unknown[]> => {
      const { client, close } = (kept ??= await connect());
      await client.put("a", "1");
      const watch = (): Promise<string> => reasonOf(client.watch({ prefix: "k" }).next());
      const get = (): Promise<string> => reasonOf(client.get("a"));
      const watches = [watch(), process(watch)];
      await sleep(200);
      const closer = process(async (own) => Promise.all([close(), own.sleep(1000)]));
      await sleep(500);
      closer.kill();
      return Promise.all([...watches, get(), process(get)]);
    };
    for (let run = 0; run < 2; run++) {
      const { value } = await simulate(body, { ...SMALL, limitMs: 5000 });
      assert.equal(value, ["cancelled", "cancelled", "cancelled", "cancelled"]);
    }
  });
}

for (const kind of ["txn", "raw"] as const) {
  test(`a process crashes at the first process's calls of its ${kind}`, async () => {
    const { coverage } = await simulateEachFault(
      async (sim) => {
        let handle!: () => Promise<unknown>;
        const server = sim.process(({ [kind]: client }) => {
          handle = () => client.put("order", "x").then(() => client.put("mail", "x"));
          return new Promise(() => undefined);
        });
        await Promise.race([handle(), server]);
        await sim.heal();
        sim.sometimes(`${(await sim[kind].batchGet(["order", "mail"])).length} keys`);
      },
      { faults: ["call-crashes"] },
    );
    coverage.demand("0 keys", "1 keys", "2 keys");
  });
}

test("a handler stops with its server, also if a third process has called it", async () => {
  const { value } = await simulate(async (sim) => {
    let handle!: () => Promise<unknown>;
    const server = sim.process(({ txn }) => {
      handle = async () => {
        await txn.put("order", "x");
        server.kill();
        await txn.put("mail", "x");
      };
      return new Promise(() => undefined);
    });
    void sim.process(handle);
    await sim.sleep(2000);
    return sim.txn.batchGet(["order", "mail"]);
  }, SMALL);
  assert.is(value.length, 1);
});

test("the first process survives the worker that has connected a module's client", async () => {
  const { coverage } = await simulateEachFault(
    async (sim) => {
      let client: TxnClient | undefined;
      const db = (): TxnClient => (client ??= connectTxn("127.0.0.1:1").client);
      const worker = sim.process(() => reasonOf(db().get("job")));
      sim.sometimes("crashed", (await worker) === undefined);
      await db().put("order", "x");
    },
    { faults: ["call-crashes"] },
  );
  coverage.demand("crashed");
});

test("a handler with a connected client crashes if it is bound, and otherwise warns", async () => {
  const warnings: string[] = [];
  const collect = ({ message }: Error): void => void warnings.push(message);
  const program = (isBound: boolean) => async (sim: Simulation) => {
    let handle!: () => Promise<unknown>;
    const server = sim.process(() => {
      const { client } = connectTxn("127.0.0.1:1");
      handle = () => client.put("order", "x").then(() => client.put("mail", "x"));
      if (isBound) handle = AsyncResource.bind(handle);
      return new Promise(() => undefined);
    });
    await Promise.race([handle(), server]);
    await sim.heal();
    sim.sometimes(`${(await sim.txn.batchGet(["order", "mail"])).length} keys`);
  };
  process.on("warning", collect);
  const { coverage } = await simulateEachFault(program(true), { faults: ["call-crashes"] });
  coverage.demand("0 keys", "1 keys", "2 keys");
  assert.equal(warnings, []);
  await simulateEachFault(program(false), { faults: ["call-crashes"] });
  process.off("warning", collect);
  assert.match(warnings.join(), /process 2 has connected, so these calls never crash.*bind/);
});

for (const keyspace of [[], ["shop"]]) {
  test(`databases are separate, with ${keyspace.length} keyspaces`, async () => {
    const keys = ["a", new Uint8Array(20).fill(0xff)];
    await simulate(
      async ({ txn, split }) => {
        await split("b");
        const from = await txn.timestamp();
        const databases = [await open("one"), await open("two"), await open(":memory:")];
        for (const [i, { client }] of databases.entries())
          for (const key of keys) await client.put(key, Uint8Array.of(i));
        for (const [i, { client, backup }] of databases.entries()) {
          const seen: string[] = [];
          for (const reverse of [false, true])
            for await (const { key, value } of client.scan({ reverse }))
              seen.push(`${key.length}=${String(value)}`);
          assert.equal(seen, [`1=${i}`, `20=${i}`, `20=${i}`, `1=${i}`]);
          const [change] = (await client.watch({ from }).next()).value!.changes;
          assert.equal([change?.key, change?.value].map(String), ["97", `${i}`]);
          assert.is((await backup("backup")).keys, 2);
        }
        assert.is(await databases[0]!.client.deleteRange({ start: "", end: "" }), 2);
        assert.is(String(await (await open("./two")).client.get("a")), "1");
        assert.is(await (await open(":memory:")).client.get("a"), undefined);
      },
      { ...SMALL, keyspace },
    );
  });
}

test("a schedule may name a setting that an earlier release had", async () => {
  const schedule = { ...WHOLE, settings: { checkQuorum: false } };
  const { value } = await simulate(
    async ({ txn }) => {
      const events = txn.watch({ prefix: "k", from: await txn.timestamp() });
      await txn.put("k", "v");
      return (await events.next()).value?.changes.length;
    },
    { ...SMALL, stores: 3, schedule, limitMs: 30_000 },
  );
  assert.is(value, 1);
});

test.run();
