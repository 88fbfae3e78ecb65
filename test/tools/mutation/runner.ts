/** Runs seeds in a worker process, and replaces the worker when a bug crashes or hangs it. */
import { type ChildProcess, fork } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { statOf } from "../../../runtime/files/lock.ts";
import { WORKER_FLAGS } from "../../../cli/sim/workers.ts";
import type { Measurement, Setup, Task } from "./worker.ts";

const POLL_MS = 200;
const STDERR_CHARACTERS = 8000;

export class Runner {
  readonly #setup: Setup;
  #child: ChildProcess | undefined;
  #stderr = "";

  /** `files` has the code of the built files that differ, by their path from `root`. */
  constructor(root: string, files: ReadonlyMap<string, string>, count: number) {
    const urlOf = (path: string): string => pathToFileURL(join(root, path)).href;
    this.#setup = {
      sources: new Map([...files].map(([path, code]) => [urlOf(path), code])),
      count,
    };
  }

  /** One call at a time. The run is stopped after `limitSeconds` of CPU time. */
  async run(task: Task, limitSeconds: number): Promise<Measurement> {
    const child = this.#child ?? (await this.#start());
    const [cpuBefore = 0, startedMs] = [cpuSecondsOf(child), performance.now()];
    let cpuSeconds = 0;
    const poll = setInterval(() => {
      // Without /proc, wall time stands in for CPU time.
      if (cpuBefore === 0) cpuSeconds = (performance.now() - startedMs) / 1000;
      else cpuSeconds = Math.max(cpuSeconds, (cpuSecondsOf(child) ?? 0) - cpuBefore);
      if (cpuSeconds > limitSeconds) this.stop();
    }, POLL_MS);
    const measurement = await request<Measurement>(child, task);
    clearInterval(poll);
    if (measurement !== undefined) return measurement;
    const failure = child.killed
      ? { check: "timeout", text: `the run did not end within ${limitSeconds.toFixed(0)} s` }
      : { check: "crash", text: /^(?:\w*Error|FATAL ERROR)\b.*/m.exec(this.#stderr)?.[0] ?? "" };
    this.stop();
    if (failure.text === "") throw new Error(`a worker was ended from outside\n${this.#stderr}`);
    const isOfSimulator = failure.text.startsWith("SimulatorError");
    return {
      cpuSeconds,
      failure: { ...failure, isOfSimulator },
      hits: [],
      changed: task.on,
      decided: [],
    };
  }

  stop(): void {
    this.#child?.kill("SIGKILL");
    this.#child = undefined;
  }

  async #start(): Promise<ChildProcess> {
    const child = fork(fileURLToPath(new URL("worker.js", import.meta.url)), {
      execArgv: [...WORKER_FLAGS],
      serialization: "advanced",
      stdio: ["ignore", "ignore", "pipe", "ipc"],
    });
    this.#child = child;
    this.#stderr = "";
    child.stderr?.on("data", (chunk: Buffer) => {
      this.#stderr = (this.#stderr + chunk.toString()).slice(-STDERR_CHARACTERS);
    });
    if ((await request(child, this.#setup)) === "ready") return child;
    throw new Error(`a worker did not start\n${this.#stderr}`);
  }
}

/** Undefined if the process ends first. */
const request = <Reply>(child: ChildProcess, message: object): Promise<Reply | undefined> =>
  new Promise((resolve) => {
    const closed = (): void => resolve(undefined);
    child.once("close", closed).once("message", (reply) => {
      child.off("close", closed);
      resolve(reply as Reply);
    });
    child.send(message);
  });

function cpuSecondsOf({ pid = 0 }: ChildProcess): number | undefined {
  const stat = statOf(pid);
  return stat === undefined ? undefined : (Number(stat[11]) + Number(stat[12])) / 100;
}
