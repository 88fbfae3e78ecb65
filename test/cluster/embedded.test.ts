/** An embedded database in an application's process, and its directory under real servers. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { connectTxn, type TxnClient } from "../../client/index.ts";
import { open } from "../../embedded/index.ts";
import { suite } from "../harness.ts";
import { type Node, withNodes } from "../../bench/cluster/nodes.ts";
import { eventually } from "../rig/runtime/eventually.ts";

const test = suite("cluster/embedded");

const WRITER = fileURLToPath(new URL("../rig/embedded/writer.js", import.meta.url));

interface Run {
  readonly committed: number;
  /** All other lines of both outputs. */
  readonly lines: readonly string[];
  readonly status: unknown;
}

/** Runs `writer.ts`, and kills it once `isDone` has resolved to true for a count of rows. */
async function write(
  directory: string,
  commits: number,
  isDone: (count: number) => boolean | Promise<boolean> = () => false,
  shell = "",
): Promise<Run> {
  const command = [process.execPath, WRITER, directory, String(commits), "20000"];
  const child = spawn("sh", ["-c", `${shell}\nexec "$@" 2>&1`, "sh", ...command], {
    timeout: 120_000,
  });
  const closed = once(child, "close");
  const lines: string[] = [];
  let committed = 0;
  for await (const line of createInterface(child.stdout)) {
    if (!line.startsWith("committed ")) lines.push(line);
    else if (await isDone((committed = Number(line.split(" ")[1])))) child.kill("SIGKILL");
  }
  return { committed, lines, status: (await closed)[0] };
}

/** The number of rows, which must be the count that was written with them. */
const rowsOf = (client: TxnClient): Promise<number> =>
  client.transaction(async (t) => {
    let rows = 0;
    for await (const _ of t.scan({ prefix: "row/", keysOnly: true })) rows += 1;
    assert.is(Number(new TextDecoder().decode(await t.get("count"))), rows);
    return rows;
  });

async function rowsIn(directory: string): Promise<number> {
  const { client, close } = await open(directory);
  return rowsOf(client).finally(close);
}

const refusalOf = (directory: string): Promise<string> =>
  open(directory).then(
    ({ close }) => close().then(() => "it was opened"),
    (error: Error) => error.message,
  );

test("kill -9 loses no acknowledged commit, and a full run leaves the process as it was", () =>
  withNodes(async ({ directory }) => {
    let refusal: Promise<string> | undefined;
    let rows = 0;
    for (const more of [5, 120]) {
      const { committed } = await write(directory, Infinity, async (count) => {
        await (refusal ??= refusalOf(directory));
        return count >= rows + more;
      });
      rows = await rowsIn(directory);
      assert.ok(rows === committed || rows === committed + 1, `${rows} rows of ${committed}`);
    }
    assert.match(await refusal!, "is in use by another process");
    const lines = [JSON.stringify({ sockets: [], hasFlag: false, hasListeners: false })];
    assert.equal(await write(directory, 300), { committed: rows + 300, lines, status: 0 });
    assert.is(await rowsIn(directory), rows + 300);
  }));

test("after a failed write calls are refused, and the directory opens again", () =>
  withNodes(async ({ directory }) => {
    const { committed, lines, status } = await write(directory, 1000, undefined, "ulimit -f 800");
    const stopped = "the database in .* has stopped: cannot write store/log-\\w+: io_error$";
    assert.match(lines[0]!, new RegExp(`^undetermined: .*${stopped}`));
    assert.match(lines[1]!, new RegExp(`^refused: ${stopped}`));
    assert.equal([lines.length, status, committed > 0], [2, 0, true]);
    assert.ok([committed, committed + 1].includes(await rowsIn(directory)));
  }));

test("servers adopt the directory and give it back, until it has grown to three replicas", () =>
  withNodes(async (nodes) => {
    const directory = join(nodes.directory, "database");
    const append = (client: TxnClient, count: number): Promise<void> =>
      client.transaction(async (t) => {
        await t.put(`row/${count}`, "value");
        await t.put("count", String(count));
      });
    const appendEmbedded = async (count: number): Promise<void> => {
      const { client, close } = await open(directory);
      await append(client, count).finally(close);
    };
    const appendServed = async (member: Node, count: number): Promise<void> => {
      const { client, close } = connectTxn(member.address);
      await append(client, count)
        .then(() => rowsOf(client))
        .finally(close);
    };
    const pd = await nodes.member("pd");
    const store = await nodes.store("store", [pd]);
    for (const { name, args } of [pd, store]) args.push(`--data-dir=${join(directory, name)}`);

    await appendEmbedded(1);
    await Promise.all([pd.launch(), store.launch()]);
    await appendServed(pd, 2);
    assert.match(await refusalOf(directory), "is in use by another process");
    await Promise.all([pd.stop(), store.stop()]);
    await appendEmbedded(3);

    const stores = [await nodes.store("store2", [pd]), await nodes.store("store3", [pd])];
    await Promise.all([pd, store, ...stores].map((node) => node.launch()));
    await eventually("the region has three voters", async () => {
      type Regions = { regions?: { peers: { role_name: string }[]; pending_peers?: [] }[] };
      const [region] = (await pd.api<Regions>("regions")).regions ?? [];
      const voters = region?.peers.filter((peer) => peer.role_name === "Voter");
      return voters?.length === 3 && (region?.pending_peers ?? []).length === 0;
    });
    await store.stop();
    await appendServed(pd, 4);
    await pd.stop();
    assert.match(await refusalOf(directory), "has become part of a cluster with other nodes");

    const joining = await nodes.member("pd2");
    joining.args.push(`--join=http://${pd.address}`);
    await Promise.all([pd.launch(), joining.launch()]);
    await eventually("the second member leads", async () => {
      await pd.api("leader/transfer/pd2", "POST");
      return (await joining.api<{ name?: string }>("leader")).name === "pd2";
    });
    await appendServed(joining, 5);
  }));

test.run();
