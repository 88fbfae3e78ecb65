/** Reads the nodes that each deployment of `deploy/` starts. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parse, parseAllDocuments } from "yaml";

export const DEPLOY: string = fileURLToPath(new URL("../../../../../deploy", import.meta.url));
export const readDeployFile = (path: string): string => readFileSync(join(DEPLOY, path), "utf8");

type Texts = Readonly<Record<string, string>>;

export interface NodeDefinition {
  readonly host: string;
  /** The arguments of `rutile`. */
  readonly args: readonly string[];
  readonly env: Texts;
  /** The content of the files that are mounted or installed, by path. */
  readonly files: Texts;
  /** The directory that outlives the process. */
  readonly volume: string;
  /** Commands that must succeed whatever the other nodes do. */
  readonly liveness?: readonly (readonly string[])[];
  readonly readiness?: readonly string[];
}

/** Runs `certs.sh` in `directory`. Its `kubectl` only records the calls. */
function makeCertificates(directory: string, ...args: string[]): void {
  const tools = join(directory, "tools");
  mkdirSync(tools, { recursive: true });
  const script = '#!/bin/sh\necho "$*" >>kubectl.calls; [ "$1" != apply ] || cat';
  writeFileSync(join(tools, "kubectl"), script, { mode: 0o755 });
  const env = { PATH: `${tools}:${process.env["PATH"]}` };
  execFileSync(join(DEPLOY, "certs.sh"), args, { cwd: directory, env });
}

/** The three files of the nodes' certificate in `source`, as they appear in `target`. */
const certificates = (source: string, target: string, name = "node"): Texts =>
  Object.fromEntries(
    ["ca.pem", "node.pem", "node-key.pem"].map((file) => [
      join(target, file),
      readFileSync(join(source, file.replace("node", name)), "utf8"),
    ]),
  );

/** Writes the node's files below `root`, and returns the node with its paths moved there. */
export function install(node: NodeDefinition, root: string): NodeDefinition {
  const move = (text: string): string => text.replaceAll(/\/(etc|var\/lib)\/rutile/g, `${root}$&`);
  mkdirSync(move(node.volume), { recursive: true });
  for (const [path, content] of Object.entries(node.files)) {
    mkdirSync(join(move(path), ".."), { recursive: true });
    writeFileSync(move(path), move(content));
  }
  const env = Object.entries(node.env).map(([name, value]) => [name, move(value)] as const);
  return { ...node, args: node.args.map(move), env: Object.fromEntries(env) };
}

interface Service {
  image?: string;
  command: string[];
  environment: Texts;
  volumes: [string, ...(string | { source: string; target: string })[]];
  healthcheck: { test: string[] };
}

export function composeNodes(directory: string, name = "compose.yaml"): NodeDefinition[] {
  assert.match(readDeployFile("Dockerfile"), /^ENTRYPOINT \["rutile"\]$/m);
  assert.match(readDeployFile("Dockerfile"), /^COPY .*deploy\/probe.mjs \/opt\/rutile\/$/m);
  if (name === "compose.yaml") makeCertificates(directory, "compose");
  const file = parse(readDeployFile(name), { merge: true }) as {
    services: Record<string, Service>;
  };
  const filesOf = (mount: Service["volumes"][number]): Texts => {
    if (typeof mount !== "string")
      return certificates(resolve(directory, "deploy", mount.source), mount.target);
    const [source, target] = mount.split(":") as [string, string];
    return { [target]: readDeployFile(source) };
  };
  return Object.entries(file.services)
    .filter(([, { image }]) => image === "rutile")
    .map(
      ([
        host,
        {
          command,
          environment,
          volumes: [data, ...mounts],
          healthcheck,
        },
      ]) => ({
        host,
        args: command,
        env: environment,
        files: Object.fromEntries(mounts.flatMap((mount) => Object.entries(filesOf(mount)))),
        volume: data.split(":")[1]!,
        readiness: healthcheck.test.slice(1),
      }),
    );
}

type Probe = { exec: { command: string[] } };

interface Container extends Record<`${"startup" | "liveness" | "readiness"}Probe`, Probe> {
  args: string[];
  env: { name: string; value?: string; valueFrom?: { fieldRef: { fieldPath: string } } }[];
  volumeMounts: { name: string; mountPath: string }[];
}

