/**
 * Kubernetes' API server, etcd and StatefulSet controller on loopback, for a script of
 * `runIsolated`, which has no other network. There is no kubelet.
 */
import { execFile, execFileSync } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { delimiter, join } from "node:path";
import { json } from "node:stream/consumers";
import { promisify } from "node:util";
import { type ServerProcess, startProcess, waitFor } from "../../../../bench/cluster/processes.ts";

export interface Kubernetes {
  /** Makes `kubectl` the server's own, and points it there. */
  readonly env: NodeJS.ProcessEnv;
  /** Resolves to the standard output. */
  readonly kubectl: (...args: string[]) => Promise<string>;
  /** Reads the path, or merges `patch` into it. A missing or replaced object is no error. */
  readonly api: <T>(path: string, patch?: object) => Promise<T>;
}

const SERVER = "https://127.0.0.1:6443";
const ETCD = "http://127.0.0.1:2379";
const ETCD_PEER = "http://127.0.0.1:2380";
const TOKEN = "test-token";

/** `programs` is the directory with kube-apiserver, kube-controller-manager and kubectl. */
export async function startKubernetes(
  directory: string,
  programs: string,
  etcd: string,
): Promise<Kubernetes> {
  const pathOf = (name: string): string => join(directory, name);
  const certificate = pathOf("certs/apiserver.crt");
  const started: { process: ServerProcess; log: string }[] = [];
  const start = (name: string, file: string, values: Record<string, string>): void => {
    const args = Object.entries(values).map(([flag, value]) => `--${flag}=${value}`);
    const log = pathOf(`${name}.log`);
    started.push({ process: startProcess({ name, file, args, log }), log });
  };
  const api = async <T>(path: string, patch?: object): Promise<T> => {
    const options = {
      method: patch === undefined ? "GET" : "PATCH",
      ca: readFileSync(certificate),
      headers: { authorization: `Bearer ${TOKEN}`, "content-type": "application/merge-patch+json" },
    };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request(SERVER + path, options, resolve)
        .on("error", reject)
        .end(JSON.stringify(patch));
    });
    const body = await json(response);
    if (![200, 404, 409].includes(response.statusCode!)) throw new Error(JSON.stringify(body));
    return body as T;
  };
  const exists = (path: string): Promise<void> =>
    waitFor(
      path,
      180_000,
      async () => (await api<{ kind: string }>(path)).kind !== "Status",
      started,
    );

  execFileSync("ip", ["link", "set", "lo", "up"]);
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  writeFileSync(pathOf("key.pem"), privateKey.export({ type: "sec1", format: "pem" }));
  writeFileSync(pathOf("tokens.csv"), `${TOKEN},admin,1,system:masters\n`);
  const kubeconfig = {
    apiVersion: "v1",
    kind: "Config",
    clusters: [{ name: "test", cluster: { server: SERVER, "certificate-authority": certificate } }],
    users: [{ name: "test", user: { token: TOKEN } }],
    contexts: [{ name: "test", context: { cluster: "test", user: "test" } }],
    "current-context": "test",
  };
  writeFileSync(pathOf("kubeconfig"), JSON.stringify(kubeconfig));

  start("etcd", etcd, {
    "data-dir": pathOf("etcd"),
    "listen-client-urls": ETCD,
    "advertise-client-urls": ETCD,
    "listen-peer-urls": ETCD_PEER,
    "initial-advertise-peer-urls": ETCD_PEER,
    "initial-cluster": `default=${ETCD_PEER}`,
  });
  start("kube-apiserver", join(programs, "kube-apiserver"), {
    "etcd-servers": ETCD,
    "cert-dir": pathOf("certs"),
    "bind-address": "127.0.0.1",
    "advertise-address": "127.0.0.1",
    "endpoint-reconciler-type": "none",
    "service-account-key-file": pathOf("key.pem"),
    "service-account-signing-key-file": pathOf("key.pem"),
    "service-account-issuer": "test",
    "token-auth-file": pathOf("tokens.csv"),
    "service-cluster-ip-range": "10.96.0.0/24",
  });
  await exists("/api/v1/namespaces/default/services/kubernetes");
  start("kube-controller-manager", join(programs, "kube-controller-manager"), {
    kubeconfig: pathOf("kubeconfig"),
    controllers: "statefulset,serviceaccount",
    "leader-elect": "false",
    "secure-port": "0",
  });
  await exists("/api/v1/namespaces/default/serviceaccounts/default");

  const env = {
    PATH: programs + delimiter + process.env["PATH"],
    HOME: directory,
    KUBECONFIG: pathOf("kubeconfig"),
  };
  const kubectl = async (...args: string[]): Promise<string> =>
    (await promisify(execFile)("kubectl", args, { env })).stdout;
  return { env, kubectl, api };
}
