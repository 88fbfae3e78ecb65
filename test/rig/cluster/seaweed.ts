/** SeaweedFS as an S3 server on loopback: the program that `SEAWEEDFS` names, or `weed`. */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { freePorts } from "../../../bench/cluster/ports.ts";
import { startProcess, waitFor } from "../../../bench/cluster/processes.ts";
import type { S3Credentials } from "../../../runtime/objects/storage.ts";
import { S3Bucket } from "../../../runtime/objects/s3-bucket.ts";
import { afterRun, skip } from "../../harness.ts";

export interface Seaweed {
  readonly endpoint: string;
  readonly bucket: string;
  readonly credentials: S3Credentials;
  /** The endpoint and the credentials, for a child process. */
  readonly env: Readonly<Record<string, string>>;
  stop(): Promise<void>;
}

const credentials = { accessKeyId: "rutile-test-id", secretAccessKey: "rutile-test-secret" };

export function weedProgram(): string | undefined {
  const onPath = (process.env["PATH"] ?? "").split(delimiter).map((path) => join(path, "weed"));
  return process.env["SEAWEEDFS"] ?? onPath.find((path) => existsSync(path));
}

/** Skips the test without the program. The server ends with the run, if it is not stopped. */
export async function startSeaweed(): Promise<Seaweed> {
  const file =
    weedProgram() ??
    skip("SeaweedFS is not installed: put weed on the PATH, or its path into SEAWEEDFS");
  const directory = mkdtempSync(join(tmpdir(), "rutile-s3-"));
  const [config, log] = [join(directory, "s3.json"), join(directory, "log")];
  const key = { accessKey: credentials.accessKeyId, secretKey: credentials.secretAccessKey };
  const identity = {
    name: "test",
    credentials: [key],
    actions: ["Admin", "Read", "Write", "List"],
  };
  writeFileSync(config, JSON.stringify({ identities: [identity] }));
  const ports = await freePorts(8);
  const args = [
    `-logdir=${directory}`,
    "server",
    "-s3",
    "-ip=127.0.0.1",
    "-ip.bind=127.0.0.1",
    "-master.telemetry=false",
    ...["s3", "master", "volume", "filer"].flatMap((part, i) => [
      `-${part}.port=${ports[2 * i]}`,
      `-${part}.port.grpc=${ports[2 * i + 1]}`,
    ]),
    ...["s3", "filer"].map((part) => `-${part}.localSocket=${join(directory, part)}.sock`),
    "-s3.port.iceberg=0",
    `-s3.config=${config}`,
    `-dir=${directory}`,
    "-master.volumeSizeLimitMB=256",
    "-volume.max=32",
    "-volume.minFreeSpace=0",
  ];
  const server = startProcess({ name: "SeaweedFS", file, args, log });
  const stop = async (): Promise<void> => {
    await server.kill();
    rmSync(directory, { recursive: true, force: true });
    // Sockets between its own parts, whose place cannot be chosen.
    for (const [i, part] of ["s3", "master", "volume", "filer"].entries()) {
      rmSync(`/tmp/seaweedfs-${part}-grpc-${ports[2 * i + 1]}.sock`, { force: true });
    }
  };
  afterRun(stop);
  const place = { endpoint: `http://127.0.0.1:${ports[0]}`, bucket: "backups", credentials };
  const bucket = new S3Bucket(place);
  const isReady = async (): Promise<boolean> => {
    await bucket.send({ method: "PUT", key: "" }, "BucketAlreadyOwnedByYou", "BucketAlreadyExists");
    await bucket.send({ method: "PUT", key: "ready", body: Uint8Array.of(1) });
    return true;
  };
  await waitFor("SeaweedFS stores an object", 120_000, isReady, [{ process: server, log }]);
  const env = {
    AWS_ENDPOINT_URL_S3: place.endpoint,
    AWS_ACCESS_KEY_ID: credentials.accessKeyId,
    AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
    AWS_SESSION_TOKEN: "",
  };
  return { ...place, env, stop };
}
