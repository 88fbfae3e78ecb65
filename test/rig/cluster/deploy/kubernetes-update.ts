/**
 * Applies the manifests of each release to a real API server, and updates them with `update.sh`.
 * This script stands in for the kubelet: it sets the pods' status, and answers for `may-stop`.
 * Arguments: a directory, that of Kubernetes' programs, and etcd.
 */
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { appendFileSync, cpSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "../../../../bench/cluster/processes.ts";
import { type Release, RELEASES } from "../../../../bench/released.ts";
import { DEPLOY } from "./definitions.ts";
import { startKubernetes } from "./kubernetes-server.ts";

interface Pod {
  readonly metadata: { name: string; uid: string };
  readonly spec: { containers: [{ name: string; image: string; args: string[] }] };
  readonly status: { containerStatuses?: [{ ready: boolean }] };
}
type State = "ready" | "unready" | "stopped";

const PODS = "/api/v1/namespaces/default/pods";
const NODES = ["pd-0", "pd-1", "pd-2", "store-0", "store-1", "store-2"].map((n) => `rutile-${n}`);
/** No program starts in this image. */
const BAD_TAG = "bad";

const [directory, programs, etcd] = process.argv.slice(2) as [string, string, string];
const LOG = join(directory, "update.log");
const kubernetes = await startKubernetes(directory, programs, etcd);
const { api, kubectl } = kubernetes;
/** The pod that each node has. */
const pods = new Map<string, Pod>();
/** What `may-stop` was asked, and which pods were replaced, in order. */
const events: string[] = [];
let mayStopAny = true;
let needsCertificate = false;

void runKubelet();

// The server has given these StatefulSets the defaults of a rolling update.
await kubectl("apply", "-k", manifestsOf("0.4.0"));
await allRun("rutile:latest");
await setState("rutile-store-1", "unready");
const others = NODES.filter((name) => name !== "rutile-store-1");
assert.deepEqual(await update("a"), [
  0,
  "ask rutile-store-1",
  ...inTurn("rutile-store-1", ...others),
]);
await allRun("rutile:a");

await kubectl("delete", "statefulsets,pods", "--all");
pods.clear();
await kubectl("apply", "-k", manifestsOf("0.5.0"));
await allRun("rutile:latest");

// A failed check changes nothing.
const specs = (): Promise<string> =>
  kubectl("get", "statefulsets,services", "-o", "jsonpath={.items[*].spec}");
const before = await specs();
// The server refuses another claim template, but would accept the other objects.
assert.deepEqual(await update("b", (store) => store.replace("100Gi", "200Gi")), [1]);
assert.match(readFileSync(LOG, "utf8"), /updates to statefulset spec .* are forbidden/);
mayStopAny = false;
assert.deepEqual(await update("b"), [1, "ask rutile-pd-0"]);
mayStopAny = true;
// Without these two the placement driver has no quorum, and may-stop no answer.
const stopped = ["rutile-pd-1", "rutile-pd-2"];
for (const name of stopped) await setState(name, "stopped");
assert.deepEqual(await update(BAD_TAG), [1]);
assert.equal(await specs(), before);

const [status, ...repair] = await update("b");
assert.equal(status, 0);
assert.deepEqual(new Set(repair.slice(0, 2)), new Set(stopped.map((name) => `replace ${name}`)));
assert.deepEqual(repair.slice(2), inTurn(...NODES.filter((name) => !stopped.includes(name))));
await allRun("rutile:b");

// The files with TLS are refused for this cluster, and those without it for one that has TLS.
const plain = await specs();
assert.deepEqual(await update("c", undefined, []), [1]);
assert.match(readFileSync(LOG, "utf8"), /the cluster runs without TLS/);
assert.equal(await specs(), plain);
const { env } = kubernetes;
for (let renewals = 0; renewals < 2; renewals++) {
  execFileSync(join(DEPLOY, "certs.sh"), ["kubernetes", "default"], { cwd: directory, env });
}
await kubectl("apply", "-k", join(DEPLOY, "kubernetes"));
for (const set of ["statefulset/rutile-pd", "statefulset/rutile-store"]) {
  const generation = await kubectl("get", set, "-o", "jsonpath={.metadata.generation}");
  await kubectl("wait", `--for=jsonpath={.status.observedGeneration}=${generation}`, set);
}
await kubectl("delete", "pods", "-l", "app in (rutile-pd, rutile-store)");
await allRun("rutile:latest");
assert.deepEqual(await update("c"), [1]);
assert.match(readFileSync(LOG, "utf8"), /the cluster runs with TLS/);
needsCertificate = true;
assert.deepEqual(await update("c", undefined, []), [0, "ask rutile-pd-0", ...inTurn(...NODES)]);
await allRun("rutile:c");

await kubectl("create", "namespace", "new");
await kubectl("apply", "-k", join(DEPLOY, "kubernetes"), "--namespace=new", "--validate=strict");
console.log("updated from 0.4.0 and 0.5.0");
process.exit(0);

function inTurn(...names: string[]): string[] {
  return names.flatMap((name) => [`ask ${name}`, `replace ${name}`]);
}

function manifestsOf(release: Release): string {
  const cwd = mkdtempSync(join(directory, "release-"));
  const archive = ["archive", RELEASES[release].commit, "deploy/kubernetes"];
  const input = execFileSync("git", archive, { cwd: join(DEPLOY, "..") });
  execFileSync("tar", ["-x", "--no-same-owner", "-f", "-"], { cwd, input });
  return join(cwd, "deploy/kubernetes");
}

/** Runs the script with this tag of the image. Resolves to its status, and then the events. */
async function update(
  tag: string,
  editStores = (yaml: string) => yaml,
  args: readonly string[] = ["--insecure"],
): Promise<(number | string)[]> {
  const copy = join(mkdtempSync(join(directory, "update-")), "kubernetes");
  cpSync(DEPLOY, join(copy, ".."), { recursive: true });
  const edit = (file: string, change: (yaml: string) => string): void =>
    writeFileSync(join(copy, file), change(readFileSync(join(copy, file), "utf8")));
  edit("kustomization.yaml", (yaml) => yaml.replace("latest", tag));
  edit("store.yaml", editStores);
  events.length = 0;
  return new Promise((resolve) => {
    execFile(join(copy, "update.sh"), args, { env: kubernetes.env }, (error, stdout, stderr) => {
      appendFileSync(LOG, stdout + stderr);
      resolve([error === null ? 0 : (error.code ?? error.message), ...events]);
    });
  });
}

function allRun(image: string): Promise<void> {
  const runs = (name: string): boolean =>
    isReady(name) && pods.get(name)!.spec.containers[0].image === image;
  return waitFor(`all pods run ${image}`, 120_000, async () => NODES.every(runs));
}

function isReady(name: string): boolean {
  return pods.get(name)?.status.containerStatuses?.[0].ready === true;
}

async function runKubelet(): Promise<never> {
  for (; ; await sleep(100)) {
    const { items } = await api<{ items: Pod[] }>(PODS);
    const nodes = items.filter(({ metadata }) => NODES.includes(metadata.name));
    for (const pod of nodes) {
      const { name, uid } = pod.metadata;
      if (pods.get(name)?.metadata.uid !== uid) events.push(`replace ${name}`);
      pods.set(name, pod);
    }
    for (const pod of items.filter(({ status: ofPod }) => ofPod.containerStatuses === undefined)) {
      if (nodes.includes(pod)) await setState(pod.metadata.name, "ready");
      else await runCommand(pod);
    }
  }
}

async function setState(name: string, state: State): Promise<void> {
  const ready = state === "ready";
  await setStatus(pods.get(name)!, "Running", { ready, started: state !== "stopped" }, [
    { type: "Ready", status: ready ? "True" : "False" },
  ]);
}

/** `may-stop` agrees if the other nodes of that kind are ready, and the members have a quorum. */
async function runCommand(pod: Pod): Promise<void> {
  const { image, args } = pod.spec.containers[0];
  const hasCertificate = /RUTILE_CERT.*rutile-admin|rutile-admin.*RUTILE_CERT/.test(
    JSON.stringify(pod.spec),
  );
  let succeeds = !image.endsWith(`:${BAD_TAG}`) && hasCertificate === needsCertificate;
  if (args[1] === "may-stop") {
    const name = args[2]!;
    events.push(`ask ${name}`);
    const peers = NODES.filter((one) => one !== name && one.startsWith(name.slice(0, -1)));
    succeeds &&= mayStopAny && peers.every(isReady) && NODES.slice(0, 3).filter(isReady).length > 1;
  }
  const state = { terminated: { exitCode: succeeds ? 0 : 1 } };
  await setStatus(pod, succeeds ? "Succeeded" : "Failed", { ready: false, state }, []);
}

async function setStatus(
  { metadata, spec }: Pod,
  phase: string,
  container: object,
  conditions: readonly object[],
): Promise<void> {
  const { name, image } = spec.containers[0];
  await api(`${PODS}/${metadata.name}/status`, {
    status: { phase, conditions, containerStatuses: [{ name, image, ...container }] },
  });
}
