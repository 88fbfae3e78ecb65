/**
 * Worker processes that run seeds. They are processes rather than threads, so that a run which
 * exhausts its memory takes no other with it.
 */
import { type ChildProcess, fork } from "node:child_process";
import { fileURLToPath } from "node:url";
import { type Job, lostJob, type Summary, type Workers } from "../../sim/cli.ts";
import { type Limits, LIMITS, Watchdog } from "./watchdog.ts";

/** Told to a worker as its first argument. */
export const WORKER = "--sim-worker";
/** The second, where this process hears Ctrl-C itself: the worker then goes on until it is told. */
export const PATIENT = "--patient";
/**
 * Of a worker: a heap far above what a run needs, and a young generation in which most of what a
 * seed makes can die. With V8's own choice a seed costs about a tenth more; twice as large, it
 * would take another 125 MB for a few percent. Every core has a worker of its own, so threads of
 * the collector would only wait for each other; and most functions run too seldom to be optimised,
 * but too often to be interpreted: together another seventh. V8 would forget what no run has needed
 * for a while, and compile it again: a twentieth. It would also forget the shapes of objects that
 * have died with their run, and all optimised code that knows them: with one thread that compiles
 * in place of four, a twelfth. The worker calls the collector itself (`sim.ts`).
 */
export const WORKER_FLAGS: readonly string[] = [
  "--max-old-space-size=1024",
  "--max-semi-space-size=32",
  "--single-threaded-gc",
  "--always-sparkplug",
  "--no-flush-bytecode",
  "--retain-maps-for-n-gc=1000000",
  "--v8-pool-size=1",
  "--expose-gc",
];

/** Jobs of a worker that are remembered: what came before a run may have changed it. */
const REMEMBERED = 32;
/** Characters of what a worker says before it dies that are kept. */
const LAST_WORDS = 8000;

interface Task {
  readonly job: Job;
  readonly done: (summary: Summary) => void;
}

/** Mutable. */
interface Worker {
  readonly child: ChildProcess;
  /** What it is doing, and how long that may take. */
  task: Task | undefined;
  patience: Watchdog;
  /** What it has done before, the latest jobs. */
  before: readonly Job[];
  said: string;
}

/**
 * Starts up to `count` workers, as many as there is work for; each does one job at a time. One that
 * comes to no end within `limits` is killed, which fails its job.
 */
export function startWorkers(count: number, limits: Limits = LIMITS): Workers {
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
      execArgv: [...WORKER_FLAGS],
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
      worker.said = (worker.said + chunk.toString()).slice(-LAST_WORDS);
    });
    child.on("message", (summary: Summary) => {
      // It is being killed: another worker takes what waits.
      if (end !== undefined) return;
      finish(worker, summary);
      give(worker);
    });
    // Nothing is closed, for Node, where this process has ended the connection itself.
    child.on("exit", () => clearInterval(watch));
    child.on("close", (code, signal) => {
      alive.delete(worker);
      // It died in the middle of a job: that job has failed, another worker does the rest.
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

/** The error of which a worker has died, behind which stands where that was. */
function lastWords(said: string, code: number | null, signal: NodeJS.Signals | null): string {
  const end = `the worker ended with ${signal === null ? `status ${code}` : `signal ${signal}`}`;
  const error = /^(?:\w*Error|FATAL ERROR)\b.*/m.exec(said);
  return error === null ? `${end}\n${said.trim()}` : `${said.slice(error.index).trim()}\n${end}`;
}
