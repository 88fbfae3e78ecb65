/**
 * Starts one deployment of `deploy/` with its own host names, ports and arguments. Only absolute
 * paths are moved, below a directory for each host. Arguments: a directory and the deployment.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { answersOk, type ServerProcess, waitFor } from "../../../bench/cluster/processes.ts";
import { regionOf } from "../../../bench/cluster/region.ts";
import { EMPTY_KEY } from "../../../engine/base/bytes.ts";
import { connectRaw, connectTxn } from "../../../runtime/client/index.ts";
import { Network } from "../namespaces/network.ts";
import { composeNodes, kubernetesNodes, type NodeDefinition, systemdNodes } from "./definitions.ts";
import { alertExpressions, boardExpressions, missingFrom, scrape } from "./metrics.ts";

const DEPLOYMENTS = { compose: composeNodes, kubernetes: kubernetesNodes, systemd: systemdNodes };
const TIMEOUT = { timeoutMs: 90_000 };

const [directory, deployment] = process.argv.slice(2) as [string, keyof typeof DEPLOYMENTS];
const network = new Network(directory);
const nodes = DEPLOYMENTS[deployment](directory);
const members = nodes.filter(({ args }) => args[0] === "pd-server");
const stores = nodes.filter(({ args }) => args[0] === "tikv-server");
const endpoints = members.map(({ host }) => `${host}:2379`);
const running = new Map<NodeDefinition, ServerProcess>();
const until = (what: string, probe: () => Promise<boolean>): Promise<void> =>
  waitFor(what, TIMEOUT.timeoutMs, probe);

// Without a quorum, and before the other names resolve, a node is live but not ready.
for (const node of [stores[0]!, members[0]!]) {
  start(node);
  for (const url of node.liveness ?? []) await until(url, () => answersOk(url));
  if (node.readiness ?? node.healthCommand) assert.equal(await isReady(node), false);
}
for (const node of nodes) if (!running.has(node)) start(node);
for (const node of nodes) await until(`${node.host} is ready`, () => isReady(node));
await until("three voters", async () => {
  const views = await Promise.all(endpoints.map((member) => regionOf(member, EMPTY_KEY)));
  return views.some((view) => view?.voters === 3);
});

const raw = connectRaw(endpoints).client;
const txn = connectTxn(endpoints).client;
await txn.transaction((t) => t.put("txn", "1"), TIMEOUT);
await raw.put("raw", "2", TIMEOUT);
if (deployment === "kubernetes") await reschedule();
const snapshot = await txn.snapshot(await txn.timestamp(TIMEOUT));
assert.equal(new TextDecoder().decode(await snapshot.get("txn", TIMEOUT)), "1");
assert.equal(new TextDecoder().decode(await raw.get("raw", TIMEOUT)), "2");
if (deployment === "compose") await checkMetrics();
for (const { host, volume } of nodes) {
  assert.notDeepEqual(readdirSync(join(directory, host, volume)), [], `${host} uses its volume`);
}
console.log(`${[...running.values()].filter((one) => one.alive()).length} nodes serve`);
process.exit(0);

function start(node: NodeDefinition): void {
  const root = join(directory, node.host);
  mkdirSync(join(root, node.volume), { recursive: true });
  const args = node.args.map((argument) => argument.replace("=/", `=${root}/`));
  running.set(node, network.start(node.host, args));
}

async function isReady({ host, readiness, healthCommand }: NodeDefinition): Promise<boolean> {
  if (readiness !== undefined) return answersOk(readiness);
  return !healthCommand || spawnSync("ip", ["netns", "exec", host, ...healthCommand]).status === 0;
}

/**
 * A pod of each kind loses its machine and returns at another IP address. Then another of each kind
 * is killed, so that every quorum needs the first.
 */
async function reschedule(): Promise<void> {
  const moved = [members[0]!, stores[0]!];
  for (const node of moved) {
    network.remove(node.host);
    await running.get(node)!.kill();
    start(node);
  }
  for (const node of moved) await until(`${node.host} is ready again`, () => isReady(node));
  for (const node of [members[1]!, stores[1]!]) await running.get(node)!.kill();
  await txn.transaction((t) => t.put("txn2", "3"), TIMEOUT);
}

async function checkMetrics(): Promise<void> {
  const series = await scrape();
  const expressions = [...alertExpressions("rutile"), ...boardExpressions()];
  assert.deepEqual(
    expressions.flatMap((expression) => missingFrom(series, expression)),
    [],
  );
  assert.deepEqual(missingFrom(series, 'sum by (zone) (rate(up{job=~"rutile-pd|x"}[1m])) / no'), [
    "up{job=x}",
    "up{zone=.+}",
    "no",
  ]);
}
