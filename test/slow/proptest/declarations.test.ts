/** Without `skipLibCheck`, TypeScript checks every declaration file that an export reaches. */
import { readFileSync } from "node:fs";
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";

const test = suite("simulation/declarations");

const root = new URL("../../../../", import.meta.url);
const { exports } = JSON.parse(readFileSync(new URL("package.json", root), "utf8")) as {
  readonly exports: Readonly<Record<string, { readonly types: string }>>;
};

/** The packages that the declarations of an export import. */
function packagesOf(path: string): readonly string[] {
  const files = new Set([new URL(exports[path]!.types, root).href]);
  const packages = new Set<string>();
  for (const file of files) {
    const text = readFileSync(new URL(file), "utf8");
    for (const [, name = ""] of text.matchAll(/(?:from |import[ (])"(.*?)"/g)) {
      if (name.startsWith(".")) files.add(new URL(name.replace(/\.[jt]s$/, ".d.ts"), file).href);
      else packages.add(name);
    }
  }
  return [...packages];
}

test("only the types of rutile/sim/fast-check need fast-check, which is optional", () => {
  assert.ok(packagesOf("./sim/fast-check").includes("fast-check"));
  for (const path of ["./client", "./embedded", "./sim"])
    assert.not.ok(packagesOf(path).includes("fast-check"), path);
});

test.run();
