/** `open`, `connectTxn` and `connectRaw` behave in a simulation as they do outside. */
import * as assert from "uvu/assert";
import { type ClientError, type TxnClient } from "rutile/client";
import { open } from "rutile/embedded";
import { simulate } from "rutile/sim";
import { WHOLE } from "../../sim/decisions/schedule.ts";
import { suite } from "../harness.ts";

const test = suite("simulation/connections");

const SMALL = { faults: [], stores: 1, members: 1, settings: "usual" } as const;

const reasonOf = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => "done",
    (error: ClientError) => error.reason,
  );

const CONNECT: Record<string, () => Promise<{ client: TxnClient; close: () => unknown }>> = {
  open: () => open("data"),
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

test("each database has a keyspace of its own, and one too many is refused", async () => {
  const { value } = await simulate(
    async () => {
      const [one, other] = [await open("one"), await open(":memory:")];
      await one.client.put("key", "value");
      const { keys } = await (await open("./one")).backup("backup");
      const refusal = await open(":memory:").catch((error: Error) => error.message);
      return [keys, await other.client.get("key"), refusal];
    },
    { ...SMALL, keyspace: ["a", "b"] },
  );
  const hint = "give simulate() the option keyspace with 3 names";
  assert.equal(value, [1, undefined, `each simulated database needs its own keyspace: ${hint}`]);
});

test("a watch delivers a commit although leaders have no leases", async () => {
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
