/** S3 credentials of roles. Every address that AWS's providers could ask is a mock on loopback. */
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { currentCredentials, sharedCredentials } from "../../../runtime/objects/credentials.ts";
import { afterRun, suite } from "../../harness.ts";
import { FakeS3 } from "../../rig/objects/fake-s3.ts";
import { printingProcess } from "../../rig/objects/aws-mocks.ts";

const test = suite("objects: roles");

const root = mkdtempSync(join(tmpdir(), "rutile-roles-"));
afterRun(() => rmSync(root, { recursive: true }));

function fileOf(name: string, text: string): string {
  writeFileSync(join(root, name), text);
  return join(root, name);
}

interface Provider {
  readonly url: string;
  readonly paths: string[];
  isDown: boolean;
  /** Writes an object, and returns the key id that signed the request. */
  write(asksInstanceMetadata?: boolean): Promise<string>;
}

/** Serves STS, container credentials and instance metadata. Each answer has the next key id. */
async function withProvider(
  variables: (url: string) => NodeJS.ProcessEnv,
  body: (provider: Provider) => Promise<void>,
): Promise<void> {
  let issued = 0;
  const server = createServer(({ url = "", method }, response) => {
    provider.paths.push(url);
    if (provider.isDown) return void response.writeHead(500).end();
    if (url.startsWith("/latest") && !url.endsWith("/role")) return void response.end("role");
    const Expiration = new Date(Date.now() + 3_600_000).toISOString();
    const keys = { AccessKeyId: `id${++issued}`, SecretAccessKey: "s", Token: "t", Expiration };
    if (method !== "POST") return void response.end(JSON.stringify(keys));
    const fields = Object.entries({ ...keys, SessionToken: "t" }).map(
      ([k, v]) => `<${k}>${v}</${k}>`,
    );
    const name = "AssumeRoleWithWebIdentity";
    const result = `<${name}Result><Credentials>${fields.join("")}</Credentials></${name}Result>`;
    return void response.end(`<${name}Response>${result}</${name}Response>`);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const s3 = await FakeS3.start();
  let signer = "";
  s3.intercept = ({ headers }) => void (signer = /=(\w+)\//.exec(headers.authorization!)![1]!);
  const sources = [false, true].map((asks) => () => currentCredentials(process.env, asks));
  const storages = new Map<boolean, ReturnType<FakeS3["open"]>>();
  const provider: Provider = {
    url,
    paths: [],
    isDown: false,
    async write(asks = false) {
      if (!storages.has(asks))
        storages.set(asks, s3.open({ credentials: sources[Number(asks)]!(), timeoutMs: 2000 }));
      await storages.get(asks)!.write("a", Uint8Array.of(1));
      return signer;
    },
  };
  const [{ env }, now] = [process, Date.now.bind(Date)];
  const mocks = { AWS_ENDPOINT_URL_STS: url, AWS_EC2_METADATA_SERVICE_ENDPOINT: url };
  process.env = { HOME: root, ...mocks, ...variables(url) };
  try {
    await body(provider);
  } finally {
    [process.env, Date.now] = [env, now];
    server.close().closeAllConnections();
  }
}

function advanceMinutes(minutes: number): void {
  const now = Date.now.bind(Date);
  Date.now = () => now() + minutes * 60_000;
}

const failureOf = (work: Promise<unknown>) => work.then(() => "none", String);

test("web identity is exchanged once, and again before it expires", () =>
  withProvider(
    () => ({ AWS_WEB_IDENTITY_TOKEN_FILE: fileOf("token", "jwt"), AWS_ROLE_ARN: "arn:role" }),
    async (provider) => {
      assert.equal([await provider.write(), await provider.write()], ["id1", "id1"]);
      advanceMinutes(56);
      assert.is(await provider.write(), "id2");
    },
  ));

test("the requests to a store share a role's keys, and see a change of the configuration", () =>
  withProvider(
    (url) => ({
      AWS_CONTAINER_CREDENTIALS_FULL_URI: `${url}/container`,
      AWS_SHARED_CREDENTIALS_FILE: fileOf("store-keys", ""),
    }),
    async () => {
      const sourceOfRequest = sharedCredentials();
      const signer = async (): Promise<string> => (await sourceOfRequest()()).accessKeyId;
      assert.equal(await Promise.all([signer(), signer()]), ["id1", "id1"]);
      advanceMinutes(30);
      assert.is(await signer(), "id1");
      advanceMinutes(26);
      assert.is(await signer(), "id2");
      fileOf("store-keys", "[default]\naws_access_key_id = own\naws_secret_access_key = s\n");
      assert.is(await signer(), "own");
    },
  ));

test("container credentials serve through an outage of their provider, until they expire", () =>
  withProvider(
    (url) => ({ AWS_CONTAINER_CREDENTIALS_FULL_URI: `${url}/container` }),
    async (provider) => {
      assert.is(await provider.write(), "id1");
      provider.isDown = true;
      advanceMinutes(56);
      assert.is(await provider.write(), "id1");
      advanceMinutes(5);
      assert.match(await failureOf(provider.write()), "no credentials for the role");
      provider.isDown = false;
      assert.is(await provider.write(), "id2");
    },
  ));

test("a profile's credential_process is run", () => {
  const keys = fileOf("keys", '{"Version":1,"AccessKeyId":"printed","SecretAccessKey":"s"}');
  const config = fileOf("process", `[profile a]\n${printingProcess(keys)}`);
  return withProvider(
    () => ({ AWS_CONFIG_FILE: config, AWS_PROFILE: "a" }),
    async (provider) => assert.is(await provider.write(), "printed"),
  );
});

test("instance metadata is asked only with the flag, also through a profile", async () => {
  await withProvider(
    () => ({}),
    async (provider) => {
      assert.match(await failureOf(provider.write()), "no S3 credentials");
      assert.equal(provider.paths, []);
      assert.is(await provider.write(true), "id1");
    },
  );
  const source = "[profile b]\nrole_arn = arn:b\ncredential_source = Ec2InstanceMetadata\n";
  const config = fileOf("chain", `[default]\nrole_arn = arn:a\nsource_profile = b\n${source}`);
  await withProvider(
    () => ({ AWS_CONFIG_FILE: config }),
    async (provider) => {
      assert.match(await failureOf(provider.write()), "needs --s3-instance-role");
      assert.equal(provider.paths, []);
    },
  );
});

test.run();
