/** The certificates of `rutile cert`, as OpenSSL's strict verifier sees them. */
import { spawnSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import {
  chmodSync,
  chownSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import {
  authorityHasKeyIdentifier,
  createAuthority,
  issue,
} from "../../../server/certificates/authority.ts";
import { afterRun, skip, suite } from "../../harness.ts";
import { certify } from "../../rig/runtime/certificates.ts";

const test = suite("server/certificates");
const HOSTS = ["a.example", "127.0.0.1", "::1", "fd00::1:a", "::ffff:10.0.0.1"];
const NODE = { name: "n", commonName: "n", hosts: HOSTS, days: 36_500, replace: false };

function newDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), "rutile-cert-"));
  afterRun(() => rmSync(directory, { recursive: true }));
  return directory;
}

function openssl(cwd: string, command: string): string {
  // macOS has LibreSSL under this name.
  if (!String(spawnSync("openssl", ["version"]).stdout).startsWith("OpenSSL"))
    skip("OpenSSL is not installed");
  const { stdout, stderr } = spawnSync("openssl", command.split(" "), { cwd });
  return `${String(stdout)}${String(stderr)}`;
}

const STRICT = "verify -x509_strict -CAfile ca.pem";
const REQUEST =
  "req -x509 -nodes -utf8 -subj /C=DE/O=Müller+OU=IT/CN=Example -addext keyUsage=critical,keyCertSign -keyout ca-key.pem -out ca.pem -newkey";

const read = (path: string): X509Certificate => new X509Certificate(readFileSync(path));

test("the certificates of a new authority pass strict verification, for their hosts", async () => {
  const directory = newDirectory();
  await createAuthority(directory, 36_500);
  const node = read((await issue(directory, NODE)).cert);
  await issue(directory, { ...NODE, name: "c", hosts: [] });
  assert.is(node.checkHost("a.example"), "a.example");
  for (const ip of HOSTS.slice(1)) assert.is(node.checkIP(ip), ip);
  assert.is(openssl(directory, `${STRICT} -purpose sslserver n.pem`), "n.pem: OK\n");
  assert.is(openssl(directory, `${STRICT} -purpose sslclient c.pem`), "c.pem: OK\n");
  assert.match(
    openssl(directory, `${STRICT} -purpose sslserver c.pem`),
    /unsu\w+ certificate purpose/,
  );
  assert.ok(await authorityHasKeyIdentifier(directory));
});

test("another's RSA or EC authority signs, and its name keeps its encoding", async () => {
  const curve = "ec -pkeyopt ec_paramgen_curve:";
  for (const key of ["rsa:2048", `${curve}P-256`, `${curve}P-384`, `${curve}P-521`]) {
    const directory = newDirectory();
    openssl(directory, `${REQUEST} ${key}`);
    await issue(directory, NODE);
    assert.is(openssl(directory, `${STRICT} n.pem`), "n.pem: OK\n", key);
    const der = (file: string): string =>
      openssl(
        directory,
        `x509 -noout -issuer -nameopt dump_all,dump_der,sep_multiline -in ${file}`,
      );
    assert.match(der("ca.pem"), "CN=#0C07");
    assert.is(der("n.pem"), der("ca.pem"));
  }
});

test("an authority with another kind of key is refused with that kind", async () => {
  const directory = newDirectory();
  openssl(directory, `${REQUEST} ed25519`);
  assert.match(
    await issue(directory, NODE).then(() => "issued", String),
    /must be RSA.*not ed25519/,
  );
});

test("an authority as release 0.3.0 made it, without a key identifier, still signs", async () => {
  const directory = newDirectory();
  const pems = await certify("Rutile CA 01234567");
  writeFileSync(join(directory, "ca.pem"), pems.cert);
  writeFileSync(join(directory, "ca-key.pem"), pems.private);
  await issue(directory, NODE);
  assert.is(openssl(directory, "verify -CAfile ca.pem n.pem"), "n.pem: OK\n");
  assert.not(await authorityHasKeyIdentifier(directory));
});

test("a renewal keeps the owner and the mode of the key", async () => {
  const directory = newDirectory();
  await createAuthority(directory, 1);
  const { key } = await issue(directory, NODE);
  chmodSync(key, 0o640);
  // Root renews the key of a service's user.
  if (process.getuid?.() === 0) chownSync(key, 1234, 4321);
  const before = statSync(key);
  const oldKey = readFileSync(key, "utf8");
  await issue(directory, { ...NODE, replace: true });
  assert.is.not(readFileSync(key, "utf8"), oldKey);
  for (const field of ["uid", "gid", "mode"] as const)
    assert.is(statSync(key)[field], before[field]);
});

test.run();
