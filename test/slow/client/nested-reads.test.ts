/** A serializable commit validates what the transaction's function has read on the client. */
import { AsyncResource } from "node:async_hooks";
import * as assert from "uvu/assert";
import { codecs, collection, subspace, type TxnClient } from "../../../client/index.ts";
import { observer } from "../../../client/node/tracing.ts";
import { open } from "../../../embedded/index.ts";
import { suite } from "../../harness.ts";
import { failure, idsOf } from "../../rig/client/collection-support.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";

const test = suite("client: reads on the client in a transaction's function");
const simulated = new SimulatedCluster("nested reads", 1);

const types = { key: ["integer"], value: codecs.text } as const;
const seats = collection("seats", {
  ...types,
  indexes: { byName: { key: ["string"], of: (name) => [name], unique: true } },
});
const { byName } = seats.indexes;
const plain = subspace("seats", types);
const seat = seats.pack([1]);

const READS: readonly ((client: TxnClient, options: object) => Promise<unknown>)[] = [
  (client, options) => client.get(seat, options),
  (client, options) => client.getWithCommitTs(seat, options),
  (client, options) => client.batchGet([seat, "other"], options),
  (client, options) => client.scan({ prefix: seat, ...options }).next(),
  (client, options) => plain.has(client, [1], options),
  (client, options) => seats.batchGet(client, [[1]], options),
  (client, options) => seats.page(client, options),
  (client, options) => seats.count(client, options),
  (client, options) => byName.get(client, ["Ada"], options),
  (client, options) => byName.count(client, options),
  (client, options) => byName.page(client, options),
  (client, options) => idsOf(byName.scan(client, options)),
];

/** `rival` runs outside the function that calls it. */
const withClient = (body: (client: TxnClient, rival: () => Promise<void>) => Promise<void>) =>
  simulated.run(async (other, ports) => {
    await seats.put(other, [0], "crew");
    const rival = AsyncResource.bind(() => seats.put(other, [1], "Ada"));
    await body(simulated.clientOf({ ...ports, observer }), rival);
  });

test("each kind of read conflicts with a later change, unless it is separate", () =>
  withClient(async (client, rival) => {
    for (const read of READS)
      for (const pessimistic of [false, true]) {
        const book = async (options: object, more: object = {}): Promise<void> => {
          await seats.delete(client, [1]);
          await client.transaction(
            async (t) => {
              await read(client, options);
              await rival();
              await t.put("booked", "yes");
            },
            { attempts: 1, pessimistic, ...more },
          );
        };
        await failure(book({}), "conflict", /on the client.*\{ separate: true \}/);
        await book({ separate: true });
        await book({}, { isolation: "snapshot" });
      }
  }));

test("snapshots, separate transactions, earlier changes and unread rows do not conflict", () =>
  withClient(async (client, rival) => {
    const bodies: (() => Promise<unknown>)[] = [
      async () => (await client.snapshot()).get(seat).then(rival),
      () => client.transaction(() => client.get(seat), { separate: true }).then(rival),
      () => rival().then(() => client.get(seat)),
      () => seats.scan(client).next().then(rival),
      () => byName.scan(client, { reverse: true }).next().then(rival),
    ];
    for (const body of bodies) {
      await seats.delete(client, [1]);
      await client.transaction((t) => body().then(() => t.put("booked", "yes")), { attempts: 1 });
    }
  }));

test("a key that the function writes separately does not conflict, but its neighbour does", () =>
  withClient(async (client, rival) => {
    const separate = { separate: true };
    const writes: (() => unknown)[] = [
      () => seats.put(client, [2], "Bob", separate),
      () => seats.clear(client, { start: [2], ...separate }),
      () => client.put(seats.pack([3]), "Eve", separate),
      () => client.deleteRange({ prefix: seats.pack([3]), ...separate }),
      () => void client.delete(seats.pack([4]), separate),
    ];
    const run = (write: () => unknown): Promise<void> =>
      client.transaction(
        async (t) => {
          await Promise.all([seats.count(client), byName.count(client)]);
          await t.put("audit", "done");
          await write();
        },
        { attempts: 1 },
      );
    await seats.delete(client, [1]);
    for (const write of writes) await run(write);
    await failure(
      run(() => Promise.all([writes[0]!(), rival()])),
      "conflict",
      /separate/,
    );
  }));

test("a write of the same key to another database leaves the read validated", async () => {
  const [main, mirror] = [await open(":memory:"), await open(":memory:")];
  const rival = AsyncResource.bind(() => main.client.put("seat", "Bob"));
  const booking = main.client.transaction(
    async (t) => {
      await main.client.get("seat");
      await Promise.all([mirror.client.put("seat", "Ada"), rival(), t.put("ticket", "Ada")]);
    },
    { attempts: 1 },
  );
  await failure(booking, "conflict", /separate/).finally(() =>
    Promise.all([main.close(), mirror.close()]),
  );
});

test("a value that expires before the commit conflicts", () =>
  simulated.run(async (_, ports) => {
    const client = simulated.clientOf({ ...ports, observer });
    await client.put("hold", "mine", { expireInMs: 500 });
    const late = client.transaction(
      async (t) => {
        assert.ok(await client.get("hold"));
        await ports.clock.sleep(2000, undefined);
        await t.put("booked", "yes");
      },
      { attempts: 1 },
    );
    await failure(late, "conflict", /separate/);
  }));

test.run();
