/** Object storage during outages, with replies that confirm nothing, and with rival writers. */
import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, promises, rmSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { directoryAt } from "../../../cli/backup/locations.ts";
import { currentCredentials } from "../../../runtime/objects/credentials.ts";
import { LocalStorage } from "../../../runtime/objects/local.ts";
import { bucketUrl } from "../../../runtime/objects/s3-bucket.ts";
import { elementsOf } from "../../../runtime/objects/xml.ts";
import { PART_BYTES } from "../../../runtime/objects/s3.ts";
import { afterRun, suite } from "../../harness.ts";
import { failure, FakeS3 } from "../../rig/objects/fake-s3.ts";
import { IS_WINDOWS } from "../../rig/systems/needs.ts";

const test = suite("objects/storage");

const root = mkdtempSync(join(tmpdir(), "rutile-objects-"));
afterRun(() => rmSync(root, { recursive: true }));

const [ONE, TWO] = [Buffer.from("one"), Buffer.from("two")];
const LARGE = Buffer.alloc(PART_BYTES + 1, 7);
const EXCLUSIVE = { exclusive: true };

const outcomeOf = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => "ok",
    (error: unknown) => (error as Error).message,
  );

function writeKeys(name: string, id: string): NodeJS.ProcessEnv {
  const path = join(root, name);
  writeFileSync(path, `[default]\naws_access_key_id = ${id}\naws_secret_access_key = hidden\n`);
  return { AWS_SHARED_CREDENTIALS_FILE: path };
}

test("only an endpoint that has never answered this process is given up early", async () => {
  const [s3, other] = [await FakeS3.start(), await FakeS3.start()];
  for (const one of [s3, other]) one.answer(/./, "drop", "drop", "drop");
  const first = [s3.open({ onOutage: () => undefined }), other.open({ isEndpointKnown: true })];
  const outcomes = await Promise.all(first.map((storage) => outcomeOf(storage.list())));
  assert.match(outcomes.join(), /no reply from .* \(attempt 3\),ok$/);
  await s3.open().list();
  const left = s3.answer(/./, "drop", "drop", "drop");
  await s3.open().write("a", ONE);
  assert.equal([left, s3.objects.get("a")], [[], ONE]);
});

test("with onOutage, retries outlast the timeout, use new credentials and can be cancelled", async () => {
  const s3 = await FakeS3.start();
  await s3.open().list();
  s3.intercept = ({ headers }) => (headers.authorization!.includes("=new/") ? undefined : "drop");
  assert.match(await outcomeOf(s3.open({ timeoutMs: 50 }).list()), "(attempt 1)");
  const credentials = currentCredentials(writeKeys("renewed", "old"));
  const problems: string[] = [];
  const onOutage = (problem: string): void => {
    if (problems.push(problem) === 1) rmSync(join(root, "renewed"));
    else writeKeys("renewed", "new");
  };
  await s3.open({ timeoutMs: 200, credentials, onOutage }).write("a", ONE);
  assert.equal(s3.objects.get("a"), ONE);
  assert.match(problems[1]!, /^no reply from /);
  const stop = new AbortController();
  const stopped = s3.open({ timeoutMs: 50, onOutage: () => stop.abort(), signal: stop.signal });
  assert.match(await outcomeOf(stopped.list()), "the request was cancelled");
});

test("the log of --follow outlasts --timeout, and the command warns", async () => {
  const s3 = await FakeS3.start();
  await s3.open().list();
  const [{ env }, error, warnings] = [process, console.error.bind(console), [] as string[]];
  process.env = writeKeys("follow", "id");
  console.error = (line: string) => warnings.push(line);
  try {
    const flags = { timeout: 100, s3Endpoint: s3.endpoint, follow: true } as const;
    const directory = directoryAt("s3://db/live", flags, new AbortController().signal);
    s3.answer(
      /^PUT .*1\.log/,
      "drop",
      failure(503, "SlowDown"),
      failure(400, "ThrottlingException"),
    );
    await directory.folder("log").write("1.log", ONE);
  } finally {
    [process.env, console.error] = [env, error];
  }
  assert.equal(s3.objects.get("live/log/1.log"), ONE);
  assert.match(warnings.join("\n"), /S3: no reply from .*; trying again/);
});

test("a reply with status 200 is not enough for a write", async () => {
  const s3 = await FakeS3.start();
  for (const [pattern, bytes, answer] of [
    [/^POST .*uploadId/, LARGE, [200, '<?xml version="1.0"?>\n  ']],
    [/^PUT/, ONE, failure(200, "InternalError")],
    [/^PUT/, TWO, [200, "<html>maintenance</html>"]],
  ] as const) {
    const left = s3.answer(pattern, answer);
    await s3.open().write("a", bytes);
    assert.ok(left.length === 0 && bytes.equals(s3.objects.get("a")!));
  }
  s3.intercept = ({ line }) => (line.startsWith("PUT") ? [200, ""] : undefined);
  assert.match(await outcomeOf(s3.open().write("b", ONE)), "the server did not store it");
});

test("an upload that the server has dropped begins again, and each body has its MD5", async () => {
  const s3 = await FakeS3.start();
  const wrong: string[] = [];
  s3.intercept = ({ line, headers, body }) => {
    if (line.endsWith("partNumber=2&uploadId=1")) s3.uploads.clear();
    if (!line.startsWith("PUT")) return;
    const md5 = createHash("md5").update(body).digest("base64");
    if (headers["content-md5"] !== md5) wrong.push(line);
  };
  await s3.open().write("large", LARGE, EXCLUSIVE);
  await s3.open().write("small", ONE);
  assert.ok(LARGE.equals(s3.objects.get("large")!));
  assert.equal([wrong, s3.uploads.size], [[], 0]);
});

