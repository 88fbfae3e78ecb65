/** Generated setups of S3 credentials, compared with AWS's own providers. */
import { createHash } from "node:crypto";
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { fromIni, fromNodeProviderChain } from "@aws-sdk/credential-providers";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { currentCredentials } from "../../../runtime/objects/credentials.ts";
import type { S3Credentials } from "../../../runtime/objects/storage.ts";
import { suite } from "../../harness.ts";
import { homeWith, isolated, startIssuer, printingProcess } from "../../rig/objects/aws-mocks.ts";
import { failure, FakeS3 } from "../../rig/objects/fake-s3.ts";

const test = suite("objects: credentials");

const runs = (numRuns: number) => ({ numRuns });
const oneOf = <const T>(...values: T[]): fc.Arbitrary<T> => fc.constantFrom(...values);
const keys = (id: string): string => `aws_access_key_id = ${id}\naws_secret_access_key = secret\n`;

async function outcomeOf(find: () => S3Credentials | Promise<S3Credentials>): Promise<string> {
  try {
    const { accessKeyId, secretAccessKey, sessionToken } = await find();
    return JSON.stringify([accessKeyId, secretAccessKey, sessionToken]);
  } catch (error) {
    return `refused: ${(error as Error).message}`;
  }
}

/** A copy of the module in a place from which the providers cannot be found. */
async function withoutProviders(): Promise<typeof currentCredentials> {
  const folder = homeWith({ "package.json": '{ "type": "module" }' });
  for (const name of ["objects", "problem.js", "text-file.js"])
    cpSync(new URL(`../../../runtime/${name}`, import.meta.url), join(folder, name), {
      recursive: true,
    });
  const url = pathToFileURL(join(folder, "objects/credentials.js")).href;
  return ((await import(url)) as { currentCredentials: typeof currentCredentials })
    .currentCredentials;
}

test("keys that AWS's provider finds in the files are read as it reads them", async () => {
  const value = fc.string({
    unit: oneOf(..."ab#; \t=\"'\\[]/+".split("")),
    minLength: 1,
    maxLength: 6,
  });
  const setting = (name: string, values: fc.Arbitrary<string>) =>
    fc
      .tuple(oneOf("", "", "", " "), oneOf("=", " = "), values)
      .map(([indent, sign, text]) => indent + name + sign + text);
  const id = setting(
    "aws_access_key_id",
    value.map((text) => `id${text}`),
  );
  const secret = setting("aws_secret_access_key", value);
  const other = fc.oneof(
    id,
    secret,
    setting("aws_session_token", value),
    oneOf("s3 =", "# a", "", "a", "AWS_SESSION_TOKEN=a"),
  );
  const header = oneOf(
    "[default]",
    "[default]",
    "[a.b] ; c",
    "[profile a.b]",
    '[profile "a.b"]',
    "[profile default]",
    " [a.b]",
    "[ default ]",
    "[default]#",
    "[x a.b]",
  );
  const section = fc.tuple(
    header,
    fc.array(other, { maxLength: 2 }),
    id,
    secret,
    fc.array(other, { maxLength: 2 }),
  );
  const file = fc
    .tuple(oneOf("", "\uFEFF"), fc.array(section, { maxLength: 4 }), oneOf("\n", "\r\n"))
    .map(([mark, sections, end]) => mark + sections.flat(2).join(end));
  const bare = await withoutProviders();
  let found = 0;
  const property = fc.property(file, file, oneOf("default", "a.b"), (one, config, profile) => {
    const HOME = homeWith({ one, ".aws/config": config });
    return isolated(
      { HOME, AWS_PROFILE: profile, AWS_SHARED_CREDENTIALS_FILE: "~/one" },
      async () => {
        const expected = await outcomeOf(fromIni({ ignoreCache: true }));
        if (expected.startsWith("refused")) return;
        found += 1;
        assert.is(await outcomeOf(currentCredentials()), expected);
        assert.is(await outcomeOf(bare()), expected);
      },
    );
  });
  await fc.assert(property, runs(200));
  assert.ok(found > 50);
});

