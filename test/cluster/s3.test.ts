/** Object storage against SeaweedFS, through a proxy that breaks chosen requests. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import * as fs from "node:fs";
import { createServer, type IncomingMessage, request } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { connectTxn } from "../../client/index.ts";
import { LocalStorage } from "../../runtime/objects/local.ts";
import { bucketUrl, S3Bucket } from "../../runtime/objects/s3-bucket.ts";
import { elementsOf } from "../../runtime/objects/xml.ts";
import { PART_BYTES, type S3Options, S3Storage } from "../../runtime/objects/s3.ts";
import { type ObjectStorage, StorageError } from "../../runtime/objects/storage.ts";
import { afterRun, suite } from "../harness.ts";
import { startSmallCluster } from "../rig/server/small-cluster.ts";
import { type Running, startCommand, until } from "../rig/cluster/backup-command.ts";
import { type Seaweed, startSeaweed } from "../rig/cluster/seaweed.ts";

const test = suite("object storage");

const root = fs.mkdtempSync(join(tmpdir(), "rutile-objects-"));
afterRun(() => fs.rmSync(root, { recursive: true }));

type Fault = "cut request" | "lose reply" | "cut reply" | "stall" | "slow down" | "redirect";
let faultOf: (line: string) => Fault | undefined = () => undefined;
let started: Promise<Seaweed> | undefined;

/** Its endpoint is the proxy's. */
const seaweed = (): Promise<Seaweed> => (started ??= startSeaweed().then(behindProxy));

async function behindProxy(server: Seaweed): Promise<Seaweed> {
  const proxy = createServer((incoming, outgoing) => {
    const { method, url, headers, socket } = incoming;
    const fault = faultOf(`${method} ${url}`);
    if (fault === "stall") return;
    if (fault === "slow down" || fault === "redirect") {
      const status = fault === "redirect" ? 307 : 503;
      incoming.resume().on("end", () => outgoing.writeHead(status, { location: url }).end());
      return;
    }
    const forwarded = request(`${server.endpoint}${url}`, { method, headers, agent: false });
    forwarded.on("error", () => socket.destroy());
    outgoing.on("close", () => forwarded.destroy());
    if (fault === "cut request") {
      incoming.once("data", (data: Buffer) => forwarded.write(data, () => socket.destroy()));
      return;
    }
    incoming.pipe(forwarded).on("response", (reply: IncomingMessage) => {
      outgoing.writeHead(reply.statusCode!, reply.headers);
      if (fault === "lose reply") socket.destroy();
      else if (fault !== "cut reply") reply.pipe(outgoing);
      else reply.once("data", (data: Buffer) => outgoing.write(data, () => socket.destroy()));
    });
  }).listen(0, "127.0.0.1");
  await once(proxy, "listening");
  afterRun(() => proxy.close().closeAllConnections());
  const endpoint = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  return { ...server, endpoint, env: { ...server.env, AWS_ENDPOINT_URL_S3: endpoint } };
}

/** Each fault happens once, in order, to the next request that matches. Returns those to come. */
function inject(...faults: (readonly [RegExp, Fault])[]): readonly unknown[] {
  faultOf = (line) => (faults[0]?.[0].test(line) ? faults.shift()![1] : undefined);
  return faults;
}

const bucketAt = async (prefix: string, options?: Partial<S3Options>): Promise<S3Storage> =>
  new S3Storage({ ...(await seaweed()), prefix, ...options });

async function fails(work: Promise<unknown>, text: string | RegExp): Promise<void> {
  const error = await work.catch((thrown: unknown) => thrown);
  assert.instance(error, StorageError);
  assert.match((error as Error).message, text, (error as Error).message);
}

async function checkContract(storage: ObjectStorage): Promise<void> {
  const [name, bytes] = ["1/a b+c&d%20é(!).sst", Uint8Array.of(1, 2, 3)];
  assert.equal([await storage.list(), await storage.read(name, 9)], [[], undefined]);
  await storage.write(name, Uint8Array.of(9));
  await storage.write(name, bytes);
  await storage.write(name, bytes, { exclusive: true });
  await fails(storage.write(name, Uint8Array.of(1), { exclusive: true }), "another process");
  await storage.write("empty", new Uint8Array(0));
  for (const most of [0, 2, 9]) assert.equal(await storage.read(name, most), bytes.slice(0, most));
  assert.equal(await storage.read("empty", 9), new Uint8Array(0));
  assert.equal((await storage.list()).sort(), ["1", "empty"]);
  assert.equal(await storage.list("1"), [name.slice(2)]);
  for (let i = 0; i < 2; i++) await storage.remove(name);
  assert.is(await storage.read(name, 9), undefined);
  for (const bad of ["../x", "/x", "a/./b", "", "a\n"]) {
    await fails(storage.write(bad, bytes), "the name is not valid");
  }
}

test("a directory keeps files by name", () => checkContract(new LocalStorage(join(root, "new/a"))));

test("a bucket keeps files by name", async () => checkContract(await bucketAt("new/a b")));

test("the bucket goes into the path, or on request into a host name", () => {
  const urlOf = (endpoint: string, forcePathStyle?: boolean): string =>
    bucketUrl({ endpoint, bucket: "db", forcePathStyle });
  assert.is(urlOf("https://s3.invalid/"), "https://s3.invalid/db");
  assert.is(urlOf("https://s3.invalid:9000", false), "https://db.s3.invalid:9000");
  assert.is(urlOf("http://[::1]:9000", false), "http://[::1]:9000/db");
  for (const bad of ["", "s3.invalid:9000", "ftp://s3.invalid", "https://a:b@s3.invalid"]) {
    assert.throws(() => urlOf(bad), /must have the form/);
  }
});

