/**
 * The examples of `docs/build/client.md` are programs of this folder: word for word the same, and
 * what they say that they print is what they print, each run by itself as a reader would run it.
 */
import { cpSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { makeCertificates } from "../../runtime/certificates.ts";
import { startSmallCluster } from "../../runtime/small-cluster.ts";
import { blocksOf, makeFolder, promisedBy, runNode } from "../../docs/examples.ts";
import { suite } from "../../harness.ts";

const test = suite("clients/examples");

const root = fileURLToPath(new URL("../../../../", import.meta.url));
const sources = join(root, "test/clients/examples");
const compiled = fileURLToPath(new URL(".", import.meta.url));
/** Where a cluster of `npm start` is found. */
const USUAL = "127.0.0.1:2379";
/** Needs a cluster of its own kind. */
const ENCRYPTED = "tls.ts";

const names = readdirSync(sources)
  .filter((name) => name.endsWith(".ts") && !name.endsWith(".test.ts"))
  .sort();

/** The program without the comment at its head. */
const programOf = (name: string): string =>
  readFileSync(join(sources, name), "utf8").replace(/^\/\*\*[\s\S]*?\*\/\n/, "");

test("the programs in docs/build/client.md are those of this folder, and all of them are there", () => {
  const blocks = blocksOf("docs/build/client.md", "ts");
  assert.equal([...blocks].sort(), names.map(programOf).sort());
});

test("each program prints what it says, and ends by itself", async () => {
  const cluster = await startSmallCluster();
  try {
    const plain = names.filter((name) => name !== ENCRYPTED);
    await Promise.all(plain.map((name) => runs(name, cluster.pd)));
  } finally {
    await cluster.stop();
  }
});

test("so does the one that needs certificates, beside which it finds them", async () => {
  const certificates = await makeCertificates();
  const { ca, cert, key } = certificates;
  const own = { "security.cert-path": cert, "security.key-path": key };
  const cluster = await startSmallCluster({
    pd: { ...own, "security.cacert-path": ca },
    tikv: { ...own, "security.ca-path": ca },
  });
  try {
    await runs(ENCRYPTED, cluster.pd, certificates.directory);
  } finally {
    await cluster.stop();
    certificates.remove();
  }
});

/** Runs the compiled program against the cluster at `pd`; the files of `beside` lie beside it. */
async function runs(name: string, pd: string, beside?: string): Promise<void> {
  const program = programOf(name);
  const folder = makeFolder();
  if (beside !== undefined) cpSync(beside, folder, { recursive: true });
  const code = readFileSync(join(compiled, name.replace(/ts$/, "js")), "utf8");
  writeFileSync(join(folder, "program.js"), code.replaceAll(USUAL, pd));
  const { status, output } = await runNode(folder, ["program.js"]);
  assert.equal(output.split("\n"), promisedBy(program), name);
  assert.is(status, 0, name);
}

test.run();
