/** Short runs in new processes. The peer is a Node.js process that does the nearest job, if any. */
import assert from "node:assert/strict";
import { type Step, type Steps, times } from "./step.ts";
import { entryOf, literal, runCommand, runProgram, runScript, type Target } from "./target.ts";

interface Start {
  readonly title: string;
  readonly count: number;
  readonly rutile: (checkout: string) => Promise<string>;
  readonly output: RegExp;
  readonly peer?: () => Promise<unknown>;
}

const stepOf = ({ title, count, rutile, output, peer }: Start): Step<Target> => ({
  title,
  modes: ["starts"],
  async run(target, context) {
    const start =
      "checkout" in target ? async () => assert.match(await rutile(target.checkout), output) : peer;
    if (start === undefined) return;
    await start();
    await times(context, count, start);
  },
});

export const START_STEPS: Steps<Target> = {
  version: stepOf({
    title: "rutile --version",
    count: 5,
    rutile: (checkout) => runCommand(checkout, "--version"),
    output: /^rutile \d/,
    peer: () => runProgram(process.execPath, ["-p", "1"]),
  }),
  simulate: stepOf({
    title: "a process with one simulate",
    count: 2,
    rutile: (checkout) =>
      runScript(`import { simulate } from ${literal(entryOf(checkout, "./sim"))};
        await simulate(async ({ txn }) => {
          await txn.put("key", "value");
          console.log(Buffer.from(await txn.get("key")).toString());
        }, { seed: 1, faults: [] });`),
    output: /^value$/,
    peer: async () => (await import("./sqlite.ts")).sqliteProcess(":memory:", "SELECT ?", 1),
  }),
  sim: stepOf({
    title: "rutile sim, one short run",
    count: 1,
    rutile: (checkout) => runCommand(checkout, "sim", "calm", "--duration", "1s"),
    output: /calm/,
  }),
  chaos: stepOf({
    title: "rutile chaos around an empty program",
    count: 1,
    rutile: (checkout) => runCommand(checkout, "chaos", "--faults=none", "--", "echo", "ran"),
    output: /ran/,
  }),
};
