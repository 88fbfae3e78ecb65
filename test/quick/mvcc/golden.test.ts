/**
 * Golden transcripts of requests, their responses and their writes. Review the difference before
 * you rewrite a transcript with `UPDATE=1`.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { is } from "uvu/assert";
import { suite } from "../../harness.ts";
import { Store } from "../../rig/mvcc/store.ts";
import { TRANSCRIPTS } from "../../rig/mvcc/transcripts.ts";

const test = suite("mvcc: transcripts");

/** Compiled tests run from `dist/test/quick/mvcc`; transcripts lie in the sources. */
const folder = fileURLToPath(new URL("../../../../test/fixtures/golden/", import.meta.url));

function transcript(lines: readonly string[]): string {
  const store = new Store();
  const told: string[] = [];
  for (const line of lines) {
    if (line.startsWith("#")) {
      told.push("", line);
      continue;
    }
    told.push(`> ${line}`, `< ${store.say(line)}`);
    for (const change of store.takeChanges()) told.push(`    ${change}`);
  }
  return `${told.join("\n").trim()}\n`;
}

for (const [name, lines] of Object.entries(TRANSCRIPTS)) {
  test(`${name}: responses and writes match the golden transcript`, () => {
    const file = `${folder}mvcc-${name}.txt`;
    const actual = transcript(lines);
    if (process.env["UPDATE"] === "1") writeFileSync(file, actual);
    is(actual, readFileSync(file, "utf8"));
  });
}

test.run();
