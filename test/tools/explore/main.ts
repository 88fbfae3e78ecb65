/** `npm run check -- explore [--bug ID] [SPACE...]` explores the named spaces, or all of them. */
import { parseArgs } from "node:util";
import { LARGE, SMALL } from "./spaces.ts";

const SPACES = { ...SMALL, ...LARGE };
const { values, positionals } = parseArgs({
  options: { bug: { type: "string" } },
  allowPositionals: true,
});
const names = positionals.length > 0 ? positionals : Object.keys(SPACES);
const unknown = names.find((name) => !Object.hasOwn(SPACES, name));

if (unknown !== undefined) {
  console.error(`There is no space "${unknown}". Choose from: ${Object.keys(SPACES).join(", ")}.`);
  process.exitCode = 2;
} else if (values.bug === undefined) {
  process.exitCode = names.every(passes) ? 0 : 1;
} else {
  const { exploreWithBug } = await import("./with-bug.ts");
  const { output, status } = await exploreWithBug(values.bug, names);
  process.stdout.write(output);
  process.exitCode = status;
}

function passes(name: string): boolean {
  const before = process.cpuUsage();
  const { states, reached, violation } = SPACES[name]!();
  const { user, system } = process.cpuUsage(before);
  const cost = `${states} states, ${((user + system) / 1e6).toFixed(1)} CPU-seconds`;
  if (violation === undefined) console.log(`${name}: complete (${cost}); ${reached.join("; ")}`);
  else
    console.log(
      [`${name}: violates ${violation.problem} (${cost})`, ...violation.trace].join("\n  "),
    );
  return violation === undefined;
}