test("a listing goes on after its first page", async () => {
  const storage = await bucketAt("many", { pageNames: 2 });
  const names = ["a", "b", "c", "d", "e"];
  await Promise.all(names.map((name) => storage.write(name, new Uint8Array(0))));
  const second = inject([/continuation-token/, "slow down"]);
  assert.equal([(await storage.list()).sort(), second], [names, []]);
});

test("interrupted uploads and downloads are repeated", async () => {
  const storage = await bucketAt("retried");
  const bytes = randomBytes(2 * PART_BYTES + 1);
  const left = inject(
    [/^PUT .*small/, "lose reply"],
    [/partNumber=1/, "cut request"],
    [/partNumber=2/, "slow down"],
    [/partNumber=3/, "lose reply"],
    [/^POST .*uploadId/, "lose reply"],
    [/^GET .*large/, "cut reply"],
  );
  await storage.write("small", bytes.subarray(0, 10), { exclusive: true });
  await storage.write("large", bytes, { exclusive: true });
  assert.ok(bytes.equals((await storage.read("large", 1 << 30))!));
  assert.equal(left, []);
  await fails(storage.write("large", bytes.subarray(1), { exclusive: true }), "another process");
});

test("a failed upload leaves neither a file nor parts, and a redirect is not followed", async () => {
  const aborter = new AbortController();
  const storage = await bucketAt("failed", { signal: aborter.signal });
  const bytes = new Uint8Array(PART_BYTES + 1);
  inject([/partNumber=2/, "redirect"]);
  await fails(storage.write("a", bytes), "cannot write s3://backups/failed/a: status 307");
  faultOf = (line) => (line.includes("partNumber=2") ? (aborter.abort(), "stall") : undefined);
  await fails(storage.write("a", bytes), "cancelled");
  faultOf = () => "stall";
  await fails((await bucketAt("failed", { timeoutMs: 200 })).list(), "nothing arrived for 50 ms");
  inject();
  assert.equal(await (await bucketAt("failed")).list(), []);
  const query = { uploads: "", prefix: "failed" };
  const { body } = await new S3Bucket(await seaweed()).send({ method: "GET", key: "", query });
  assert.equal(elementsOf(body, "UploadId"), []);
});

test("a backup goes to S3, survives kill -9 in an upload, and is restored", async () => {
  const { env, credentials } = await seaweed();
  const cluster = await startSmallCluster();
  const { client, close } = connectTxn(cluster.pd);
  const rutile = (line: string, variables: Record<string, string> = env): Running =>
    startCommand([...line.split(" "), "--pd", cluster.pd], root, variables);
  try {
    const [value, patient] = [randomBytes(PART_BYTES + 1), { timeoutMs: 120_000 }];
    await client.transaction((t) => t.put("k/large", value), patient);
    const left = inject([/partNumber=2/, "stall"]);
    const first = rutile("backup s3://backups/db/full --prefix k/");
    await until(first, () => left.length === 0);
    first.child.kill("SIGKILL");
    await first.ends("SIGKILL");
    await rutile("backup s3://backups/db/full --resume").ends(0, "backup in s3://backups/db/full");
    await client.transaction((t) => t.put("k/small", "1"), patient);
    await rutile("backup s3://backups/db/next --base s3://backups/db/full").ends(0, "1 transact");
    await rutile("backup local --base s3://backups/db/next").ends(0, "needs s3://backups/db/full");
    const { accessKeyId, secretAccessKey } = credentials;
    const profile = `[ops]\naws_access_key_id = ${accessKeyId}\naws_secret_access_key=${secretAccessKey}`;
    fs.writeFileSync(join(root, "keys"), `[default]\naws_access_key_id = other\n${profile}`);
    const inFile = { AWS_SHARED_CREDENTIALS_FILE: "keys", AWS_PROFILE: "ops" };
    const endpoint = `--s3-endpoint ${env["AWS_ENDPOINT_URL_S3"]}`;
    await rutile(`restore local --add-prefix r/ ${endpoint}`, inFile).ends(0, "restored 2 keys");
    assert.ok(value.equals((await (await client.snapshot()).get("r/k/large", patient))!));
    const check = "backup s3://backups/db/next --verify-only";
    const outputs = await Promise.all([
      rutile(check, { ...env, AWS_SECRET_ACCESS_KEY: "hidden" }).ends(4, "SignatureDoesNotMatch"),
      rutile(check, { ...env, AWS_ACCESS_KEY_ID: "hidden" }).ends(4, "InvalidAccessKeyId"),
      rutile(check, { ...env, AWS_SESSION_TOKEN: "hidden\n" }).ends(2, "printable ASCII"),
      rutile(check, {}).ends(2, "S3 needs an endpoint"),
      rutile(`${check} ${endpoint}`, {}).ends(2, "no S3 credentials"),
      rutile("restore s3://backups/db?secret-access-key=hidden").ends(2, "takes no parameters"),
      rutile("backup s3://absent/db").ends(4, "NoSuchBucket"),
    ]);
    assert.not.match(outputs.join(), /hidden|rutile-test-/);
  } finally {
    close();
    await cluster.stop();
  }
});

test.run();
