/**
 * The simulator's commands on these pages print what is shown below them. Seeds, times and ids
 * change with the engine, so any number matches any other. A line `…` stands for any lines.
 */
import { join } from "node:path";
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import { blocksOf, makeFolder, runNode } from "../../rig/docs/examples.ts";
import { ROOT, UPDATING, read, write } from "../../rig/docs/pages.ts";

const test = suite("sessions of the documentation");

const PAGES = ["README.md", "docs/simulate/tour.md"];
const { scripts } = JSON.parse(read("package.json")) as {
  readonly scripts: Readonly<Record<string, string>>;
};

/** The arguments of Node for `node …` or `npm run SCRIPT -- …`, which is not built again. */
function argumentsOf(command: string): readonly string[] {
  const [, script, rest = ""] = /^\$ (?:node|npm run (\S+) --) (.*)$/.exec(command) ?? [];
  if (script === undefined) return rest.split(" ");
  const [file = "", ...fixed] = scripts[script]?.split("exec node ")[1]?.split(" ") ?? [];
  return [join(ROOT, file), ...fixed, ...rest.split(" ")];
}

const shapeOf = (line: string): string =>
  line
    .replaceAll(/\b[0-9a-f]{16}\b|\d(?:[\d,]*\d)?/g, "0")
    .replaceAll(/ +/g, " ")
    .trim();

/** `shown` with the numbers of `printed`, or `undefined` if they differ in more. */
function matched(shown: readonly string[], printed: readonly string[]): string[] | undefined {
  const [first, ...rest] = shown;
  if (first === undefined) return printed.length === 0 ? [] : undefined;
  if (first === "…") {
    for (let skipped = 0; skipped <= printed.length; skipped++) {
      const tail = matched(rest, printed.slice(skipped));
      if (tail !== undefined) return [first, ...tail];
    }
    return undefined;
  }
  const [line, ...others] = printed;
  if (line === undefined || shapeOf(line) !== shapeOf(first)) return undefined;
  const tail = matched(rest, others);
  return tail && [line.trimEnd(), ...tail];
}

test("only numbers and omitted lines may differ", () => {
  assert.equal(matched(["…", "store 1 wins"], ["a", "store 22 wins"]), ["…", "store 22 wins"]);
  assert.is(matched(["…", "PASS"], ["a", "FAIL"]), undefined);
  assert.is(matched(["PASS"], ["PASS", "more"]), undefined);
});

test("the README's first code is from the example that it runs", () => {
  const lines = blocksOf("README.md", "js")[0]!.split("\n");
  const example = read("examples/overdraft.mjs");
  assert.equal(
    lines.filter((line) => !line.startsWith("//") && !example.includes(line)),
    [],
  );
});

for (const page of PAGES) {
  test(`the commands of ${page} print what it shows; npm run docs rewrites that`, async () => {
    const folder = makeFolder();
    const sessions = blocksOf(page, "console");
    assert.ok(sessions.length > 0);
    for (const session of sessions) {
      const [command = "", ...shown] = session.trimEnd().split("\n");
      const { output } = await runNode(folder, argumentsOf(command));
      const printed = output.split("\n");
      const lines = matched(shown, printed);
      const current = `${[command, ...(lines ?? printed)].join("\n")}\n`;
      if (UPDATING)
        write(
          page,
          read(page).replace(session, () => current),
        );
      else assert.ok(lines, `${command} printed:\n${output}`);
    }
  });
}

test.run();
