/** Interleavings that snapshot isolation allows and serializable isolation does not. */
import * as assert from "uvu/assert";
import { Cluster } from "../../../client/core/routing/cluster.ts";
import { ClientError } from "../../../client/core/errors.ts";
import type { Ports } from "../../../client/core/ports.ts";
import type { ScanOptions } from "../../../client/core/reads/snapshot.ts";
import type { Transaction } from "../../../client/core/txn/transaction.ts";
import { TxnClient } from "../../../client/core/txn/txn-client.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { suite } from "../../harness.ts";
import { ScriptedCluster } from "../../rig/client/scripted.ts";
import { SimulatedCluster } from "../../rig/client/simulated.ts";
import { fails } from "../../rig/client/table.ts";

const test = suite("client: serializable");

const SERIALIZABLE = { isolation: "serializable" } as const;
/** Both have the default isolation. */
const KINDS = [{}, { pessimistic: true }] as const;
const cluster = new SimulatedCluster("serializable");
const text = (bytes: Uint8Array | undefined): string => new TextDecoder().decode(bytes);

type Step = (t: Transaction) => Promise<unknown>;

const scan =
  (options: ScanOptions, most = Infinity): Step =>
  async (t) => {
    let count = 0;
    for await (const _ of t.scan({ prefix: "r/", ...options })) if (++count === most) break;
  };

/** Rows b, d, f and h in two regions, and no others. */
async function reset(client: TxnClient): Promise<void> {
  await client.transaction(async (t) => {
    for (const row of "abcdefghi") await t.delete(`r/${row}`);
    for (const row of "bdfh") await t.put(`r/${row}`, "old");
  });
}

/** The rows whose change by another transaction fails one that has done `read`. */
async function guarded(client: TxnClient, read: Step, options: (typeof KINDS)[number]) {
  let rows = "";
  for (const row of "abcdefghi") {
    const key = `r/${row}`;
    const t = await client.begin(options);
    await read(t);
    await t.put("result", row);
    const old = await client.get(key);
    // An insert, or a delete.
    await (old === undefined ? client.put(key, "new") : client.delete(key));
    try {
      await t.commit();
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      assert.equal([error.reason, text(error.key)], ["conflict", key]);
      rows += row;
    }
    await t.settled();
    await (old === undefined ? client.delete(key) : client.put(key, old));
  }
  return rows;
}

/** A second client, whose calls to stores first wait for `before`. */
function intercepted(ports: Ports, before: (call: TikvCall) => Promise<void>): TxnClient {
  const { transport } = ports;
  const tikv: typeof transport.tikv = async (address, call, options) => {
    await before(call);
    return transport.tikv(address, call, options);
  };
  return cluster.clientOf({ ...ports, transport: { ...transport, tikv } });
}

const isValidation = (call: TikvCall): boolean =>
  call.method === "KvScan" && call.request.changedAfter > 0n;

const READS: readonly (readonly [string, Step, string])[] = [
  ["gets", (t) => Promise.all([t.get("r/a"), t.get("r/f")]), "af"],
  ["a batch get", (t) => t.batchGet(["r/a", "r/b", "r/d", "r/g", "r/h"]), "abdgh"],
  ["a scan in pages", scan({ pageSize: 1 }), "abcdefghi"],
  ["an empty range", scan({ start: "r/c", end: "r/d" }), "c"],
  ["a limited scan", scan({ limit: 2 }), "abcd"],
  ["a limit that is not reached", scan({ after: "r/d", limit: 3 }), "efghi"],
  ["a limit that the last row reaches", scan({ start: "r/e", limit: 2 }), "efgh"],
  ["a loop that ends early", scan({ reverse: true }, 3), "defghi"],
];

for (const [i, [name, read, rows]] of READS.entries()) {
  test(`after ${name}, a change conflicts exactly if it was observable`, async () => {
    if (i === 0) await cluster.split("r/e");
    await cluster.run(async (client) => {
      await reset(client);
      assert.is(await guarded(client, read, KINDS[i % 2]!), rows);
    });
  });
}

test("a value that is changed and changed back conflicts; a lock and a rollback do not", () =>
  cluster.run(async (client) => {
    await reset(client);
    const commits = async (options: object, key: string, other: () => Promise<unknown>) => {
      const t = await client.begin(options);
      await t.get(key);
      await t.put("result", "x");
      await other();
      return t.commit().finally(() => t.settled());
    };
    for (const options of KINDS) {
      await fails(
        commits(options, "r/b", () => client.put("r/b", "old")),
        "conflict",
      );
      const insertAndDelete = () => client.put("r/a", "x").then(() => client.delete("r/a"));
      await fails(commits(options, "r/a", insertAndDelete), "conflict");
      assert.ok(
        await commits(options, "r/b", () => client.transaction((t) => t.lockKeys(["r/b"]))),
      );
      const refused = () => client.transaction((t) => t.insert("r/b", "x"), { onePC: false });
      assert.ok(await commits(options, "r/b", () => fails(refused(), "exists")));
    }
  }));

test("a snapshot read of a key that is only locked afterwards is validated", () =>
  cluster.run(async (client) => {
    const t = await client.begin(KINDS[1]);
    await t.get("r/b");
    await client.put("r/b", "new");
    await t.getForUpdate("r/b");
    await t.put("result", "x");
    await fails(t.commit(), "conflict");
    await t.settled();
  }));

