/** The Node.js host of `sim`: output, clock, files and worker processes. */
import { readFileSync, writeFileSync } from "node:fs";
import { performance } from "node:perf_hooks";
import { setImmediate as turnOfTheLoop } from "node:timers/promises";
import type { Command } from "commander";
import { NAMED_SCENARIOS } from "../../scenarios/index.ts";
import { type Host, type Job, runJob } from "../../sim/frontends/commands.ts";
import { serveWeb, writeWeb } from "./live-page.ts";
import { writePicture } from "../../proptest/pages/picture.ts";
import { CAMPAIGNS } from "./campaign/files.ts";
import { printableLines } from "../../runtime/printable.ts";
import { problemOf } from "../../runtime/problem.ts";
import { readLines } from "./lines.ts";
import { addCommands, main } from "./commands.ts";
import { COVERAGE_FLAG, PATIENT, startWorkers, WORKER } from "./workers.ts";
import { tinted, wantsColour } from "../common/tint.ts";
import { keepHiddenClasses, limitInlining, optimiseLate } from "../common/v8-flags.ts";
import { hostFor, loadScenario } from "./scenarios/load.ts";
import { noteWrite, showActivity } from "./silence.ts";
import { withInvocation } from "./invocation.ts";
import { asUtf8 } from "../../runtime/text-file.ts";
import { canRedraw, ProgressLine } from "../../runtime/progress-line.ts";

const progressLine = new ProgressLine(process.stdout);

const HOST: Host = {
  write(text) {
    const said = printableLines(withInvocation(text));
    process.stdout.write(wantsColour(process.stdout) ? tinted(said) : said);
    noteWrite();
  },
  showProgress(text) {
    progressLine.show(text);
    noteWrite();
  },
  showActivity,
  writeError: (text) => void process.stderr.write(printableLines(withInvocation(text))),
  isTerminal: canRedraw(process.stdout),
  columns: process.stdout.columns || 80,
  elapsedMs: () => performance.now(),
  drain: () => turnOfTheLoop(),
  readLines: (prompt, answer, interrupt) =>
    readLines(process.stdin, process.stdout, { prompt, answer, interrupt }),
  startWorkers,
  campaigns: CAMPAIGNS,
  writePicture,
  writeWeb,
  serveWeb,
  readFile(path) {
    try {
      return { ok: true, bytes: asUtf8(readFileSync(path)) };
    } catch (error) {
      return { ok: false, problem: problemOf(error) };
    }
  },
  writeFile(path, content) {
    try {
      writeFileSync(path, typeof content === "string" ? withInvocation(content) : content);
      return undefined;
    } catch (error) {
      return problemOf(error);
    }
  },
};

/** Runs `rutile sim` with the arguments behind `sim`; sets the exit status of the process. */
export async function sim(argv: readonly string[]): Promise<void> {
  // These come after the modules have loaded, because a compile cache is valid for one set of
  // flags.
  limitInlining();
  keepHiddenClasses();
  optimiseLate();
  process.exitCode = await main(argv, NAMED_SCENARIOS, HOST);
}

/** Adds `sim` with all its commands and options, for the completion. */
export function describeSim(program: Command): void {
  addCommands(program.command("sim"), {
    scenarios: NAMED_SCENARIOS,
    host: HOST,
    end: () => undefined,
  });
}

/** The worker's main loop: runs jobs until the parent disconnects. */
function work(): void {
  // Ctrl-C reaches the whole process group. Ignore it if the parent handles it.
  if (process.argv[3] === PATIENT) process.on("SIGINT", () => undefined);
  process.on("disconnect", () => process.exit());
  process.on("message", (job: Job) => {
    void loadScenario(job.scenario, NAMED_SCENARIOS).then(async (scenario) => {
      const summary = await runJob(job, [scenario], hostFor(HOST, [scenario]));
      const probe = process.execArgv.includes(COVERAGE_FLAG)
        ? await import("./coverage/probe.ts")
        : undefined;
      process.send?.({ ...summary, blocks: await probe?.takeBlocks() });
      giveMemoryBack();
    });
  });
}

/** Above this resident size, a worker forces a garbage collection between runs. */
const ENOUGH_BYTES = 400 << 20;

/**
 * V8 keeps the heap of a large run, so several workers would exhaust memory. This takes 250 ms,
 * every few minutes.
 */
function giveMemoryBack(): void {
  if (process.memoryUsage.rss() < ENOUGH_BYTES) return;
  globalThis.gc?.({ type: "major", execution: "sync", flavor: "last-resort" });
}

if (process.argv[2] === WORKER && process.send !== undefined) work();
