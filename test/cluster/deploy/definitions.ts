/** Reads the nodes that each deployment of `deploy/` starts. */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parse, parseAllDocuments } from "yaml";

export const DEPLOY: string = fileURLToPath(new URL("../../../../deploy", import.meta.url));
export const readDeployFile = (path: string): string => readFileSync(join(DEPLOY, path), "utf8");

export interface NodeDefinition {
  readonly host: string;
  /** The arguments of `rutile`. */
  readonly args: readonly string[];
  /** The directory that outlives the process. */
  readonly volume: string;
  /** URLs that must answer whatever the other nodes do. */
  readonly liveness?: readonly string[];
  readonly readiness?: string;
  readonly healthCommand?: readonly string[];
}

interface Service {
  image: string;
  command: string[];
  volumes: string[];
  healthcheck: { test: string[] };
}

export function composeNodes(): NodeDefinition[] {
  assert.match(readDeployFile("Dockerfile"), /^ENTRYPOINT \["rutile"\]$/m);
  const file = parse(readDeployFile("compose.yaml"), { merge: true }) as {
    services: Record<string, Service>;
  };
  return Object.entries(file.services)
    .filter(([, { image }]) => image === "rutile")
    .map(([host, { command, volumes, healthcheck }]) => ({
      host,
      args: command,
      volume: volumes[0]!.split(":")[1]!,
      healthCommand: healthcheck.test.slice(1),
    }));
}

type Probe = { httpGet: { path: string; port: string } };

interface Container extends Record<`${"startup" | "liveness" | "readiness"}Probe`, Probe> {
  args: string[];
  env: { name: string; value?: string; valueFrom?: { fieldRef: { fieldPath: string } } }[];
  ports: { name: string; containerPort: number }[];
  volumeMounts: { mountPath: string }[];
}

interface StatefulSet {
  metadata: { name: string };
  spec: { replicas: number; serviceName: string; template: { spec: { containers: [Container] } } };
}

export function kubernetesNodes(): NodeDefinition[] {
  const { resources } = parse(readDeployFile("kubernetes/kustomization.yaml")) as {
    resources: string[];
  };
  return resources
    .flatMap((file) => parseAllDocuments(readDeployFile(`kubernetes/${file}`)))
    .filter((document) => document.get("kind") === "StatefulSet")
    .map((document) => document.toJS() as StatefulSet)
    .flatMap((set) => Array.from({ length: set.spec.replicas }, (_, i) => podOf(set, i)));
}

function podOf({ metadata, spec }: StatefulSet, ordinal: number): NodeDefinition {
  const [container] = spec.template.spec.containers;
  const pod = `${metadata.name}-${ordinal}`;
  const host = `${pod}.${spec.serviceName}.test.svc`;
  const values = new Map([
    ["metadata.name", pod],
    ["metadata.namespace", "test"],
  ]);
  const expand = (text: string): string =>
    text.replace(/\$\((.+?)\)/g, (_, name: string) => values.get(name) ?? assert.fail(name));
  for (const { name, value, valueFrom } of container.env) {
    values.set(name, expand(value ?? `$(${valueFrom?.fieldRef.fieldPath})`));
  }
  const urlOf = ({ httpGet: { path, port } }: Probe): string =>
    `http://${host}:${container.ports.find(({ name }) => name === port)?.containerPort}${path}`;
  return {
    host,
    args: container.args.map(expand),
    volume: container.volumeMounts[0]!.mountPath,
    liveness: [urlOf(container.startupProbe), urlOf(container.livenessProbe)],
    readiness: urlOf(container.readinessProbe),
  };
}

/** Also installs each host's configuration files below `directory`, edited as the manual says. */
export function systemdNodes(directory: string): NodeDefinition[] {
  return ["pd", "store"].flatMap((role) =>
    ["node1", "node2", "node3"].map((host) => {
      const config = readDeployFile(`systemd/${role}.toml`);
      const etc = join(directory, host, "etc/rutile");
      mkdirSync(etc, { recursive: true });
      writeFileSync(
        join(etc, `${role}.toml`),
        config.replace(/^((?:name|advertise).*)node1/gm, `$1${host}`),
      );
      const unit = readDeployFile(`systemd/rutile-${role}.service`);
      return {
        host,
        args: /^ExecStart=\/usr\/bin\/env rutile (.*)$/m.exec(unit)![1]!.split(" "),
        volume: `/var/lib/${/^StateDirectory=(.*)$/m.exec(unit)![1]}`,
      };
    }),
  );
}
