/** Regular expressions in RE2's syntax, which TiDB uses too. Matching does not backtrack. */
import { createRequire } from "node:module";
import type { RE2JS } from "re2js";
import type { EvalPorts, RegexpMatch } from "../../engine/coprocessor/expression/ports.ts";
import { ErrorCode, SqlError } from "../../engine/coprocessor/types/errors.ts";

/** In the worst case, a search runs every instruction of the pattern for every character. */
const MAX_STEPS = 200_000_000;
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
  const bounded = (text: string): string => {
    if (text.length * compiled.programSize() <= MAX_STEPS) return text;
    throw new SqlError(ErrorCode.Regexp, "Got error 'Text too long for this pattern' from regexp");
  };
  return {
    test: (text) => compiled.test(bounded(text)),
    matches: (text) => matches(compiled, bounded(text)),
  };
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
