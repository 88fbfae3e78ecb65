/** Two users of one group share a database. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, chownSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { skip, suite } from "../../harness.ts";
import { eventually } from "../../rig/runtime/eventually.ts";
import { scratch } from "../../rig/embedded/databases.ts";

const test = suite("embedded: users");
const PROGRAM = fileURLToPath(new URL("../../rig/embedded/second-user.js", import.meta.url));

function start(uid: number, umask: string, directory: string) {
  const child = spawn(process.execPath, [PROGRAM, String(uid), umask, directory]);
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const ended = once(child, "close");
  const next = async (): Promise<string> => String((await lines.next()).value);
  const user = {
    stderr: "",
    opened: next(),
    put: (timeoutMs = 60_000) => (child.stdin.write(`${timeoutMs}\n`), next()),
    kill: () => (child.kill("SIGKILL"), ended),
  };
  child.stderr.on("data", (chunk: Buffer) => (user.stderr += String(chunk)));
  return user;
}

type User = ReturnType<typeof start>;

async function withUsers(
  body: (add: (uid: number, umask?: string) => User, directory: string) => Promise<void>,
) {
  if (process.getuid?.() !== 0) skip("only root can run processes as other users");
  const directory = scratch();
  chmodSync(dirname(directory), 0o755);
  chownSync(directory, 4001, 4000);
  chmodSync(directory, 0o2775);
  const users: User[] = [];
  const add = (uid: number, umask = "002"): User =>
    users[users.push(start(uid, umask, directory)) - 1]!;
  await body(add, directory).finally(() => Promise.all(users.map((one) => one.kill())));
}

test("with umask 002, the second takes over", () =>
  withUsers(async (add) => {
    const first = add(4001);
    assert.is(await first.opened, "open");
    const second = add(4002);
    assert.is(await second.opened, "open");
    await first.kill();
    assert.equal([await second.put(), second.stderr], ["ok", ""]);
  }));

test("one that may not write the files is warned at open, and waits for the next owner", () =>
  withUsers(async (add, directory) => {
    const first = add(4001);
    assert.is(await first.opened, "open");
    // As release 0.10.0 has created them.
    for (const name of readdirSync(directory, { recursive: true, encoding: "utf8" }))
      if (/\/(log|manifest)-/.test(name)) chmodSync(join(directory, name), 0o644);
    const second = add(4002);
    assert.equal([await second.opened, await second.put()], ["open", "ok"]);
    await eventually("it warns", () => second.stderr.includes("cannot take over"));
    assert.match(second.stderr, `permission denied for ${join(directory, "pd")}`);
    await first.kill();
    await eventually("it names the cause", async () =>
      /timed out .*permission denied/.test(await second.put(500)),
    );
    assert.is(await add(4001).opened, "open");
    assert.is(await second.put(), "ok");
  }));

test("one that may not use the socket is refused at open", () =>
  withUsers(async (add) => {
    assert.is(await add(4001, "022").opened, "open");
    assert.match(await add(4002).opened, /^permission denied: process \d+, .* as the same user$/);
  }));

test.run();
