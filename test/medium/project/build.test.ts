/** A build leaves the files of running programs in place. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { afterRun, suite } from "../../harness.ts";

const test = suite("build");

const { KEPT_FILES, updateBundle } = (await import(
  new URL("../../../../scripts/update-bundle.mjs", import.meta.url).href
)) as { KEPT_FILES: number; updateBundle: (folder: string, files: Map<string, string>) => void };

function scratch(): string {
  const folder = mkdtempSync(join(tmpdir(), "rutile-build-"));
  afterRun(() => rmSync(folder, { recursive: true }));
  return folder;
}

const chunk = (number: number): string => `chunk-${String(number).padStart(8, "0")}.js`;
const bundleOf = (...numbers: number[]): Map<string, string> =>
  new Map([["cli.js", numbers.join()], ...numbers.map((one) => [chunk(one), "code"] as const)]);

const stampsOf = (folder: string): string[] =>
  [".", ...readdirSync(folder)].map((name) => {
    const { ino, mtimeNs } = statSync(join(folder, name), { bigint: true });
    return `${name} ${ino} ${mtimeNs}`;
  });

test("a build without changes writes nothing", () => {
  const folder = scratch();
  updateBundle(folder, bundleOf(1));
  updateBundle(folder, bundleOf(2, 3));
  const before = stampsOf(folder);
  updateBundle(folder, bundleOf(2, 3));
  assert.equal(stampsOf(folder), before);
});

test("the chunks of an earlier build stay, and are left out of the package", () => {
  const folder = scratch();
  updateBundle(folder, new Map([...bundleOf(1, 2), ["removed.js", "code"]]));
  updateBundle(folder, bundleOf(2, 3));
  assert.equal(readdirSync(folder).sort(), [".npmignore", ...[1, 2, 3].map(chunk), "cli.js"]);
  assert.is(readFileSync(join(folder, "cli.js"), "utf8"), "2,3");
  assert.is(readFileSync(join(folder, ".npmignore"), "utf8"), `${chunk(1)}\n*.tmp\n`);
  updateBundle(folder, bundleOf(1, 2, 3));
  assert.is(readFileSync(join(folder, ".npmignore"), "utf8"), "*.tmp\n");
});

test("above the limit, the chunks that have been unused longest are removed", () => {
  const folder = scratch();
  updateBundle(folder, bundleOf(9999));
  updateBundle(folder, bundleOf(...Array.from({ length: KEPT_FILES }, (_, i) => i)));
  updateBundle(folder, bundleOf(5000));
  const names = readdirSync(folder);
  assert.is(names.length, KEPT_FILES + 3);
  assert.not(names.includes(chunk(9999)));
});

test.run();
