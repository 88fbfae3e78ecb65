/** Regular expressions in RE2's syntax, which TiDB uses too. Matching does not backtrack. */
import { createRequire } from "node:module";
import type { RE2JS } from "re2js";
import type { EvalPorts, RegexpMatch } from "../../engine/coprocessor/expression/ports.ts";

/** A search costs at most this many steps per character. */
const MAX_INSTRUCTIONS = 100_000;
const require = createRequire(import.meta.url);

export const compileRegexp: EvalPorts["regexp"] = (pattern) => {
  // Loaded on first use: most stores never need it.
  const library = require("re2js") as { RE2JS: typeof RE2JS };
  let compiled: RE2JS;
  try {
    compiled = library.RE2JS.compile(pattern);
  } catch (error) {
    return { error: error instanceof Error ? error.message : String(error) };
  }
  if (compiled.programSize() > MAX_INSTRUCTIONS) return { error: "expression too large" };
  return { test: (text) => compiled.test(text), matches: (text) => matches(compiled, text) };
};

function* matches(compiled: RE2JS, text: string): Iterable<RegexpMatch> {
  const matcher = compiled.matcher(text);
  for (let previousEnd = -1; matcher.find(); previousEnd = matcher.end()) {
    // In TiDB, an empty match directly after another match does not count.
    if (matcher.end() === previousEnd) continue;
    const groups = Array.from(
      { length: matcher.groupCount() + 1 },
      (_, i) => matcher.group(i) ?? undefined,
    );
    yield { start: matcher.start(), end: matcher.end(), groups };
  }
}
