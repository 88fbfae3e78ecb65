/** The TypeScript programs of these pages compile, run, and print what they say. */
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import { makeCertificates } from "../../rig/runtime/certificates.ts";
import { startSmallCluster } from "../../rig/server/small-cluster.ts";
import {
  blocksOf,
  compileFiles,
  makeFolder,
  promisedBy,
  runNode,
} from "../../rig/docs/examples.ts";

const test = suite("programs of the documentation");

/** Their programs run embedded. */
const PAGES = [
  "docs/reference/schemas.md",
  "docs/start/install.md",
  "docs/build/recipes.md",
  "docs/build/isolation.md",
  "docs/build/watch.md",
  "docs/build/typed-data.md",
  "docs/build/embedded.md",
];
/** Their programs connect to a cluster. */
const CLUSTER_PAGES = ["docs/build/client.md", "docs/build/raw.md", "docs/build/connections.md"];
const STRICTER = ["--exactOptionalPropertyTypes", "--noUncheckedIndexedAccess", "--noUnusedLocals"];
/** Where a cluster of `npm start` is found. */
const USUAL_PD = "127.0.0.1:2379";

interface Program {
  readonly name: string;
  readonly text: string;
  /** Has it as `example.ts` and `example.js`. */
  readonly folder: string;
}

async function compile(pages: readonly string[], options: readonly string[]): Promise<Program[]> {
  const programs = pages.flatMap((page) => {
    // Blocks that name their file belong together, and `test/rig/package/dev-server.ts` runs them.
    const blocks = blocksOf(page, "ts").filter((text) => !/^\/\/ \w+\.ts\n/.test(text));
    assert.ok(blocks.length > 0, page);
    return blocks.map((text, index) => {
      const folder = makeFolder();
      writeFileSync(join(folder, "example.ts"), text);
      return { name: `${page}, program ${index + 1}`, text, folder };
    });
  });
  const files = programs.map(({ folder }) => join(folder, "example.ts"));
  assert.equal(await compileFiles(files, options), { status: 0, output: "" });
  return programs;
}

test("each program of the client's pages prints what it says on a cluster, and ends", async () => {
  const programs = await compile(CLUSTER_PAGES, STRICTER);
  const certificates = await makeCertificates();
  const { ca, cert, key, directory } = certificates;
  const own = { "security.cert-path": cert, "security.key-path": key };
  const secure = {
    pd: { ...own, "security.cacert-path": ca },
    tikv: { ...own, "security.ca-path": ca },
  };
  const run = async ({ name, text, folder }: Program, pd: string): Promise<void> => {
    cpSync(directory, folder, { recursive: true });
    const file = join(folder, "example.js");
    writeFileSync(file, readFileSync(file, "utf8").replaceAll(USUAL_PD, pd));
    const output = promisedBy(text).join("\n");
    assert.equal(await runNode(folder, [file]), { status: 0, output }, name);
  };
  try {
    for (const usesTls of [false, true]) {
      const some = programs.filter(({ text }) => text.includes(`https://${USUAL_PD}`) === usesTls);
      assert.ok(some.length > 0);
      const cluster = await startSmallCluster(usesTls ? secure : {});
      await Promise.all(some.map((one) => run(one, cluster.pd))).finally(() => cluster.stop());
    }
  } finally {
    certificates.remove();
  }
});

test("each program passes strict TypeScript, and prints what its comments say", async () => {
  const programs = await compile(PAGES, []);
  for (const { name, text, folder } of programs) {
    const outcome = await runNode(folder, ["example.js"]);
    assert.equal(outcome, { status: 0, output: promisedBy(text).join("\n") }, name);
    const isOnCluster = /expireInMs|tracingChannel/.test(text);
    if (isOnCluster || name.includes("recipes.md"))
      await printsInOtherModes(name, folder, outcome.output, isOnCluster);
  }
});

/** Runs a compiled program that opens an embedded database simulated, and perhaps on a cluster. */
async function printsInOtherModes(
  name: string,
  folder: string,
  output: string,
  isOnCluster: boolean,
): Promise<void> {
  const lines = readFileSync(join(folder, "example.js"), "utf8").split("\n");
  const [imports, body] = [true, false].map((isImport) =>
    lines.filter((line) => line.startsWith("import ") === isImport).join("\n"),
  ) as [string, string];
  const cluster = isOnCluster ? await startSmallCluster() : undefined;
  const connected = body.replace(/await open\(.*\)/, `connectTxn("${cluster?.pd}")`);
  assert.is.not(connected, body, name);
  const options = `{ seed: 1, faults: [], ambient: "simulate" }`;
  const modes = {
    ...(cluster && { cluster: `import { connectTxn } from "rutile/client";\n${connected}` }),
    simulated: `import { simulate } from "rutile/sim";\nawait simulate(async () => {${body}\n}, ${options});`,
  };
  try {
    for (const [mode, program] of Object.entries(modes)) {
      writeFileSync(join(folder, `${mode}.js`), `${imports}\n${program}`);
      assert.equal(
        await runNode(folder, [`${mode}.js`]),
        { status: 0, output },
        `${name}, ${mode}`,
      );
    }
  } finally {
    await cluster?.stop();
  }
}

test.run();
