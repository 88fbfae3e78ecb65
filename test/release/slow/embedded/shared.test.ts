/** The option `shared`. Opens within one process use the socket as other processes do. */
import { once } from "node:events";
import { readdirSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { type Database, open, restore } from "../../../../embedded/index.ts";
import { CREATED, findSocket, JOIN, readLine } from "../../../../embedded/shared/handshake.ts";
import { connectIn } from "../../../../runtime/files/lock-socket.ts";
import { runNode } from "../../../rig/docs/examples.ts";
import { ROOT } from "../../../rig/docs/pages.ts";
import { suite } from "../../../harness.ts";
import { eventually } from "../../../rig/runtime/eventually.ts";
import { needsUnix } from "../../../rig/systems/needs.ts";
import { failureOf, get, put, scratch, text, using } from "../../../rig/embedded/databases.ts";
import { SharingProcess } from "../../../rig/embedded/sharing-processes.ts";

const test = suite("embedded: shared");
const SHARED = { shared: true };

type Body = (owner: Database, guest: Database, directory: string) => Promise<void>;

function withPair(body: Body): Promise<void> {
  needsUnix("Unix sockets");
  // Longer than the address of a socket.
  const directory = join(scratch(), "d".repeat(120));
  return using(
    directory,
    (owner) => using(directory, (guest) => body(owner, guest, directory), SHARED),
    SHARED,
  );
}

async function ctl(directory: string, line: string): Promise<string> {
  const args = ["dist/cli/main.js", "ctl", ...line.split(" "), "--data-dir", directory];
  return (await runNode(ROOT, args)).output;
}

test("a transaction, a watch and an expiry go on after the owner has closed", () =>
  withPair(async (owner, guest, directory) => {
    const { client } = guest;
    const events = client.watch({ from: await client.timestamp() })[Symbol.asyncIterator]();
    const nextKey = async (): Promise<unknown> => {
      const event = await events.next();
      return event.done === true ? undefined : text(event.value.changes[0]!.key);
    };
    await owner.client.put("brief", "1", { expireInMs: 300 });
    assert.is(await nextKey(), "brief");
    const transaction = await client.begin();
    await transaction.put("later", "2");
    await owner.close();
    await transaction.commit();
    assert.is(await nextKey(), "later");
    await eventually("it expires", async () => (await get(guest, "brief")) === undefined);
    await guest.close();
    assert.equal(readdirSync(directory), [".gitignore", "pd", "store"]);
  }));

test("a new process respects the locks of an older one", () =>
  withPair(async (owner, guest) => {
    const holder = await owner.client.begin({ pessimistic: true });
    await holder.put("key", "first");
    await holder.getForUpdate("key");
    const failure = await failureOf(guest.client.put("key", "second", { timeoutMs: 300 }));
    assert.match(failure, /^(timeout|conflict|undetermined)/);
    await holder.commit();
    assert.is(await get(guest, "key"), "first");
  }));

test("a guest takes a backup, and can close during a takeover", () =>
  withPair(async (owner, guest, directory) => {
    await put(owner, "key", "value");
    const backup = scratch();
    await guest.backup(backup);
    assert.is((await restore(backup, scratch())).keys, 1);
    await owner.close();
    await guest.close();
    assert.equal(readdirSync(directory), [".gitignore", "pd", "store"]);
  }));

test("an open without the option excludes one with it, in either order", () =>
  withPair(async (owner, guest, directory) => {
    const refusal = /^refused: .* is in use by this process.*shared: true/;
    assert.match(await failureOf(open(directory)), refusal);
    await guest.close();
    await owner.close();
    assert.match(await using(directory, () => failureOf(open(directory, SHARED))), refusal);
  }));

test("readOnly and a foreign directory are refused", async () => {
  needsUnix("Unix sockets");
  const directory = scratch();
  writeFileSync(join(directory, "notes"), "");
  assert.match(await failureOf(open(directory, { ...SHARED, readOnly: true })), /^misuse/);
  assert.match(await failureOf(open(directory, SHARED)), /^refused: .* it holds "notes"/);
  assert.equal(readdirSync(directory), ["notes"]);
});

test("another gcLifeTimeMs than the owner's is a warning", () =>
  withPair(async (_owner, _guest, directory) => {
    const warning = once(process, "warning");
    await (await open(directory, { ...SHARED, gcLifeTimeMs: 5000 })).close();
    assert.match(String(await warning), "(5000 here, 600000 there)");
  }));

test("a takeover never creates a database in place of one that was moved", () =>
  withPair(async (owner, guest, directory) => {
    renameSync(directory, `${directory}.old`);
    await owner.close();
    assert.match(await failureOf(get(guest, "key")), /^refused: .* was moved or replaced/);
  }));

test("a guest stops with its owner when the directory is removed, also if a new database is there", () =>
  withPair(async (owner, guest, directory) => {
    rmSync(directory, { recursive: true });
    await using(directory, (seed) => put(seed, "key", "new"), SHARED);
    const hasStopped = (): Promise<boolean> =>
      get(guest, "key").then(
        () => false,
        () => true,
      );
    await eventually("it stops", hasStopped);
    for (const one of [owner, guest])
      assert.match(
        await failureOf(put(one, "key", "lost")),
        /^refused: .* has stopped: .* (removed|replaced)/,
      );
  }));

test("the socket admits nobody without a file in the directory, or without the token", () =>
  withPair(async (_owner, guest, directory) => {
    const name = findSocket(directory)!;
    assert.is(statSync(join(directory, name)).mode & 0o222, statSync(directory).mode & 0o222);
    const withoutFile = connectIn(directory, name);
    withoutFile.write(`${JOIN}\n`);
    await readLine(withoutFile);
    withoutFile.write(`${CREATED}\n`);
    assert.is(await readLine(withoutFile), '{"refusal":"it may not write the directory"}');
    withoutFile.destroy();
    for (const first of [`${"0".repeat(32)}\n`, "PRI * HTTP/2.0\r\n", "x".repeat(5000)]) {
      const socket = connectIn(directory, name).on("error", () => undefined);
      socket.write(first);
      assert.is(await readLine(socket), undefined);
      assert.is(socket.bytesRead, 0);
    }
    await put(guest, "key", "value");
  }));

test("ctl reads and writes beside the application", () =>
  withPair(async (owner, _guest, directory) => {
    assert.match(await ctl(directory, "put key value"), /^OK/);
    assert.is(await get(owner, "key"), "value");
    assert.match(await ctl(directory, "export -"), '"key"');
    assert.match(await ctl(directory, "delete key --pd 127.0.0.1:1"), "give one target");
    // The command must end, although it has joined before it finds the mistake.
    assert.match(await ctl(directory, "get key --cert absent"), "must be given together");
  }));

test("timeouts name a suspended owner, which keeps the database until it is killed", async () => {
  needsUnix("signals");
  const directory = scratch();
  const owner = new SharingProcess(directory);
  const cause = `the database in ${directory}: process ${owner.child.pid}, which owns the database`;
  const named = new RegExp(`timed out after [^:]*: ${cause}`);
  const body = async (guest: Database): Promise<void> => {
    await put(guest, "key", "value");
    const snapshot = await guest.client.snapshot();
    owner.child.kill("SIGSTOP");
    assert.match(await ctl(directory, "get key --timeout 200ms"), named);
    for (const reader of [guest.client, snapshot])
      assert.match(await failureOf(reader.get("key", { timeoutMs: 200 })), named);
    owner.child.kill("SIGCONT");
    await put(guest, "key", "resumed");
    await owner.kill();
    assert.is(await get(guest, "key"), "resumed");
  };
  await eventually("it has opened", () => owner.isOpen)
    .then(() => using(directory, body, SHARED))
    .finally(() => owner.kill());
});

test.run();
