/**
 * The official clients against three store processes and a placement driver: every raw operation,
 * then a stream of writes through which the leader's process, and after it every process, is
 * killed; on a cluster of its own, as raw and transactional keys do not mix, every rule of
 * transactions, and the bank, if the client has it, that is treated no better.
 */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { splitAt } from "../../../bench/cluster/split.ts";
import { Key } from "../../../engine/base/bytes.ts";
import { SecurePlayground } from "../cluster/secure-playground.ts";
import { runBank } from "./bank.ts";
import { leaderOf, withCluster } from "./cluster.ts";
import type { Cluster } from "./cluster.ts";
import { buildJava, NO_JAVA } from "./real-client.ts";
import type { RealClient } from "./real-client.ts";
import { tally } from "../../harness.ts";
import { startWrites } from "./write-stream.ts";
import { followWithJava } from "./change-feed.ts";

const exec = promisify(execFile);
/** An election, the client's back-off, and a slow machine. */
const patienceMs = 60_000;
/** Where regions begin for the rules, which look at both sides of "m", and for the bank. */
const BOUNDS = ["bank/1", "bank/2", "bank/3", "rust/m"].map(Key);

export async function checkRules(client: RealClient): Promise<void> {
  try {
    await runRaw(client);
    if (client.transactions !== "none") await runTransactional(client);
    if (client.keyspaces === true) await runKeyspaces(client);
    if (client.keyspaces === true) await runPermissions(client);
  } catch (error) {
    tally.failed(client.name, error);
  }
}

export async function checkChangeFeed(name: string): Promise<void> {
  const options = await buildJava("java-cdc");
  if (options === undefined) return tally.skipped(name, NO_JAVA);
  await tally.check(`${name}: gets every commit of its range, before its resolved ts`, () =>
    withCluster({ pds: 1, stores: 1 }, (cluster) => followWithJava(cluster, options)),
  );
}

async function runRaw(client: RealClient): Promise<void> {
  const begun = performance.now();
  await withCluster({ pds: 1, stores: 3 }, async (cluster, directory) => {
    await runRules(client, "operations", cluster);
    await killLeader(client, cluster, join(directory, "outcomes"));
  });
  console.log(`# raw keys with ${client.name}: ${secondsSince(begun)}`);
}

async function runTransactional(client: RealClient): Promise<void> {
  const begun = performance.now();
  await withCluster({ pds: 1, stores: 3 }, async (cluster, directory) => {
    if (client.needsStableLeaders === true) await pauseSchedulers(cluster, 3600);
    if (client.transactions === "split") await splitAt(cluster, BOUNDS, false);
    await runRules(client, "transactions", cluster);
    await pauseSchedulers(cluster, 0);
    if (client.bank) await runBank(client, cluster, join(directory, "outcomes"), tally);
  });
  console.log(`# transactions with ${client.name}: ${secondsSince(begun)}`);
}

/** A pause of 0 seconds resumes them. */
async function pauseSchedulers(cluster: Cluster, seconds: number): Promise<void> {
  const reply = await fetch(`http://${cluster.endpoints}/pd/api/v1/schedulers/all`, {
    method: "POST",
    body: JSON.stringify({ delay: seconds }),
  });
  if (!reply.ok) throw new Error(await reply.text());
}

/** API version 2: raw and transactional data in one cluster with small regions. */
async function runKeyspaces(base: RealClient): Promise<void> {
  const client = { ...base, name: `${base.name}, API V2` };
  const storeConfig = `
storage.api-version = 2
coprocessor.region-split-size = "1MiB"
raftstore.split-region-check-tick-interval = "1s"
rocksdb.defaultcf.write-buffer-size = "1MiB"`;
  await withCluster({ pds: 1, stores: 1, storeConfig }, async (cluster) => {
    // Its keys follow those of the default keyspace.
    const body = JSON.stringify({ id: 1, name: "next" });
    const created = await fetch(`http://${cluster.endpoints}/pd/api/v2/keyspaces/id`, {
      method: "POST",
      body,
    });
    if (!created.ok) throw new Error(await created.text());
    for (const subcommand of ["keyspaces", "operations"] as const)
      await runRules(client, subcommand, cluster, ["--keyspace", "next"]);
  });
}

