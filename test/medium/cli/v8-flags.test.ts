import { execFileSync } from "node:child_process";
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";

const test = suite("V8 flags");

function flagsOf(calls: string, version: string): string {
  const program = `
    const v8 = require("node:v8"), set = v8.setFlagsFromString;
    v8.setFlagsFromString = (flag) => (/expose/.test(flag) ? set(flag) : console.log(flag));
    Object.defineProperty(process, "version", { value: "${version}" });
    import("${new URL("../../../cli/common/v8-flags.js", import.meta.url).href}")
      .then((flags) => { ${calls} });`;
  return String(execFileSync(process.execPath, ["--max-old-space-size=512"], { input: program }));
}

const flagsUnder = (limitMib: number, version: string = "v26.1.0"): string =>
  flagsOf(
    `flags.limitGarbage(${limitMib} * 2 ** 20);
    globalThis.setTimeout = (act) => (act(), { unref() {} });
    flags.optimiseEarly();`,
    version,
  );

test("buffers count as heap only if the heap can hold the whole memory limit", () => {
  assert.match(flagsUnder(512), "--external-memory-accounted");
  assert.match(
    flagsUnder(2048),
    /^(--heap-growing-percent=\d+\n)+--invocation-count-for-maglev=40\n$/,
  );
});

test("a later Node gets no flag that its V8 may have dropped", () => {
  assert.match(flagsUnder(512, "v27.0.0"), /^(--heap-growing-percent=\d+\n)+$/);
  assert.match(flagsOf("flags.optimiseLate()", "v26.1.0"), "--invocation-count-for-turbofan");
  assert.is(flagsOf("flags.optimiseLate()", "v27.0.0"), "");
});

test.run();