test("credentials come from the source that AWS's chain chooses, or need its package", async () => {
  const [issuer, bare] = [await startIssuer(), await withoutProviders()];
  const profile = fc.subarray(
    [
      keys("own"),
      "role_arn = role\n",
      "role_arn = role\nsource_profile = default\n",
      "role_arn = role\nsource_profile = other\n",
      "role_arn = role\ncredential_source = EcsContainer\n",
      "role_arn = role\nweb_identity_token_file = $HOME/token\n",
      printingProcess(join("$HOME", "printed")),
    ],
    { maxLength: 2 },
  );
  const variables = fc.subarray(["keys", "profile", "token", "container"] as const);
  const logger = { debug() {}, info() {}, warn() {}, error() {} };
  const property = fc.property(profile, profile, variables, (own, config, set) => {
    const HOME = homeWith({
      ".aws/credentials": `[default]\n${own.join("")}[other]\n${keys("other")}`,
      ".aws/config": `[default]\n${config.join("")}`,
      token: "jwt",
      printed: '{ "Version": 1, "AccessKeyId": "printed", "SecretAccessKey": "secret" }',
    });
    const all = {
      keys: { AWS_ACCESS_KEY_ID: "variable", AWS_SECRET_ACCESS_KEY: "secret" },
      profile: { AWS_PROFILE: "default" },
      token: { AWS_WEB_IDENTITY_TOKEN_FILE: join(HOME, "token"), AWS_ROLE_ARN: "pod" },
      container: { AWS_CONTAINER_CREDENTIALS_FULL_URI: issuer.url },
    };
    const env = Object.fromEntries(set.flatMap((name) => Object.entries(all[name])));
    return isolated(
      { HOME, AWS_REGION: "eu-west-1", AWS_ENDPOINT_URL_STS: issuer.url, ...env },
      async (withheld) => {
        const expected = await outcomeOf(fromNodeProviderChain({ ignoreCache: true, logger }));
        const [found, alone] = [await outcomeOf(currentCredentials()), await outcomeOf(bare())];
        if (!expected.startsWith("refused")) assert.is(found, expected);
        else assert.match(found, set.includes("keys") ? /^refused|"variable"/ : /^refused/);
        if (set.includes("keys")) assert.match(alone, '"variable"');
        else if (alone !== found) assert.match(alone, "npm install @aws-sdk/credential-providers");
        assert.equal(withheld, []);
      },
    );
  });
  await fc.assert(property, runs(40));
});

test("a token goes to the service that it is for, never to the general endpoint", async () => {
  const [sts, s3] = [await startIssuer(), await startIssuer()];
  const start = "https://start.invalid";
  const cache = `.aws/sso/cache/${createHash("sha1").update(start).digest("hex")}.json`;
  const expiresAt = new Date(Date.now() + 86_400_000).toISOString();
  const sources = {
    variables: "",
    identity: "role_arn = role\nweb_identity_token_file = $HOME/token\n",
    role: `role_arn = role\nsource_profile = default\n${keys("own")}`,
    sso: `sso_start_url = ${start}\nsso_region = eu-north-1\nsso_account_id = 1\nsso_role_name = a\n`,
  };
  const source = oneOf("variables", "identity", "role", "sso");
  const place = oneOf("none", "variable", "file");
  const property = fc.property(source, place, place, (kind, general, own) => {
    const endpoints =
      (general === "file" ? `endpoint_url = ${s3.url}\n` : "") +
      (own === "file" ? "services = own\n" : "");
    const HOME = homeWith({
      ".aws/config": `[default]\n${sources[kind]}${endpoints}[services own]\nsts =\n  endpoint_url = ${sts.url}\n`,
      [cache]: JSON.stringify({ accessToken: "bearer", expiresAt }),
      token: "jwt",
    });
    const env = {
      HOME,
      AWS_REGION: "eu-west-1",
      AWS_ENDPOINT_URL_S3: s3.url,
      ...(kind === "variables" && {
        AWS_WEB_IDENTITY_TOKEN_FILE: join(HOME, "token"),
        AWS_ROLE_ARN: "role",
      }),
      ...(general === "variable" && { AWS_ENDPOINT_URL: s3.url }),
      ...(own === "variable" && { AWS_ENDPOINT_URL_STS: sts.url }),
    };
    return isolated(env, async (withheld) => {
      s3.requests = 0;
      const outcome = await outcomeOf(currentCredentials());
      assert.is(s3.requests, 0, "requests to the general endpoint");
      if (kind === "sso") assert.equal(withheld, ["portal.sso.eu-north-1.amazonaws.com"]);
      else if (own === "none") assert.equal(withheld, ["sts.eu-west-1.amazonaws.com"]);
      else assert.match(outcome, '["role-for-');
    });
  });
  await fc.assert(property, runs(30));
});