for (const conditions of ["enforced", "ignored", "refused"] as const) {
  test(`one of several writers wins where If-None-Match is ${conditions}`, async () => {
    const s3 = Object.assign(await FakeS3.start(), { conditions });
    const write = (bytes: Buffer): Promise<string> =>
      outcomeOf(s3.open().write("log/a", bytes, EXCLUSIVE));
    const bodies = [ONE, TWO, Buffer.from("three")];
    const outcomes = await Promise.all(bodies.map(write));
    assert.equal([...s3.objects], [["log/a", bodies[outcomes.indexOf("ok")]]]);
    assert.is(outcomes.filter((one) => one.endsWith("another process has written it")).length, 2);
    s3.objects.clear();
    const left = s3.answer(/^PUT \/db\/log\/a/, "lose reply");
    assert.equal([await write(ONE), left], ["ok", []], "a writer knows its own object");
  });
}

test("without conditional writes, a retry replaces nothing and an abandoned lock ends", async () => {
  const s3 = await FakeS3.start();
  s3.conditions = "ignored";
  let lock = "";
  s3.intercept = ({ line }) => {
    if (line !== "PUT /db/a") return undefined;
    [lock = ""] = s3.objects.keys();
    s3.objects.set("a", TWO);
    return "drop";
  };
  assert.match(await outcomeOf(s3.open().write("a", ONE, EXCLUSIVE)), "another process");
  assert.match(lock, /^lock\.[0-9a-f]+\.\d+\.\d+$/);
  s3.intercept = () => undefined;
  s3.objects.clear();
  s3.objects.set(lock, ONE);
  await s3.open({ timeoutMs: 400, onOutage: () => undefined }).write("a", ONE, EXCLUSIVE);
  assert.equal(s3.objects.get("a"), ONE);
  assert.not.ok(s3.objects.has(lock));
});

test("a part of a file is read, and its size", async () => {
  const s3 = await FakeS3.start();
  for (const storage of [s3.open(), new LocalStorage(join(root, "parts"))]) {
    await storage.write("a", Uint8Array.of(1, 2, 3, 4));
    await storage.write("empty", new Uint8Array(0));
    const parts = await Promise.all([1, 3, 4, 9].map((offset) => storage.read("a", 2, offset)));
    assert.equal(parts.map(String), ["2,3", "4", "", ""]);
    const sizes = await Promise.all(["a", "empty", "absent"].map((name) => storage.size(name)));
    assert.equal(sizes, [4, 0, undefined]);
  }
  s3.answer(/^GET/, [200, "whole"]);
  assert.match(await outcomeOf(s3.open().read("a", 2, 1)), "does not serve ranges");
});

test("a local write syncs its file and the path to it, and fails with any of these syncs", async () => {
  const { open } = promises;
  const [base, folder] = [join(root, "synced"), join(root, "synced/1")];
  mkdirSync(folder, { recursive: true });
  let failing = "";
  promises.open = async (path, ...rest) => {
    const file = await open(path, ...rest);
    if (path === failing) file.sync = () => Promise.reject(new Error("the sync failed"));
    return file;
  };
  syncBuiltinESMExports();
  try {
    // Windows syncs no directory.
    for (failing of [join(folder, "a.tmp"), ...(IS_WINDOWS ? [] : [folder, base, root])]) {
      const outcome = await outcomeOf(new LocalStorage(base).write("1/a", ONE));
      assert.match(outcome, "the sync failed", failing);
    }
  } finally {
    promises.open = open;
    syncBuiltinESMExports();
  }
});

test("a bucket stays in the path if a host name or its certificate cannot hold it", () => {
  const urlOf = (endpoint: string, bucket: string): string =>
    bucketUrl({ endpoint, bucket, forcePathStyle: false });
  assert.is(urlOf("https://s3.invalid", "a.example.com"), "https://s3.invalid/a.example.com");
  assert.is(urlOf("http://s3.invalid", "a.example.com"), "http://a.example.com.s3.invalid");
  assert.is(urlOf("http://s3.invalid", "Backups"), "http://s3.invalid/Backups");
});

test("the credentials file is read as people save it, or the error names the cause", async () => {
  const path = join(root, "saved");
  const found = async (id: string, encoding: BufferEncoding = "utf8") => {
    const text = `\uFEFF[a.b] # first\r\n${id}\r\n  aws_secret_access_key = a/b+c==\r\n[a]\r\n`;
    writeFileSync(path, text, encoding);
    const env = { AWS_SHARED_CREDENTIALS_FILE: path, AWS_CONFIG_FILE: path, AWS_PROFILE: "a.b" };
    const { accessKeyId, secretAccessKey } = await currentCredentials(env)();
    return `${accessKeyId} ${secretAccessKey}`;
  };
  for (const encoding of ["utf8", "utf16le"] as const)
    assert.is(await found("aws_access_key_id=id ; a comment", encoding), "id a/b+c==");
  for (const id of ['"id"', "'id'"])
    assert.match(await found(`aws_access_key_id = ${id}`).catch(String), "remove the quotes");
  assert.match(await found("AWS_ACCESS_KEY_ID=id").catch(String), "in lower case");
});

test("texts of a reply keep their entities' characters and their spaces", () => {
  const xml = "<R><Key> a&amp;b&#233; </Key><Key>&#x1;</Key><Key><![CDATA[<c>]]></Key><Key>cut";
  assert.equal(elementsOf(xml, "Key"), [" a&bé ", "&#x1;", "<c>"]);
  assert.equal(elementsOf("upstream <b>error", "Code"), []);
});

test.run();
