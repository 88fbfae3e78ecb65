/** The simulator's command line on a host that is kept in memory. */
import { setImmediate as drain } from "node:timers/promises";
import { SCENARIOS } from "../../../scenarios/index.ts";
import { type Host, type Job, lostJob, type Summary } from "../../../sim/frontends/commands.ts";
import { main } from "../../../cli/sim/commands.ts";
import { NO_CAMPAIGNS } from "./campaign/machine.ts";

/** Runs that are short, but have more operations than the story of a replay lists. */
const SHORT = SCENARIOS.map((scenario) => ({
  ...scenario,
  safetyMs: scenario.name === "calm" ? 1500 : 6000,
}));

export interface Said {
  status: number | undefined;
  out: string;
  err: string;
  files: Map<string, string>;
}

/** A machine that answers jobs as `answer` says, and keeps what it was told. */
export async function said(
  argv: readonly string[],
  answer: (job: Job) => Summary = (job) => lostJob(job, "not run"),
  isTerminal = false,
  given: Map<string, Uint8Array> = new Map(),
  typed: readonly string[] = [],
): Promise<Said> {
  const result: Said = { status: undefined, out: "", err: "", files: new Map() };
  const host: Host = {
    write: (text) => void (result.out += text),
    writeError: (text) => void (result.err += text),
    showProgress: (text) => void (result.out += `\r${text}`),
    isTerminal,
    columns: 80,
    elapsedMs: () => 1000,
    drain,
    readLines: async (prompt, onLine) => {
      for (const line of typed) {
        result.out += prompt();
        if (!(await onLine(line))) return;
      }
    },
    startWorkers: (count) => ({
      count,
      run: (job, done) => done(answer(job)),
      end: () => undefined,
      stop: () => undefined,
    }),
    campaigns: NO_CAMPAIGNS,
    readFile: (path) => {
      const bytes = given.get(path);
      return bytes === undefined ? { ok: false, problem: "no such file" } : { ok: true, bytes };
    },
    writeFile: (path, content) => {
      if (path === "/forbidden") return "permission denied";
      result.files.set(path, typeof content === "string" ? content : `${content.length} bytes`);
      if (typeof content !== "string") given.set(path, content);
      return undefined;
    },
    writePicture: (path, title, timeline) => {
      if (path === "/forbidden") return { ok: false, problem: "permission denied" };
      result.files.set(path, `${title}: ${timeline.length > 0}`);
      return { ok: true, bytes: timeline.length };
    },
    writeWeb: (path) => {
      if (path === "/forbidden") return { ok: false, problem: "permission denied" };
      result.files.set(path, "the live page");
      return { ok: true, bytes: 1234 };
    },
    serveWeb: (port, onReady) => {
      if (port === 1) return Promise.resolve("permission denied");
      onReady(`http://127.0.0.1:${port}/`);
      return Promise.resolve(undefined);
    },
  };
  result.status = await main(argv, SHORT, host);
  return result;
}