test("credentials that S3 calls expired are renewed, and the request is repeated", async () => {
  const [issuer, s3] = [await startIssuer(), await FakeS3.start()];
  const source = oneOf("file", "token", "container", "process");
  const code = oneOf("ExpiredToken", "TokenRefreshRequired", "InvalidAccessKeyId");
  const [accepted, late] = [fc.integer({ min: 1, max: 5 }), fc.nat(1)];
  const property = fc.property(source, code, accepted, late, (kind, error, left, delay) => {
    const config =
      kind === "process" ? `[default]\n${printingProcess(join("$HOME", "printed"))}` : "";
    const HOME = homeWith({ token: "jwt", ".aws/config": config });
    const issue = (id: string): void => {
      issuer.suffix = id;
      const printed = {
        Version: 1,
        AccessKeyId: id,
        SecretAccessKey: "secret",
        SessionToken: "session",
      };
      writeFileSync(join(HOME, "printed"), JSON.stringify(printed));
      if (kind === "file")
        writeFileSync(
          join(HOME, ".aws/credentials"),
          `[default]\n${keys(id)}aws_session_token = session`,
        );
    };
    const env = {
      HOME,
      AWS_ENDPOINT_URL_STS: issuer.url,
      ...(kind === "token" && {
        AWS_WEB_IDENTITY_TOKEN_FILE: join(HOME, "token"),
        AWS_ROLE_ARN: "role",
      }),
      ...(kind === "container" && { AWS_CONTAINER_CREDENTIALS_FULL_URI: issuer.url }),
    };
    issue("old");
    s3.objects.clear();
    s3.intercept = ({ headers }) => {
      if (headers.authorization!.includes("new/") || left-- > 0) return undefined;
      if (delay-- === 0) issue("new");
      return failure(400, error);
    };
    return isolated(env, async () => {
      const storage = s3.open({ credentials: currentCredentials() });
      for (const name of "abcdef") await storage.write(name, Uint8Array.of(1), { exclusive: true });
      assert.equal([[...s3.objects.keys()].join(""), delay], ["abcdef", -1]);
    });
  });
  await fc.assert(property, { ...runs(8), endOnFailure: true });
});

test("expired keys end a request at once if they cannot change, and soon at a start", async () => {
  const s3 = await FakeS3.start();
  s3.intercept = () => failure(400, "ExpiredToken");
  const HOME = homeWith({ ".aws/credentials": `[default]\n${keys("own")}` });
  const list = (env: NodeJS.ProcessEnv): Promise<unknown> =>
    s3
      .open({ credentials: currentCredentials({ HOME, ...env }), onOutage() {} })
      .list()
      .catch(String);
  const fixed = { AWS_ACCESS_KEY_ID: "variable", AWS_SECRET_ACCESS_KEY: "secret" };
  assert.match(String(await list(fixed)), /ExpiredToken \(only the credentials of a role/);
  assert.match(String(await list({})), "ExpiredToken (attempt 3)");
});

test.run();
