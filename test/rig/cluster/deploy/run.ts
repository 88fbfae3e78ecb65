/**
 * Starts one deployment of `deploy/` with its own host names, ports and arguments. Only absolute
 * paths are moved, below a directory for each host. Arguments: a directory and the deployment.
 */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type ServerProcess, waitFor } from "../../../../bench/cluster/processes.ts";
import { connectRaw, connectTxn } from "../../../../client/index.ts";
import { fetchText } from "../../../../runtime/http/client.ts";
import { Network } from "../namespaces/network.ts";
import {
  composeNodes,
  DEPLOY,
  install,
  kubernetesNodes,
  type NodeDefinition,
  systemdNodes,
} from "./definitions.ts";
import { alertExpressions, boardExpressions, missingFrom, scrape } from "./metrics.ts";

const DEPLOYMENTS = {
  compose: composeNodes,
  "compose-insecure": (directory: string) => composeNodes(directory, "compose.insecure.yaml"),
  kubernetes: kubernetesNodes,
  "kubernetes-insecure": (directory: string) => {
    const kubectl = join(process.env["KUBERNETES_BIN"]!, "kubectl");
    const rendered = execFileSync(kubectl, ["kustomize", join(DEPLOY, "kubernetes-insecure")]);
    return kubernetesNodes(directory, String(rendered));
  },
  systemd: systemdNodes,
};
const TIMEOUT = { timeoutMs: 90_000 };

const [directory, deployment] = process.argv.slice(2) as [string, keyof typeof DEPLOYMENTS];
const network = new Network(directory);
const nodes = DEPLOYMENTS[deployment](directory).map((node) =>
  install(node, join(directory, node.host)),
);
const pem = (name: string): Buffer => readFileSync(join(directory, `certs/${name}.pem`));
const tlsOf = (user: string): { ca: Buffer; cert: Buffer; key: Buffer } | undefined =>
  deployment.endsWith("insecure")
    ? undefined
    : { ca: pem("ca"), cert: pem(user), key: pem(`${user}-key`) };
const tls = tlsOf("admin");
const members = nodes.filter(({ args }) => args[0] === "pd-server");
const stores = nodes.filter(({ args }) => args[0] === "tikv-server");
const endpoints = members.map(({ host }) => `${host}:2379`);
const running = new Map<NodeDefinition, ServerProcess>();
const until = (what: string, probe: () => Promise<boolean>): Promise<void> =>
  waitFor(what, TIMEOUT.timeoutMs, probe);

// Without a quorum, and before the other names resolve, a node is live but not ready.
for (const node of [stores[0]!, members[0]!]) {
  start(node);
  for (const probe of node.liveness ?? []) await until(probe.join(" "), () => passes(node, probe));
  if (node.readiness) assert.equal(await isReady(node), false);
}
for (const node of nodes) if (!running.has(node)) start(node);
for (const node of nodes) await until(`${node.host} is ready`, () => isReady(node));
await until("three voters", async () => {
  const page = await get(`${endpoints[0]}/pd/api/v1/regions`, "admin").catch(() => "");
  if (!page.startsWith("{")) return false;
  const { regions } = JSON.parse(page) as { regions: { peers: { role_name: string }[] }[] };
  const voters = regions.map(({ peers }) => peers.filter((one) => one.role_name === "Voter"));
  return voters.length > 0 && voters.every(({ length }) => length === 3);
});

const raw = connectRaw(endpoints, tls && { tls }).client;
const txn = connectTxn(endpoints, tls && { tls }).client;
await txn.transaction((t) => t.put("txn", "1"), TIMEOUT);
await raw.put("raw", "2", TIMEOUT);
if (deployment === "kubernetes") await reschedule();
const snapshot = await txn.snapshot(await txn.timestamp(TIMEOUT));
assert.equal(new TextDecoder().decode(await snapshot.get("txn", TIMEOUT)), "1");
assert.equal(new TextDecoder().decode(await raw.get("raw", TIMEOUT)), "2");
if (deployment.startsWith("compose")) await checkMetrics();
for (const { host, volume } of nodes) {
  assert.notDeepEqual(readdirSync(join(directory, host, volume)), [], `${host} uses its volume`);
}
console.log(`${[...running.values()].filter((one) => one.alive()).length} nodes serve`);
process.exit(0);

function start(node: NodeDefinition): void {
  running.set(node, network.start(node.host, node.args, node.env));
}

async function passes({ host, env }: NodeDefinition, probe: readonly string[]): Promise<boolean> {
  const command = probe.map((word) => word.replace("/opt/rutile", DEPLOY));
  const options = { env: { ...process.env, ...env } };
  return spawnSync("ip", ["netns", "exec", host, ...command], options).status === 0;
}

async function isReady(node: NodeDefinition): Promise<boolean> {
  return node.readiness === undefined || passes(node, node.readiness);
}

async function get(target: string, user: string): Promise<string> {
  const { origin, pathname: path } = new URL(`${tls ? "https" : "http"}://${target}`);
  return (await fetchText(origin, { path, tls: tlsOf(user), maxBytes: 1 << 24, ...TIMEOUT })).text;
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
  const series = await scrape(tls !== undefined, (target) => get(target, "prometheus"));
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
