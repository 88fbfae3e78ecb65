// Tells the bundled `sim/kernel/simulator-error.ts` which lines of the bundle are checkers.

const PLACEHOLDER = "the lines of checkers in the bundle";

/** esbuild begins each module with a comment that has its path. */
function* rangesIn(name, text) {
  let first;
  for (const [at, line] of [...text.split("\n"), "// end.ts"].entries()) {
    if (!/^\/\/ \S+\.m?[jt]s$/.test(line)) continue;
    if (line.startsWith("// sim/checkers/")) first ??= at + 1;
    else if (first !== undefined) {
      yield `${name}:${first}-${at}`;
      first = undefined;
    }
  }
}

/** Changes `texts`, which maps each file's name to its text. It moves no line. */
export function markCheckers(texts) {
  const files = [...texts];
  const ranges = files.flatMap(([name, text]) => [...rangesIn(name, text)]);
  const [name, text] = files.find((file) => file[1].includes(PLACEHOLDER)) ?? [];
  if (name === undefined || ranges.length === 0)
    throw new Error("the bundle lacks the paths of checkers, or the place for their lines");
  texts.set(name, text.replace(PLACEHOLDER, ranges.join(" ")));
}
