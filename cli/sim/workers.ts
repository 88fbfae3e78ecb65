/**
 * Worker processes that run seeds. They are processes rather than threads, so that a run which
 * exhausts its memory takes no other with it.
 */
import { type ChildProcess, fork } from "node:child_process";
import { fileURLToPath } from "node:url";
import { type Job, lostJob, type Summary, type Workers } from "../../sim/frontends/commands.ts";
import type { RanBlock } from "./coverage/places.ts";
import { type Limits, LIMITS, Watchdog } from "./watchdog.ts";

/** A worker's first argument. */
export const WORKER = "--sim-worker";
/** Optional second argument: the parent handles Ctrl-C, so the worker ignores it. */
export const PATIENT = "--patient";
/** A worker with this Node flag adds the functions that it ran to each summary. */
export const COVERAGE_FLAG: string = `--import=${new URL("coverage/probe.js", import.meta.url).href}`;
/**
 * V8 flags of a worker. A young generation that holds most of a seed's garbage saves a tenth;
 * doubling it costs 125 MB for a few percent. Single-threaded GC (each core has a worker) and
 * baseline compilation (most functions are too cold to optimise) save a seventh. Keeping bytecode
 * saves a twentieth. Keeping object shapes, and so optimised code, across runs with one compiler
 * thread saves a twelfth. Less inlining saves compilation. Rare full collections, each in one
 * piece, save a twentieth. `sim.ts` calls the collector itself.
 */
export const WORKER_FLAGS: readonly string[] = [
  "--max-old-space-size=1024",
  "--max-semi-space-size=32",
  "--single-threaded-gc",
  "--no-incremental-marking",
  "--heap-growing-percent=300",
  "--always-sparkplug",
  "--no-flush-bytecode",
  "--retain-maps-for-n-gc=1000000",
  "--v8-pool-size=1",
  "--max-inlined-bytecode-size=120",
  "--max-inlined-bytecode-size-cumulative=200",
  "--expose-gc",
];

/** Earlier jobs kept per worker, to reproduce state that leaks between runs. */
const REMEMBERED = 32;
/** Characters of a worker's stderr that are kept. */
const LAST_WORDS = 8000;

type WorkerReply = Summary & { readonly blocks?: readonly RanBlock[] };

interface Task {
  readonly job: Job;
  readonly done: (summary: Summary) => void;
}

/** Mutable. */
interface Worker {
  readonly child: ChildProcess;
  /** The current job. */
  task: Task | undefined;
  patience: Watchdog;
  /** The most recent jobs. */
  before: readonly Job[];
  said: string;
}

/**
 * Starts up to `count` workers on demand. A worker that exceeds `limits` is killed and its job
 * fails. With `onBlocks`, the workers record block coverage.
 */
export function startWorkers(
  count: number,
  limits: Limits = LIMITS,
  onBlocks?: (blocks: readonly RanBlock[]) => void,
): Workers {
  const waiting: Task[] = [];
  const alive = new Set<Worker>();
  let ended = false;

  const give = (worker: Worker): void => {
    const { child } = worker;
    worker.task = waiting.shift();
    worker.patience = new Watchdog(child.pid ?? 0, limits);
    if (worker.task !== undefined) child.send(worker.task.job);
    else if (ended) child.disconnect();
  };

  const finish = (worker: Worker, summary: Summary): void => {
    const { task, before } = worker;
    worker.task = undefined;
    if (task === undefined) return;
    worker.before = [...before, task.job].slice(-REMEMBERED);
    task.done({ ...summary, before });
  };

  const start = (): void => {
    const manner = process.listenerCount("SIGINT") > 0 ? [PATIENT] : [];
    const child = fork(fileURLToPath(new URL("sim.js", import.meta.url)), [WORKER, ...manner], {
      execArgv: [...WORKER_FLAGS, ...(onBlocks === undefined ? [] : [COVERAGE_FLAG])],
      serialization: "advanced",
      stdio: ["ignore", "inherit", "pipe", "ipc"],
    });
    const patience = new Watchdog(child.pid ?? 0, limits);
    const worker: Worker = { child, task: undefined, patience, before: [], said: "" };
    alive.add(worker);
    let end: string | undefined;
    const watch = setInterval(() => {
      if (worker.task !== undefined) end ??= worker.patience.look();
      if (end !== undefined) child.kill("SIGKILL");
    }, limits.lookMs);
    child.stderr?.on("data", (chunk: Buffer) => {
      process.stderr.write(chunk);
      worker.said = (worker.said + chunk.toString()).slice(-LAST_WORDS);
    });
    child.on("message", ({ blocks = [], ...summary }: WorkerReply) => {
      onBlocks?.(blocks);
      // The worker is being killed; its replacement takes the queued jobs.
      if (end !== undefined) return;
      finish(worker, summary);
      give(worker);
    });
    // Node emits no "close" if the parent has disconnected.
    child.on("exit", () => clearInterval(watch));
    child.on("close", (code, signal) => {
      alive.delete(worker);
      // If the worker died in the middle of a job, that job has failed. A new worker does the rest.
      if (worker.task !== undefined) {
        const text = end === undefined ? lastWords(worker.said, code, signal) : end;
        finish(worker, lostJob(worker.task.job, text));
      }
      if (waiting.length > 0) start();
    });
    give(worker);
  };

  return {
    count,
    run(job, done) {
      if (ended) return;
      waiting.push({ job, done });
      const idle = [...alive].find(({ task }) => task === undefined);
      if (idle !== undefined) give(idle);
      else if (alive.size < count) start();
    },
    end() {
      ended = true;
      for (const { child, task } of alive) if (task === undefined) child.disconnect();
    },
    stop() {
      ended = true;
      waiting.length = 0;
      for (const worker of alive) {
        worker.task = undefined;
        worker.child.kill("SIGKILL");
      }
    },
  };
}

/** Extracts the fatal error and its stack from a worker's stderr. */
function lastWords(said: string, code: number | null, signal: NodeJS.Signals | null): string {
  const end = `the worker ended with ${signal === null ? `status ${code}` : `signal ${signal}`}`;
  const error = /^(?:\w*Error|FATAL ERROR)\b.*/m.exec(said);
  return error === null ? `${end}\n${said.trim()}` : `${said.slice(error.index).trim()}\n${end}`;
}
