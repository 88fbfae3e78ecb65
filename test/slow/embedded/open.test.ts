/** `rutile/embedded` in this process. `cluster/embedded.test.ts` starts other processes. */
import { setMaxListeners } from "node:events";
import { cpSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { verify } from "../../../cli/ctl/verify.ts";
import {
  type ClientError,
  type Database,
  open,
  type OpenOptions,
} from "../../../embedded/index.ts";
import { maxTimestampNotSynced, regionErrorReply } from "../../../engine/region/errors.ts";
import { openDatabase } from "../../../embedded/database.ts";
import { DirectoryReader } from "../../../runtime/files/reader.ts";
import { simulate } from "../../../proptest/index.ts";
import { fails } from "../../rig/client/table.ts";
import { suite } from "../../harness.ts";
import { eventually } from "../../rig/runtime/eventually.ts";
import { IS_WINDOWS } from "../../rig/systems/needs.ts";
import { failureOf, get, put, scratch, text, using } from "../../rig/embedded/databases.ts";

const test = suite("embedded");

test("databases of one process are separate, and keep their data when they are closed", async () => {
  const directories = [scratch(), join(scratch(), "not", "made")];
  const databases = await Promise.all(directories.map((directory) => open(directory)));
  await Promise.all(databases.map((database, i) => put(database, "key", `of ${i}`)));
  await Promise.all(databases.map(({ close }) => close()));
  for (const [i, directory] of directories.entries())
    assert.is(await using(directory, (database) => get(database, "key")), `of ${i}`);
});

test("concurrent transactions conflict or wait, and lose no update", () =>
  using(scratch(), async (database) => {
    for (const pessimistic of [false, true]) {
      const key = `counter ${pessimistic}`;
      const increment = (): Promise<void> =>
        database.client.transaction(
          async (t) => {
            const value = await (pessimistic ? t.getForUpdate(key) : t.get(key));
            await t.put(key, String(Number(text(value) ?? 0) + 1));
          },
          { pessimistic, attempts: 100 },
        );
      await Promise.all(Array.from({ length: 8 }, increment));
      assert.is(await get(database, key), "8");
    }
  }));

test("calls beyond those that run at once wait, and cancelled ones free their place", () =>
  using(scratch(), async ({ client }) => {
    await client.put("key", "value");
    // With a low priority, each read is a request. Others may be answered without one.
    const t = await client.begin({ priority: "low" });
    const read = (options = {}): Promise<unknown>[] =>
      Array.from({ length: 600 }, () =>
        t.batchGet(["key"], options).then(([pair]) => text(pair?.value)),
      );
    const stop = new AbortController();
    setMaxListeners(0, stop.signal);
    const cancelled = read({ signal: stop.signal }).map(failureOf);
    // The calls reach the transport in these microtasks. The store's step follows all of them.
    for (let i = 0; i < 30; i++) await Promise.resolve();
    stop.abort();
    assert.equal(new Set(await Promise.all(cancelled)), new Set(["cancelled: cancelled"]));
    assert.equal(new Set(await Promise.all(read())), new Set(["value"]));
    await t.rollback();
  }));

test("a caller that changes a value that it has read changes nothing in the database", () =>
  using(scratch(), async (database) => {
    for (const value of ["short", "long".repeat(200)]) {
      await put(database, "key", value);
      const snapshot = await database.client.snapshot();
      (await snapshot.get("key"))!.fill(0);
      for await (const pair of snapshot.scan({})) pair.value.fill(0);
      assert.is(await get(database, "key"), value);
    }
  }));

test("a wait for a lock ends at its timeout or signal", () =>
  using(scratch(), async ({ client }) => {
    const holder = await client.begin({ pessimistic: true });
    await holder.getForUpdate("key");
    const waiter = await client.begin({ pessimistic: true });
    assert.match(await failureOf(waiter.getForUpdate("key", { timeoutMs: 20 })), /^timeout/);
    const signal = AbortSignal.timeout(20);
    assert.match(await failureOf(waiter.getForUpdate("key", { signal })), /^cancelled/);
  }));

test("a watch delivers commits in order, and resumes after the database was closed", async () => {
  const directory = scratch();
  const from = await using(directory, async (database) => {
    const watch = database.client.watch({ prefix: "k" });
    await put(database, "k1", "one");
    const first = (await watch.next()).value!;
    assert.equal(text(first.changes[0]?.value), "one");
    await put(database, "k2", "two");
    await put(database, "k3", "three");
    await watch.return();
    return first.commitTs;
  });
  const { client, close } = await open(directory);
  const watch = client.watch({ prefix: "k", from });
  for (const value of ["two", "three"])
    assert.is(text((await watch.next()).value!.changes[0]?.value), value);
  const waiting = failureOf(watch.next());
  await close();
  assert.is(await waiting, "cancelled: the database was closed");
});

test("close lets a commit in progress finish, and later calls fail", async () => {
  const directory = scratch();
  const database = await open(directory);
  const begun = await database.client.begin();
  const writing = put(database, "key", "value");
  await Promise.all([database.close(), database.close(), writing]);
  const { client } = database;
  for (const call of [
    () => get(database, "key"),
    () => begun.get("k"),
    () => client.watch().next(),
  ])
    assert.is(await failureOf(call()), "cancelled: the database was closed");
  assert.is(await using(directory, (again) => get(again, "key")), "value");
});

test("close waits for a commit that backs off", async () => {
  const { database, cluster } = await openDatabase(scratch(), {});
  const { transport } = cluster.ports;
  const tikv = transport.tikv.bind(transport);
  let rejections = 1;
  transport.tikv = (address, call, options) =>
    call.method === "KvPrewrite" && rejections-- > 0
      ? Promise.resolve({ ok: true, reply: regionErrorReply(call.method, maxTimestampNotSynced()) })
      : tikv(address, call, options);
  await database.client.begin();
  await Promise.all([put(database, "key", "value"), database.close()]);
  assert.ok(rejections < 0);
});

test("old versions expire, and the latest stays", () =>
  using(
    scratch(),
    async (database) => {
      await put(database, "key", "old");
      const old = await database.client.timestamp();
      await put(database, "key", "new");
      const read = async (): Promise<unknown> => (await database.client.snapshot(old)).get("key");
      await eventually("the old version has expired", () =>
        read().then(
          () => false,
          ({ reason }: ClientError) => reason === "expired",
        ),
      );
      assert.is(await get(database, "key"), "new");
    },
    { gcLifeTimeMs: 1000 },
  ));

test("a directory is opened once at a time", async () => {
  const directory = scratch();
  await using(directory, async (database) => {
    assert.match(
      await failureOf(open(directory)),
      /^refused: .* is in use by this process.*embedded\.md#several-processes$/,
    );
    await put(database, "key", "value");
  });
  const racing = await Promise.allSettled([open(directory), open(directory)]);
  const opened = racing.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
  await Promise.all(opened.map(({ close }) => close()));
  assert.is(opened.length, 1);
});

test("a file or a directory with other content is refused and left as it is", async () => {
  const directory = scratch();
  const file = join(directory, "notes.txt");
  writeFileSync(file, "text");
  assert.is(await failureOf(open(file)), `refused: ${file} is not a directory`);
  assert.match(await failureOf(open(join(file, "below"))), "is not a directory");
  assert.match(await failureOf(open(directory)), 'nor an embedded database: it holds "notes.txt"');
  assert.equal(readdirSync(directory), ["notes.txt"]);
  const sources = scratch();
  mkdirSync(join(sources, "store"));
  writeFileSync(join(sources, "store", "Cart.ts"), "");
  assert.match(await failureOf(open(sources)), 'it holds "store/Cart.ts"');
  assert.equal(readdirSync(sources), ["store"]);
});

test("with create: false, a missing or empty directory is refused and left as it is", async () => {
  for (const shared of IS_WINDOWS ? [false] : [false, true]) {
    const directory = scratch();
    const options = { create: false, shared };
    for (const path of [directory, join(directory, "missing")])
      assert.match(
        await failureOf(open(path, options)),
        `refused: ${path} holds no embedded database`,
      );
    assert.equal(readdirSync(directory), []);
    await using(directory, (database) => put(database, "key", "value"));
    assert.is(await using(directory, (database) => get(database, "key"), options), "value");
  }
});

test("half of a database, or halves of two, are refused", async () => {
  const [one, other] = [scratch(), scratch()];
  for (const directory of [one, other]) await using(directory, (db) => put(db, "key", "value"));
  const changed = (part: string, replace: (path: string) => void): Promise<string> => {
    const copy = scratch();
    cpSync(one, copy, { recursive: true });
    rmSync(join(copy, part), { recursive: true });
    replace(join(copy, part));
    return failureOf(open(copy));
  };
  assert.match(await changed("pd", () => undefined), 'lacks its directory "pd"');
  assert.match(await changed("store", mkdirSync), '"store" has lost its files');
  assert.match(await changed("pd", mkdirSync), "are not of the same database");
  const foreign = (path: string): void => cpSync(join(other, "store"), path, { recursive: true });
  assert.match(await changed("store", foreign), "are not of the same database");
  assert.match(await failureOf(open(join(one, "store"))), "nor an embedded database");
});

test("the log stays short although each run of an application is brief", async () => {
  const directory = scratch();
  const value = crypto.getRandomValues(new Uint8Array(65_536));
  for (let run = 0; run < 8; run++) {
    const write = ({ client }: Database): Promise<void> =>
      client.transaction(async (t) => {
        for (let i = 0; i < 6; i++) await t.put(`${run}/${i}`, value);
      });
    await using(directory, write, { memoryBytes: 16 << 20 });
  }
  const store = join(directory, "store");
  const segments = readdirSync(store).filter((file) => file.startsWith("log-"));
  const bytes = segments.reduce((sum, file) => sum + statSync(join(store, file)).size, 0);
  assert.ok(bytes < 2 << 20, `${bytes} bytes of log for 3 MiB of values`);
});

test("a close flushes a large memtable and shortens the log, and keeps a small one", async () => {
  const directory = scratch();
  const count = (prefix: string): number =>
    readdirSync(join(directory, "store")).filter((name) => name.startsWith(prefix)).length;
  await using(directory, (database) => put(database, "small", "value"));
  assert.is(count("table-"), 0);
  await using(directory, async (database) => {
    for (let i = 0; i < 20; i++) await put(database, `key/${i}`, "x".repeat(100_000));
  });
  assert.ok(count("table-") > 0);
  assert.ok(count("log-") <= 2, `${count("log-")} segments`);
  assert.is((await using(directory, (database) => get(database, "key/19")))?.length, 100_000);
});

test("a lock's time to live that the protocol cannot hold is misuse", () =>
  using(":memory:", async ({ client }) => {
    for (const pessimistic of [false, true]) {
      const t = await client.begin({ pessimistic, lockTtlMs: Number.MAX_SAFE_INTEGER });
      await new Promise((resolve) => setTimeout(resolve, 3));
      assert.match(
        await failureOf(t.put("key", "value").then(() => t.commit())),
        /^misuse: cannot encode/,
      );
    }
  }));

test("ctl verify tells the two halves apart, and finds no damage", async () => {
  const directory = scratch();
  for (const value of ["one", "two"]) await using(directory, (db) => put(db, "key", value));
  for (const half of ["pd", "store"]) {
    const reader = new DirectoryReader(join(directory, half));
    const steps = verify(reader);
    let step = steps.next();
    while (step.done !== true) step = steps.next();
    reader.close();
    assert.equal([step.value.isMember, step.value.findings], [half === "pd", []]);
  }
});

test("a corrupt table stops the database with the name of the file", async () => {
  const directory = scratch();
  const store = join(directory, "store");
  const tables = (): string[] => readdirSync(store).filter((file) => file.startsWith("table-"));
  const keys = Array.from({ length: 30 }, (_, i) => `key ${i}`);
  const fill = async (database: Database): Promise<void> => {
    for (const key of keys)
      await put(database, key, crypto.getRandomValues(new Uint8Array(65_536)));
  };
  await using(directory, fill, { memoryBytes: 16 << 20 });
  for (const table of tables()) {
    const bytes = readFileSync(join(store, table));
    bytes[100]! ^= 1;
    writeFileSync(join(store, table), bytes);
  }
  const read = using(directory, async (database) => {
    for (const key of keys) await get(database, key);
  });
  assert.match(await failureOf(read), /^refused: .* its data is corrupt in store\/table-/);
  assert.match(await failureOf(open(directory)), "its data is corrupt");
});

test("in a simulation, open gives the simulated client and touches no directory", async () => {
  const parent = scratch();
  const { value } = await simulate(
    async ({ txn }) => {
      await using(join(parent, "db"), (database) => put(database, "key", "value"));
      return text(await txn.get("key"));
    },
    { faults: [], stores: 1, members: 1, settings: "usual" },
  );
  assert.equal([value, readdirSync(parent)], ["value", []]);
});

test("wrong arguments are misuse, and create nothing", async () => {
  const parent = scratch();
  const directory = join(parent, "db");
  for (const path of ["", undefined, 7])
    assert.match(await failureOf(open(path as string)), /^misuse: the directory must be/);
  const wrong = [{ memoryBytes: 256 }, { memoryBytes: "1GB" }, { gcLifeTimeMs: 0 }, { log: true }];
  for (const options of wrong) {
    const failure = await failureOf(open(directory, options as OpenOptions));
    assert.match(failure, new RegExp(`^misuse: .*${Object.keys(options)[0]}`));
  }
  assert.equal(readdirSync(parent), []);
});

test("an unknown option and a wrong value are refused", async () => {
  for (const options of [{ shard: 1 }, { shared: {} }, { create: "no" }])
    await fails(open(":memory:", options as object), "misuse");
});

test.run();
