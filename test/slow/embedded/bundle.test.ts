/** The package inside an application's bundle. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { type Identifier, type ImportSpecifier, parse } from "acorn";
import { simple } from "acorn-walk";
import { build } from "esbuild";
import * as assert from "uvu/assert";
import type { MessageCodec } from "../../../engine/protocol/codec.ts";
import type * as Client from "../../../client/index.ts";
import { ClientError } from "../../../embedded/index.ts";
import { runNode } from "../../rig/docs/examples.ts";
import { ROOT } from "../../rig/docs/pages.ts";
import { suite } from "../../harness.ts";
import { scratch, using } from "../../rig/embedded/databases.ts";

const test = suite("embedded: bundles");

/** Writes until a compaction has removed a table. */
const PROGRAM = `
import { randomBytes } from "node:crypto";
import { readdirSync } from "node:fs";
import { codecs, subspace } from "rutile/client";
import { open } from "rutile/embedded";

const blobs = subspace("blobs", { key: ["integer"], value: codecs.bytes });
const tables = () => readdirSync("data/store").filter((name) => name.startsWith("table-"));
open("data", { memoryBytes: 16 << 20 }).then(async ({ client, close }) => {
  for (let i = 0, before = []; before.every((name) => tables().includes(name)); i++) {
    before = tables();
    await blobs.put(client, [i % 2], randomBytes(400_000));
  }
  console.log((await blobs.get(client, [0])).length);
  await close();
});
`;

for (const format of ["esm", "cjs"] as const) {
  test(`a bundle in the format ${format} runs both libraries, and compacts`, async () => {
    const folder = scratch();
    const outfile = join(folder, format === "esm" ? "app.mjs" : "app.cjs");
    const stdin = { contents: PROGRAM, resolveDir: ROOT };
    await build({ stdin, outfile, format, bundle: true, platform: "node", logLevel: "error" });
    writeFileSync(join(folder, "job-worker.js"), 'throw new Error("a file of the application");');
    assert.equal(await runNode(folder, [outfile]), { status: 0, output: "400000" });
  });
}

test("errors and subspaces belong to every copy of the package", async () => {
  const { href } = pathToFileURL(join(ROOT, "dist/bundle/client.js"));
  const copy = (await import(href)) as typeof Client;
  assert.is.not(copy.ClientError, ClientError);
  assert.instance(new copy.ClientError("exists", ""), ClientError);
  const similar = Object.assign(new Error(), { name: "ClientError", reason: "exists" });
  for (const other of [similar, null, undefined, "text"]) assert.not.instance(other, ClientError);
  class Subclass extends ClientError {}
  assert.instance(new Subclass("exists", ""), Subclass);
  assert.instance(new Subclass("exists", ""), copy.ClientError);
  assert.not.instance(new ClientError("exists", ""), Subclass);
  const prefix = copy.subspace("users", { key: ["string"], value: copy.codecs.bytes });
  await using(":memory:", async ({ client, backup }) => {
    await prefix.put(client, ["one"], new Uint8Array(1));
    await client.put("other", "value");
    assert.is((await backup(scratch(), { prefix })).keys, 1);
  });
});

const read = (file: string): string => readFileSync(join(ROOT, "dist/bundle", file), "utf8");
const chunks = [...new Set(read("embedded.js").match(/chunk-\w+\.js/g))];

test("rutile/embedded loads few chunks, and neither the coprocessor nor the codecs of RPCs", () => {
  assert.ok(chunks.length <= 16, `${chunks.length} chunks`);
  const code = chunks.map(read).join("");
  assert.match(code, /^function readRegion\(/m);
  assert.equal(code.match(/^\/\/ engine\/coprocessor\/.*|^function readPrewriteRequest\(/gm), null);
});

test("a short run of rutile/embedded loads none of Node's modules that it rarely needs", async () => {
  const { href } = pathToFileURL(join(ROOT, "dist/bundle/embedded.js"));
  const program = `const { client, close } = await (await import("${href}")).open(":memory:");
    await client.get("key");
    await close();
    const names = ["child_process", "http", "tty", "zlib"];
    const isLoaded = (name) => process.moduleLoadList.includes("NativeModule " + name);
    console.log(names.filter(isLoaded).join());`;
  const result = await runNode(scratch(), ["--input-type=module", "-e", program]);
  assert.equal(result, { status: 0, output: "zlib" });
});

/** The full names of the messages that a compiled module uses for more than `make`. */
async function encodedIn(file: string): Promise<string[]> {
  const code = readFileSync(file, "utf8");
  if (!code.includes("/gen/")) return [];
  const program = parse(code, { ecmaVersion: "latest", sourceType: "module" });
  const messages = new Map<string, string>();
  for (const node of program.body) {
    if (node.type !== "ImportDeclaration" || !String(node.source.value).includes("/gen/")) continue;
    const { href } = new URL(String(node.source.value), pathToFileURL(file));
    const module = (await import(href)) as Record<string, Partial<MessageCodec<unknown>>>;
    for (const specifier of node.specifiers) {
      assert.is(specifier.type, "ImportSpecifier", `${file} must import messages by their names`);
      const { make, name } = module[((specifier as ImportSpecifier).imported as Identifier).name]!;
      if (make !== undefined) messages.set(specifier.local.name, name!);
    }
  }
  const encoded: string[] = [];
  simple(program, {
    Identifier({ name, end }) {
      if (messages.has(name) && !code.startsWith(".make", end)) encoded.push(messages.get(name)!);
    },
  });
  return encoded;
}

test("scripts/protoc/stored.mjs lists the messages whose codecs rutile/embedded uses", async () => {
  const { href } = pathToFileURL(join(ROOT, "scripts/protoc/stored.mjs"));
  const { STORED } = (await import(href)) as { readonly STORED: readonly string[] };
  const code = ["embedded.js", ...chunks].map(read).join("");
  const modules = new Set(
    code.match(/(?<=^\/\/ )(?:engine|runtime|client|backup|server|embedded)\/[\w/-]+(?=\.ts$)/gm),
  );
  const files = [...modules].map((module) => join(ROOT, "dist", `${module}.js`));
  const encoded = new Set((await Promise.all(files.map(encodedIn))).flat());
  assert.equal([...encoded].sort(), STORED);
});

test.run();
