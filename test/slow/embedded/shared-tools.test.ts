/** Commands beside a shared database's applications, in every order of their starts. */
import { cpSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { withDataSet } from "../../../cli/ctl/export/data-set.ts";
import { EVERYWHERE } from "../../../engine/base/range.ts";
import { keyFromBytes } from "../../../engine/base/bytes.ts";
import { Backoff } from "../../../client/core/calls/backoff.ts";
import { REPEATABLE } from "../../../client/core/routing/cluster.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { openDatabase, type OpenDatabase } from "../../../embedded/database.ts";
import type { Database } from "../../../embedded/index.ts";
import { findSocket, isOfTool } from "../../../embedded/shared/handshake.ts";
import { openForTool } from "../../../embedded/tools.ts";
import { lockDirectory } from "../../../runtime/files/lock.ts";
import { suite } from "../../harness.ts";
import { eventually } from "../../rig/runtime/eventually.ts";
import { needsUnix } from "../../rig/systems/needs.ts";
import { failureOf, get, put, scratch, text, using } from "../../rig/embedded/databases.ts";

const test = suite("embedded: tools beside applications");
const SHARED = { shared: true };

async function closedDatabase(): Promise<string> {
  needsUnix("Unix sockets");
  const directory = scratch();
  await using(directory, (database) => put(database, "key", "first"));
  return directory;
}

async function withTool<T>(
  directory: string,
  readOnly: boolean,
  body: (database: Database) => Promise<T>,
): Promise<T> {
  const { database } = await openForTool(directory, readOnly, 60_000);
  return body(database).finally(database.close);
}

function ownerOf(directory: string): string {
  const socket = findSocket(directory);
  if (socket === undefined) return "nobody";
  return isOfTool(socket) ? "tool" : "application";
}

test("a writing tool serves other tools, hands over to an application, and takes over again", async () => {
  const directory = await closedDatabase();
  await withTool(directory, false, async (tool) => {
    await withTool(directory, false, (other) => put(other, "key", "second"));
    assert.is(await withTool(directory, true, (other) => get(other, "key")), "second");
    assert.is(ownerOf(directory), "tool");
    const running = await tool.client.begin();
    await running.put("key", "third");
    const body = async (application: Database): Promise<void> => {
      await running.commit();
      assert.is(await get(application, "key"), "third");
      assert.is(ownerOf(directory), "application");
    };
    await using(directory, body, SHARED);
    await put(tool, "key", "fourth");
    assert.is(ownerOf(directory), "tool");
  });
  assert.equal(readdirSync(directory), [".gitignore", "pd", "store"]);
});

test("a watch of a reading tool gets each commit of owners that come and go, and never owns", async () => {
  const directory = await closedDatabase();
  await withTool(directory, true, async ({ client }) => {
    const events = client.watch({ from: await client.timestamp() })[Symbol.asyncIterator]();
    const next = async (): Promise<unknown> => {
      const event = await events.next();
      return event.done === true ? undefined : text(event.value.changes[0]!.value);
    };
    const first = next();
    await withTool(directory, false, (tool) => put(tool, "key", "of a tool"));
    assert.is(await first, "of a tool");
    const body = async (application: Database): Promise<void> => {
      await put(application, "key", "of an application");
      assert.is(await next(), "of an application");
      await put(application, "key", "its last");
    };
    await using(directory, body, SHARED);
    assert.is(await next(), "its last");
    assert.is(text(await client.get("key")), "its last");
    assert.equal(readdirSync(directory), [".gitignore", "pd", "store"]);
  });
});

test("an export keeps its snapshot from the GC of an application that starts later", async () => {
  const directory = await closedDatabase();
  const flags = { dataDir: directory, readOnly: true, timeout: 60_000 };
  await withDataSet(flags as never, EVERYWHERE, async (data) => {
    const at = await data.now();
    await data.keep(at, async () => {
      await eventually(
        "the snapshot is older than the life time",
        () => Date.now() > Number(at >> 18n) + 1100,
      );
      const { database, cluster } = await openDatabase(directory, {
        ...SHARED,
        gcLifeTimeMs: 1000,
      });
      try {
        await put(database, "key", "second");
        const written = await database.client.timestamp();
        await eventually("it has joined", async () => (await data.now()) > written);
        const values: unknown[] = [];
        for await (const page of data.scan(at))
          values.push(...page.map(({ value }) => text(value)));
        assert.equal(values, ["first"]);
        const backoff = new Backoff(cluster.ports, 60_000, undefined);
        const now = await database.client.timestamp();
        assert.is(await cluster.placement.advanceTransactions(backoff, now), at);
      } finally {
        await database.close();
      }
    });
  });
});

async function stopOf(tool: Database): Promise<string> {
  const fails = (): Promise<boolean> =>
    get(tool, "key").then(
      () => false,
      () => true,
    );
  await eventually("it stops", fails);
  return failureOf(get(tool, "key"));
}

test("a reading tool stops if its files are changed by anything but a sharing process", async () => {
  const directory = await closedDatabase();
  const changed = /^refused: .* was opened for writing, or changed, while it was read/;
  const copy = scratch();
  cpSync(directory, copy, { recursive: true });
  const beside = await withTool(directory, true, (tool) => using(directory, () => stopOf(tool)));
  assert.match(beside, changed);
  await withTool(directory, true, async (tool) => {
    const store = join(directory, "store");
    for (const name of readdirSync(store)) rmSync(join(store, name));
    cpSync(join(copy, "store"), store, { recursive: true });
    assert.match(await stopOf(tool), changed);
  });
  await withTool(copy, true, async (tool) => {
    rmSync(join(copy, "store"), { recursive: true });
    renameSync(join(directory, "store"), join(copy, "store"));
    assert.match(await stopOf(tool), /^refused: .* its files were removed or replaced/);
  });
});

test("an export ends when its database stops", async () => {
  const directory = await closedDatabase();
  const flags = { dataDir: directory, readOnly: true, timeout: 60_000 };
  const exporting = withDataSet(flags as never, EVERYWHERE, async (data) =>
    data.keep(await data.now(), async () => {
      writeFileSync(join(directory, "store", "other"), "");
      await eventually("it stops", () =>
        data.now().then(
          () => false,
          () => true,
        ),
      );
      await data.now();
    }),
  );
  assert.match(await failureOf(exporting), /^refused: .* changed, while it was read/);
});

test("a tool is refused beside a process that does not share", async () => {
  const directory = await closedDatabase();
  const refusals = await using(directory, () =>
    Promise.all([true, false].map((readOnly) => failureOf(openForTool(directory, readOnly, 500)))),
  );
  for (const one of refusals)
    assert.match(one, /^refused: .* in use by this process.*shared: true/);
});

/** Leaves a lock on "key". The result commits it through another open, as a resumed guest would. */
async function prewrite(directory: string): Promise<(next: OpenDatabase) => Promise<unknown>> {
  const { database, cluster } = await openDatabase(directory, {});
  const key = keyFromBytes(Buffer.from("key"));
  const startVersion = await database.client.timestamp();
  const mutations = [kv.Mutation.make({ op: kv.Op.Put, key, value: Buffer.from("late") })];
  const fields = { mutations, primaryLock: key, startVersion, lockTtl: 60_000 };
  await cluster.send(new Backoff(cluster.ports, 60_000, undefined), key, REPEATABLE, (context) => ({
    method: "KvPrewrite",
    request: kv.PrewriteRequest.make({ context, ...fields }),
  }));
  const commitVersion = await database.client.timestamp();
  await database.close();
  return async (next) => {
    const backoff = new Backoff(next.cluster.ports, 60_000, undefined);
    const { error } = await next.cluster.send(backoff, key, REPEATABLE, (context) => ({
      method: "KvCommit",
      request: kv.CommitRequest.make({ context, keys: [key], startVersion, commitVersion }),
    }));
    return error === undefined ? "committed" : "aborted";
  };
}

test("a transaction that a reading tool has rolled back in memory cannot commit once it has joined", async () => {
  const directory = await closedDatabase();
  const commit = await prewrite(directory);
  await withTool(directory, true, async (tool) => {
    assert.is(await get(tool, "key"), "first");
    const next = await openDatabase(directory, SHARED);
    try {
      await put(next.database, "other", "value");
      await eventually("it has joined", async () => (await get(tool, "other")) === "value");
      assert.is(await commit(next), "aborted");
    } finally {
      await next.database.close();
    }
  });
});

test("a reading tool stops if such a transaction has committed first", async () => {
  const directory = await closedDatabase();
  const commit = await prewrite(directory);
  await withTool(directory, true, async (tool) => {
    assert.is(await get(tool, "key"), "first");
    // An owner without a socket, so that the tool cannot join before the commit.
    const locked = lockDirectory(directory);
    assert.ok(locked.ok);
    const next = await openDatabase(directory, {});
    assert.is(await commit(next).finally(next.database.close), "committed");
    locked.lock.release();
    assert.match(await stopOf(tool), /^refused: .* run the command again/);
  });
});

test.run();
