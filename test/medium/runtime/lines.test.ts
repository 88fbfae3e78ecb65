import { PassThrough } from "node:stream";
import { setTimeout as pause } from "node:timers/promises";
import * as assert from "uvu/assert";
import { readLines } from "../../../cli/sim/lines.ts";
import { suite } from "../../harness.ts";

const test = suite("lines at a terminal");

const CTRL_C = "\u0003";
const terminal = (): PassThrough & { isTTY: true } =>
  Object.assign(new PassThrough(), { isTTY: true } as const);

test("Ctrl-C interrupts the line that is being answered, and ends the input at the prompt", async () => {
  const [input, output] = [terminal(), terminal()];
  const answered: string[] = [];
  let stop = (): void => undefined;
  const answer = async (line: string): Promise<boolean> => {
    await new Promise<void>((resolve) => (stop = resolve));
    answered.push(line);
    return true;
  };
  let interrupts = 0;
  const interrupt = (): void => {
    interrupts += 1;
    stop();
  };
  const over = readLines(input, output, { prompt: () => "> ", answer, interrupt });
  for (const line of ["next nosuch", "where"]) {
    input.write(`${line}\r`);
    await pause(20);
    input.write(CTRL_C);
    await pause(20);
  }
  assert.equal(answered, ["next nosuch", "where"]);
  assert.is(interrupts, 2);
  input.write(CTRL_C);
  await over;
  assert.is(interrupts, 2);
});

test.run();