async function runPermissions(client: RealClient): Promise<void> {
  const playground = new SecurePlayground();
  try {
    await playground.start(["--secure", "--keyspace=shop,blog"]);
    await playground.addTenant("alice", "write", "shop");
    await playground.addTenant("carol", "read", "shop");
    await playground.addTenant("bob", "write", "blog");
    await playground.addTenant("erin", "write", "shop", "go/");
    await playground.split("shop", ["g", "go/b", "h"]);
    const users = { alice: "write", carol: "read", bob: "none", erin: "prefix" };
    for (const [user, granted] of Object.entries(users)) {
      const flags = ["--keyspace=shop", `--certs=${playground.certs}`, `--user=${user}`];
      const cluster = { endpoints: playground.pd };
      await runRules(client, "permissions", cluster, [...flags, `--granted=${granted}`]);
    }
    // What the client does in the background, such as reading the safe point, must be allowed too.
    await tally.check(`${client.name}: an owner of a keyspace is refused nothing`, async () => {
      const audit = playground.log("pd-audit") + playground.log("store-1-audit");
      const refusal = /.*audit: refused"\] \[user=alice.*/.exec(audit);
      if (refusal !== null) await Promise.reject(new Error(refusal[0]));
    });
  } finally {
    await playground.remove();
  }
}

function secondsSince(begun: number): string {
  return `${((performance.now() - begun) / 1000).toFixed(1)} s`;
}

/** Every rule that the client checks by itself is one line of its output. */
async function runRules(
  client: RealClient,
  subcommand: "operations" | "transactions" | "keyspaces" | "permissions",
  cluster: Pick<Cluster, "endpoints">,
  flags: readonly string[] = [],
): Promise<void> {
  const args = [...client.args, subcommand, ...flags, "--pd", cluster.endpoints];
  const ended = await exec(client.file, args, { timeout: 3 * patienceMs }).catch(
    (error: { stdout: string; stderr: string; code: number | string | null }) => error,
  );
  const { stdout, stderr } = ended;
  let seen = 0;
  let broken = 0;
  for (const [, not, title] of stdout.matchAll(/^(not )?ok (.*)$/gm)) {
    seen += 1;
    if (not === undefined) {
      tally.passed(`${client.name}: ${title}`);
    } else {
      broken += 1;
      tally.failed(`${client.name}: ${title}`, stderr);
    }
  }
  const code = "code" in ended ? ended.code : 0;
  if (seen === 0 || (code !== 0 && broken === 0)) {
    throw new Error(`${client.name} ended with ${code} after ${seen} rules: ${stderr}`);
  }
}

async function killLeader(client: RealClient, cluster: Cluster, file: string): Promise<void> {
  const writes = startWrites(client, cluster.endpoints, file, "stream");
  try {
    await writes.acknowledge(500, patienceMs);
    const leader = await leaderOf(cluster, Key("stream"));
    await leader.kill();
    const name = `${client.name}: writes go on after kill -9 of the leader's process`;
    const went = await tally.check(name, async () => {
      const took = await writes.acknowledge(500, patienceMs);
      console.log(`# ${leader.name} killed; 500 more acknowledged after ${Math.round(took)} ms`);
    });
    await leader.start();
    if (went) await writes.acknowledge(500, patienceMs);
    const { acknowledged, unknown } = await writes.finish();
    console.log(`# ${acknowledged} writes acknowledged, ${unknown} of unknown outcome`);
  } catch (error) {
    writes.abandon();
    throw error;
  }
  await tally.check(`${client.name}: no acknowledged write was lost with the leader`, () =>
    verify(client, cluster, file),
  );
  await Promise.all(cluster.stores.map((store) => store.kill()));
  await Promise.all(cluster.stores.map((store) => store.start()));
  await tally.check(`${client.name}: none is lost when every store is killed at once`, () =>
    verify(client, cluster, file),
  );
}

/** The client itself reads back what its stream recorded. */
async function verify(client: RealClient, cluster: Cluster, file: string): Promise<void> {
  const args = [...client.args, "verify", "--pd", cluster.endpoints, "--file", file];
  try {
    const { stdout } = await exec(client.file, args, { timeout: 2 * patienceMs });
    console.log(`# ${stdout.trim()}`);
  } catch (error) {
    const { stdout, stderr } = error as { stdout: string; stderr: string };
    throw new Error(`${stdout.slice(0, 2000)}${stderr.slice(0, 2000)}`, { cause: error });
  }
}