interface Manifest {
  kind: string;
  metadata: { name: string };
  data?: Texts;
  spec: { replicas: number; serviceName: string; template: { spec: { containers: [Container] } } };
}

/** `rendered` is the output of `kubectl kustomize`, for manifests that have patches. */
export function kubernetesNodes(directory: string, rendered?: string): NodeDefinition[] {
  const { resources } = parse(readDeployFile("kubernetes/kustomization.yaml")) as {
    resources: string[];
  };
  const text =
    rendered ?? resources.map((file) => readDeployFile(`kubernetes/${file}`)).join("---\n");
  const manifests = parseAllDocuments(text).map((document) => document.toJS() as Manifest);
  makeCertificates(directory, "kubernetes", "test");
  const certificate = new X509Certificate(readFileSync(join(directory, "certs/node.pem")));
  for (const name of ["rutile-pd", "rutile-pd-0.rutile-pd"])
    for (const domain of ["", ".test", ".test.svc", ".test.svc.cluster.local"])
      assert.ok(certificate.checkHost(name + domain), name + domain);
  const calls = readFileSync(join(directory, "kubectl.calls"), "utf8");
  assert.match(calls, /generic rutile-node .*ca.pem .*node.pem .*node-key.pem/);
  const { data = {} } = manifests.find(({ kind }) => kind === "ConfigMap")!;
  const filesOf = ({ name, mountPath }: Container["volumeMounts"][number]): [string, string][] =>
    name === "certs"
      ? Object.entries(certificates(join(directory, "certs"), mountPath))
      : Object.entries(data).map(([file, content]) => [join(mountPath, file), content]);
  return manifests
    .filter(({ kind }) => kind === "StatefulSet")
    .flatMap((set) => {
      const mounts = set.spec.template.spec.containers[0].volumeMounts;
      const files = Object.fromEntries(
        mounts.filter(({ name }) => name !== "data").flatMap(filesOf),
      );
      return Array.from({ length: set.spec.replicas }, (_, i) => podOf(set, i, files));
    });
}

function podOf({ metadata, spec }: Manifest, ordinal: number, files: Texts): NodeDefinition {
  const [container] = spec.template.spec.containers;
  const pod = `${metadata.name}-${ordinal}`;
  const fields: Texts = { "metadata.name": pod, "metadata.namespace": "test" };
  const env: Record<string, string> = {};
  const expand = (text: string): string =>
    text.replace(/\$\((.+?)\)/g, (_, name: string) => env[name] ?? assert.fail(name));
  for (const { name, value = "", valueFrom } of container.env)
    env[name] = valueFrom === undefined ? expand(value) : fields[valueFrom.fieldRef.fieldPath]!;
  return {
    host: `${pod}.${spec.serviceName}.test.svc`,
    args: container.args.map(expand),
    env,
    files,
    volume: container.volumeMounts.find(({ name }) => name === "data")!.mountPath,
    liveness: [container.startupProbe.exec.command, container.livenessProbe.exec.command],
    readiness: container.readinessProbe.exec.command,
  };
}

/** With each host's configuration edited as the manual says. */
export function systemdNodes(directory: string, hasTls = true): NodeDefinition[] {
  const hosts = ["node1", "node2", "node3"];
  if (hasTls) makeCertificates(directory, "systemd", ...hosts);
  return ["pd", "store"].flatMap((role) =>
    hosts.map((host) => {
      const sample = readDeployFile(`systemd/${role}.toml`);
      const config = (
        hasTls ? sample : sample.replace(/\[security].*/s, "").replaceAll("https", "http")
      ).replace(/^((?:name|advertise).*)node1/gm, `$1${host}`);
      const unit = readDeployFile(`systemd/rutile-${role}.service`);
      return {
        host,
        args: /^ExecStart=\/usr\/bin\/env rutile (.*)$/m.exec(unit)![1]!.split(" "),
        env: {},
        files: {
          [`/etc/rutile/${role}.toml`]: config,
          ...(hasTls && certificates(join(directory, "certs"), "/etc/rutile", host)),
        },
        volume: `/var/lib/${/^StateDirectory=(.*)$/m.exec(unit)![1]}`,
      };
    }),
  );
}
