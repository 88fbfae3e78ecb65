/** `sim shrink` from the command's point of view: what it keeps and tells while it goes on. */
import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { calm } from "../../../scenarios/calm.ts";
import { type Host, runJob, runShrink } from "../../../sim/frontends/commands.ts";
import { decodeSchedule, type ScheduleFile } from "../../../sim/runs/schedule-file.ts";
import type { Scenario } from "../../../sim/runs/scenario.ts";
import { sizeOf } from "../../../sim/frontends/shrink/shrink.ts";
import { suite } from "../../harness.ts";
import { NO_CAMPAIGNS } from "../../rig/sim/campaign/machine.ts";

const test = suite("sim/cli/shrinking");

/** Nobody recovers within a millisecond. */
const hopeless: Scenario = { ...calm, safetyMs: 1000, livenessMs: 1 };

interface Shrunk {
  readonly status: number;
  readonly out: string;
  readonly err: string;
  readonly written: readonly ScheduleFile[];
}

/** Somebody presses Ctrl-C after so many runs. */
async function shrunk(
  out: string,
  isTerminal: boolean,
  interruptAfter = Infinity,
): Promise<Shrunk> {
  const told = { out: "", err: "" };
  const written: ScheduleFile[] = [];
  let runs = 0;
  let interrupt = (): void => undefined;
  const host = {
    write: (text: string) => void (told.out += text),
    writeError: (text: string) => void (told.err += text),
    showProgress: (text: string) => void (told.out += `\r${text}`),
    isTerminal,
    columns: 80,
    elapsedMs: () => 1000,
    drain,
    startWorkers: (count: number) => ({
      count,
      run: (job, done) => {
        runs += 1;
        if (runs > interruptAfter) interrupt();
        else void runJob(job, [hopeless], host).then(done);
      },
      end: () => undefined,
      stop: () => undefined,
    }),
    writeFile(path: string, content: string | Uint8Array) {
      if (path === "/forbidden") return "permission denied";
      const decoded = decodeSchedule(content as Uint8Array);
      assert.ok(decoded.ok);
      written.push(decoded.file);
      return undefined;
    },
    campaigns: { ...NO_CAMPAIGNS, onInterrupt: (act) => void (interrupt = act) },
  } as Host;
  const command = { file: undefined, scenario: "calm", seed: "1", jobs: 1 };
  const status = await runShrink(
    { ...command, byReference: false, runs: 60, out },
    [hopeless],
    host,
  );
  return { status, ...told, written };
}

test("the smallest schedule so far is kept, and Ctrl-C leaves it", async () => {
  const { status, out, written } = await shrunk("a.schedule", false, 6);
  assert.is(status, 0);
  assert.match(out, "a.schedule keeps the smallest schedule so far; Ctrl-C ends the search");
  assert.ok(written.length > 3, `written ${written.length} times`);
  const sizes = written.slice(1).map(({ schedule }) => sizeOf(schedule));
  assert.equal(
    sizes,
    sizes.toSorted((a, b) => b - a),
  );
  assert.match(out, /stopped early: a smaller schedule may exist/);
});

test("the runs that it may take are shown as a bar, elsewhere as a line now and then", async () => {
  assert.match(
    (await shrunk("a", true, 6)).out,
    /\r\[#+\.+\] \d+\/60 runs, \d+ decisions?; trying /,
  );
  const { out } = await shrunk("a", false, 12);
  assert.not(out.includes("\r"));
  assert.match(out, /^9\/60 runs, \d+ decisions?; trying /m);
});

test("a file that cannot be written is reported before anything is tried", async () => {
  const { status, err, out } = await shrunk("/forbidden", false);
  assert.is(status, 1);
  assert.is(err, "sim: cannot write /forbidden: permission denied\n");
  assert.not(out.includes("trying"));
});

test.run();