test("a transaction that only reads never conflicts, and own writes are no change", () =>
  cluster.run(async (client) => {
    for (const options of KINDS) {
      const reader = await client.begin(options);
      await scan({})(reader);
      const writer = await client.begin(options);
      await writer.put("r/a", "mine");
      await scan({})(writer);
      await writer.delete("r/h");
      assert.ok(await writer.commit());
      assert.is(await reader.commit(), undefined);
    }
  }));

test("reads of written keys need no validation, and commit in one phase", () =>
  cluster.run(async (client, ports) => {
    await reset(client);
    const modes: string[] = [];
    const logged = cluster.clientOf({
      ...ports,
      log: (event) => {
        if (event.message === "committed") modes.push(event.how);
      },
    });
    for (const options of KINDS) {
      await logged.transaction(async (t) => t.put("r/b", text(await t.get("r/b"))), options);
      await logged.transaction(async (t) => t.put("r/b", text(await t.get("r/d"))), options);
    }
    assert.equal(modes, ["one phase", "two phases", "one phase", "two phases"]);
  }));

test("of two validators that meet each other's locks, the older commits at once", () =>
  cluster.run(async (_, ports) => {
    for (const options of KINDS) {
      const arrived: TikvCall[] = [];
      const client = intercepted(ports, async (call) => {
        if (!isValidation(call)) return;
        arrived.push(call);
        while (arrived.length < 2) await ports.clock.sleep(1, undefined);
      });
      const [older, younger] = [await client.begin(options), await client.begin(options)];
      await older.get("r/h");
      await older.put("r/b", "older");
      await younger.get("r/b");
      await younger.put("r/h", "younger");
      const begunMs = ports.clock.nowMs();
      await Promise.all([older.commit(), fails(younger.commit(), "conflict")]);
      assert.ok(ports.clock.nowMs() - begunMs < 300);
    }
  }));

test("a younger prewrite that an older validator blocks gives way to it", () =>
  cluster.run(async (_, ports) => {
    const slow = intercepted(ports, (call) =>
      ports.clock.sleep(isValidation(call) ? 60 : 0, undefined),
    );
    const [older, younger] = [await slow.begin(SERIALIZABLE), await slow.begin(SERIALIZABLE)];
    await older.get("r/h");
    await older.put("r/b", "older");
    await younger.get("other");
    for (const key of ["r/b", "r/h"]) await younger.put(key, "younger");
    const committing = older.commit();
    await ports.clock.sleep(30, undefined);
    await fails(younger.commit(), "conflict");
    assert.ok(await committing);
  }));

test("a validation that outlasts the lock's time to live commits among constant readers", () =>
  cluster.run(async (client, ports) => {
    for (const options of KINDS) {
      let validations = 0;
      const slow = intercepted(ports, async (call) => {
        if (!isValidation(call)) return;
        validations += 1;
        await ports.clock.sleep(1000, undefined);
      });
      const state = { isOver: false };
      const reading = (async () => {
        while (!state.isOver) await client.get("r/b");
      })();
      const t = await slow.begin({ ...options, lockTtlMs: 300 });
      await t.get("r/h");
      await t.put("r/b", "slow");
      await t.commit().finally(() => (state.isOver = true));
      await reading;
      assert.is(validations, 1);
    }
  }));

test("a weaker writer that has prewritten a key is pushed behind the validator", () =>
  cluster.run(async (client, ports) => {
    const slow = intercepted(ports, (call) =>
      ports.clock.sleep(call.method === "KvCommit" ? 200 : 0, undefined),
    );
    const weak = await slow.begin({ onePC: false, asyncCommit: false });
    const t = await client.begin(SERIALIZABLE);
    await t.get("r/h");
    await t.put("r/b", "first");
    await weak.put("r/h", "second");
    const committing = weak.commit();
    await ports.clock.sleep(100, undefined);
    const [first, second] = await Promise.all([t.commit(), committing]);
    assert.ok(first! < second!);
  }));

test("concurrent write skew is retried until one at a time has run", () =>
  cluster.run(async (client) => {
    for (const options of KINDS) {
      await reset(client);
      const leave = (row: string): Promise<void> =>
        client.transaction(async (t) => {
          let count = 0;
          for await (const _ of t.scan({ prefix: "r/" })) count += 1;
          if (count > 1) await t.delete(`r/${row}`);
        }, options);
      await Promise.all(["b", "d", "f", "h"].map(leave));
      assert.is((await client.batchGet(["r/b", "r/d", "r/f", "r/h"])).length, 1);
    }
  }));

test("a store that cannot scan for changes refuses the commit", async () => {
  const script = new ScriptedCluster();
  script.script.set("KvGet", () => ({ notFound: true }));
  script.script.set("KvPrewrite", () => ({ errors: [], minCommitTs: 0n, onePcCommitTs: 0n }));
  script.script.set("KvScan", () => ({ pairs: [] }));
  script.script.set("KvBatchRollback", () => ({}));
  const t = await new TxnClient(new Cluster(script.ports, ["pd1:1"], "transactional")).begin(
    SERIALIZABLE,
  );
  await t.get("a");
  await t.put("b", "x");
  await fails(t.commit(), "refused");
});

test.run();
