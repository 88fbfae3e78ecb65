/** The real etcdctl, named by ETCDCTL, against the followers of a placement driver of three. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import * as assert from "uvu/assert";
import { LATEST_LEVEL } from "../../engine/base/features.ts";
import { skip, suite } from "../harness.ts";
import { type Node, withNodes } from "../../bench/cluster/nodes.ts";
import { eventually } from "../rig/runtime/eventually.ts";

const test = suite("cluster/etcdctl");
const binary = process.env["ETCDCTL"];
const children: ChildProcess[] = [];

function start(member: Node, command: string): { readonly child: ChildProcess; output: string } {
  const flags = [`--endpoints=${member.address}`, "--dial-timeout=30s", "--command-timeout=30s"];
  const child = spawn(binary ?? "", [...flags, ...command.split(" ")], {
    env: { ETCDCTL_API: "3" },
  });
  children.push(child);
  const running = { child, output: "" };
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (data: Buffer) => (running.output += data.toString()));
  }
  return running;
}

async function run(member: Node, command: string): Promise<string> {
  const running = start(member, command);
  await once(running.child, "close");
  return running.output.trim();
}

async function checkKeysAndLeases(a: Node, b: Node): Promise<void> {
  assert.is(await run(a, "put k/1 one"), "OK");
  assert.is(await run(b, "put k/1 two"), "OK");
  assert.is(await run(a, "get --prefix k/"), "k/1\ntwo");
  assert.is(await run(a, "get --rev=2 k/1"), "k/1\none");
  assert.match(await run(a, "endpoint health"), "is healthy");
  assert.match(await run(a, "endpoint status"), "3.5.0");
  const lease = (await run(a, "lease grant 600")).split(" ")[1] ?? "";
  assert.is(await run(b, `put --lease=${lease} k/2 leased`), "OK");
  assert.match(await run(b, `lease keep-alive --once ${lease}`), "TTL(600)");
  assert.match(await run(a, `lease timetolive --keys ${lease}`), "attached keys([k/2])");
  assert.is(await run(a, "lease list"), `found 1 leases\n${lease}`);
  assert.match(await run(a, `lease revoke ${lease}`), "revoked");
}

const RETRY_WARNING = /^\{"level":"warn".*retrying of unary invoker failed.*Unavailable.*\n/gm;

async function checkFailover(leader: Node, a: Node, b: Node): Promise<void> {
  const watch = start(a, "watch --prefix --rev=3 k/");
  const holders = [start(a, "lock --ttl=60 c/mutex"), start(a, "elect c/owner first")];
  await eventually("lock and election are won", () =>
    holders.every(({ output }) => output.startsWith("c/")),
  );
  const waiters = [start(b, "lock --ttl=60 c/mutex"), start(b, "elect c/owner second")];
  await eventually("two clients wait", async () =>
    (await run(a, "get --prefix -w json c/")).includes('"count":4'),
  );
  await leader.kill();
  await eventually("a new leader serves", async () => (await run(b, "get k/1")) === "k/1\ntwo");
  assert.is(await run(b, "put k/3 after"), "OK");
  await eventually("the watch has the last write", () => watch.output.endsWith("after\n"));
  assert.is(
    watch.output.split(/\n+/).join(" "),
    "PUT k/1 two PUT k/2 leased DELETE k/2 PUT k/3 after ",
  );
  // A waiter whose read was in flight at the kill logs its retries.
  for (const waiter of waiters) waiter.output = waiter.output.replace(RETRY_WARNING, "");
  assert.equal(
    waiters.map(({ output }) => output),
    ["", ""],
  );
  for (const { child } of holders) child.kill("SIGINT");
  await eventually("the waiters win", () => waiters.every(({ output }) => output.startsWith("c/")));
  assert.is(await run(a, "compaction 4"), "compacted revision 4");
  assert.match(await run(a, "get --rev=3 k/1"), "has been compacted");
}

test("put, get, watch, lease, lock and elect work, also after the leader is killed", () =>
  withNodes(async (nodes) => {
    if (binary === undefined) skip("ETCDCTL is not set");
    const members = await nodes.founders(["a", "b", "c"]);
    await Promise.all(members.map((member) => member.launch()));
    await eventually(
      "the feature level has risen",
      async () => (await members[0]?.level()) === LATEST_LEVEL,
    );
    const { name } = await members[0]!.api<{ name: string }>("leader");
    const [a, b] = members.filter((member) => member.name !== name);
    try {
      await checkKeysAndLeases(a!, b!);
      await checkFailover(
        members.find((member) => member.name === name)!,
        a!,
        b!,
      );
    } finally {
      for (const child of children) child.kill("SIGKILL");
    }
  }));

test.run();
