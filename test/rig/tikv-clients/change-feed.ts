/** The CDC client of tikv-client-java 3.2.0 follows transactions over two regions. */
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import * as assert from "uvu/assert";
import { waitFor } from "../../../bench/cluster/processes.ts";
import { splitAt } from "../../../bench/cluster/split.ts";
import { Key } from "../../../engine/base/bytes.ts";
import { connectTxn, type TxnClient } from "../../../client/index.ts";
import type { Cluster } from "./cluster.ts";

const PATIENCE_MS = 120_000;
const TRANSACTIONS = 60;
const MODES = [
  { asyncCommit: false, onePC: false },
  { asyncCommit: true, onePC: true },
  { asyncCommit: true, onePC: false, pessimistic: true },
];

/** The client ignores errors, so leaders and regions of `cluster` must not change meanwhile. */
export async function followWithJava(
  cluster: Cluster,
  jvmOptions: readonly string[],
): Promise<void> {
  // It throws on a region whose start key is empty.
  await splitAt(cluster, ["feed/", "feed/m", "feed0"].map(Key), false);
  const { client, close } = connectTxn(cluster.endpoints);
  await write(client, 0);
  const checkpoint = await client.timestamp();
  const expected = [...(await write(client, 1)), ...(await write(client, 2))];
  const args = [...jvmOptions, "rutile.Feed", cluster.endpoints, "feed/", "feed0"];
  const java = spawn("java", [...args, String(checkpoint)], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  const feed = new Feed();
  createInterface(java.stdout).on("line", (line) => feed.read(line));
  const resolved = (ts: bigint): Promise<void> =>
    waitFor(`the Java client resolves ${ts}`, PATIENCE_MS, () =>
      Promise.resolve(feed.resolvedTs > ts || java.exitCode !== null),
    );
  try {
    await resolved(checkpoint);
    for (let i = 3; i < TRANSACTIONS; i++) expected.push(...(await write(client, i)));
    await resolved(await client.timestamp());
  } finally {
    java.kill("SIGKILL");
    close();
  }
  assert.equal(feed.problems, []);
  assert.equal([...feed.commits].sort(), expected.sort());
  assert.equal([...feed.types].sort(), ["COMMIT", "COMMITTED", "PREWRITE"]);
}

/** Returns the changes in the form of `Feed.commits`. */
async function write(client: TxnClient, i: number): Promise<string[]> {
  const value = i % 5 === 4 ? undefined : `${i}`.padEnd(i % 2 === 0 ? 1 : 1000, ".");
  const keys = i % 4 === 0 ? [`feed/a${i % 7}`] : [`feed/a${i % 7}`, `feed/z${i % 3}`];
  const transaction = await client.begin(MODES[i % MODES.length]);
  for (const key of keys)
    await (value === undefined ? transaction.delete(key) : transaction.put(key, value));
  const commitTs = await transaction.commit();
  await transaction.settled();
  return keys.map(
    (key) => `${commitTs} ${key} ${value === undefined ? "DELETE" : "PUT"} ${value ?? ""}`,
  );
}

class Feed {
  resolvedTs = 0n;
  readonly commits = new Set<string>();
  readonly types = new Set<string>();
  readonly problems: string[] = [];
  readonly #prewrites = new Map<string, string>();

  read(line: string): void {
    const [type = "", op = "", startTs, commitTs = "", key, value = ""] = line.split(" ");
    if (type === "RESOLVED") this.resolvedTs = BigInt(op);
    else this.types.add(type);
    if (type === "PREWRITE") this.#prewrites.set(`${startTs} ${key}`, value);
    if (!type.startsWith("COMMIT")) return;
    const committed = type === "COMMIT" ? this.#prewrites.get(`${startTs} ${key}`) : value;
    if (BigInt(commitTs) <= this.resolvedTs) this.problems.push(`below the resolved ts: ${line}`);
    this.commits.add(`${commitTs} ${key} ${op} ${committed}`);
  }
}
