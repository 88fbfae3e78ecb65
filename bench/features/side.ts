/** One system of a comparison: its database, its application's process, and their measurement. */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { chmodSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { scratchDirectory } from "../scratch.ts";
import { type Group, GROUPS } from "./groups.ts";
import type { Report, Setup, StepOrder } from "./process.ts";
import type { System } from "./servers.ts";
import type { Inputs } from "./step.ts";
import { type Reading, readTimes, residentMib, secondsBetween } from "../cluster/usage.ts";

/** For one call or row. */
export interface Cost {
  readonly cpuUs: number;
  readonly timeUs: number;
  readonly peakMib: number;
}

export type Sample = Cost | { readonly p99Ms: number };

export interface Side {
  /** Undefined if the system lacks the feature. Rejects if the application has failed. */
  run(step: string): Promise<Sample | undefined>;
}

export interface Site {
  readonly group: Group;
  readonly inputs: Inputs;
  /** The side makes its directory in it. */
  readonly parent: string;
  /** The side adds what ends it, to be called in reverse order. */
  readonly cleanups: (() => unknown)[];
}

const CHECK_MS = 50;
/** A side has settled when it takes less than this share of a core. */
const SETTLED_SHARE = 0.25;
const MAX_SETTLE_MS = 20_000;

class Application {
  readonly #child: ChildProcess;
  readonly #exited: Promise<unknown>;

  constructor(setup: Setup) {
    const script = new URL("process.js", import.meta.url);
    // A cache of compiled code would hide what a user's new process pays.
    const env = { ...process.env, NODE_COMPILE_CACHE: undefined, TMPDIR: setup.directory };
    this.#child = fork(script, [JSON.stringify(setup)], { env, execArgv: ["--no-warnings"] });
    this.#exited = once(this.#child, "exit");
  }

  get pid(): number {
    return this.#child.pid!;
  }

  async next(answer?: StepOrder | "continue"): Promise<Report> {
    if (answer !== undefined) this.#child.send(answer);
    const failed = this.#exited.then(() => Promise.reject(new Error("its application has failed")));
    return (await Promise.race([once(this.#child, "message"), failed]))[0] as Report;
  }

  async stop(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#exited;
  }
}

export async function startSide(system: System, site: Site): Promise<Side> {
  const { group, inputs, cleanups } = site;
  const scratch = scratchDirectory(site.parent, "bench-features-");
  cleanups.push(() => scratch.remove());
  const directory = scratch.path;
  // PostgreSQL may run as another user.
  chmodSync(directory, 0o711);
  const { target, pids, stop } = await system.start(join(directory, "database"));
  cleanups.push(stop);
  const start = async (rows: number): Promise<Application> => {
    const started = new Application({ ...inputs, rows, group, target, directory });
    cleanups.push(() => started.stop());
    await started.next();
    return started;
  };
  // The first process of a shared database owns it, and the measured one is its guest.
  const owners = target.type === "embedded" && target.shared ? [(await start(0)).pid] : [];
  const application = await start(inputs.rows);
  return {
    async run(step) {
      const { fillsDatabase } = GROUPS[group][step]!;
      const empty = fillsDatabase && (await system.start(join(directory, `for-${step}`)));
      try {
        const servers = empty?.pids ?? [...owners, ...pids];
        return await measure(application, servers, { step, empty: empty?.target });
      } finally {
        await empty?.stop();
      }
    },
  };
}

async function measure(
  application: Application,
  servers: readonly number[],
  order: StepOrder,
): Promise<Sample | undefined> {
  const first = await application.next(order);
  if (first.type === "ready") return first.p99Ms === undefined ? undefined : { p99Ms: first.p99Ms };
  const pids = [application.pid, ...servers];
  await settle(pids, readTimes(pids));
  let peakMib = residentMib(pids);
  const sampleMemory = (): void => void (peakMib = Math.max(peakMib, residentMib(pids)));
  const sampling = setInterval(sampleMemory, CHECK_MS);
  const before = readTimes(pids);
  const ended = await application.next("continue").finally(() => clearInterval(sampling));
  if (ended.type !== "ended") throw new Error(`${order.step} has not ended its measurement`);
  const after = readTimes(pids);
  sampleMemory();
  // The application knows its own time exactly, without that for the messages to this process.
  const others = secondsBetween(before, after, application.pid) + (await settle(pids, after));
  await application.next("continue");
  const { units, ms, cpuUs } = ended;
  return { cpuUs: (cpuUs + 1e6 * others) / units, timeUs: (1000 * ms) / units, peakMib };
}

/** Waits for the end of flushes and compactions, and returns their CPU seconds. */
async function settle(pids: readonly number[], start: Reading): Promise<number> {
  let seconds = 0;
  for (let last = start, waitedMs = 0; waitedMs < MAX_SETTLE_MS; waitedMs += CHECK_MS) {
    await sleep(CHECK_MS);
    const reading = readTimes(pids);
    const spent = secondsBetween(last, reading);
    if (1000 * spent < SETTLED_SHARE * CHECK_MS) break;
    seconds += spent;
    last = reading;
  }
  return seconds;
}
