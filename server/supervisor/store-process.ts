/**
 * One supervised store. Its process is started again whenever it ends, after a delay that doubles
 * while it keeps ending soon. It has its own process group, so that a Ctrl-C reaches only the
 * supervisor, and ends when its channel to the supervisor closes.
 */
import { type ChildProcess, fork } from "node:child_process";
import type { TikvFile, TikvFlags } from "../config/tikv.ts";
import type { Page } from "../../runtime/http/server.ts";
import type { Logger } from "../../runtime/log.ts";
import type { PageReply, PageRequest } from "../node/node.ts";
import { askToStop } from "../../runtime/system.ts";

/** Plain data, so that it can be sent to a thread or a process. */
export interface StoreLaunch {
  readonly flags: TikvFlags;
  readonly file: TikvFile;
  /** Keys and flags without effect, for a warning. */
  readonly ignored: readonly string[];
  /** Set for a store that has a supervisor. */
  readonly storeIndex?: number;
}

const ENTRY = new URL("../../cli/server/supervised-store.js", import.meta.url);
const FIRST_DELAY_MS = 100;
const MAX_DELAY_MS = 30_000;
/** After a process has run for this long, the delay starts anew. */
const STABLE_MS = 60_000;
/** Below the 5 s of the probes in `deploy/`. */
const PAGE_TIMEOUT_MS = 4000;
/** A store takes at most 23 s to hand over its leaders and finish its calls. */
const STOP_TIMEOUT_MS = 28_000;

export type ProcessState = "starting" | "running" | "down";

export class StoreProcess {
  readonly index: number;
  state: ProcessState = "down";
  restarts = 0;
  /** How the last process ended. */
  lastExit: string | undefined;
  /** Whether the first process began to listen; undefined until it listens or ends. */
  hasStarted: boolean | undefined;
  readonly #launch: StoreLaunch;
  readonly #logger: Logger;
  readonly #changed: () => void;
  /** By target, so that callers share a request and a stalled store does not accumulate them. */
  readonly #pages = new Map<
    string,
    { readonly page: Promise<Page | undefined>; answer(page?: Page): void }
  >();
  #child: ChildProcess | undefined;
  #delayMs = FIRST_DELAY_MS;
  #timer: NodeJS.Timeout | undefined;
  #stopped: ((isClean: boolean) => void) | undefined;

  constructor(index: number, launch: StoreLaunch, logger: Logger, changed: () => void) {
    this.index = index;
    this.#launch = { ...launch, storeIndex: index };
    this.#logger = logger;
    this.#changed = changed;
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  start(): void {
    const startedMs = performance.now();
    // The argument only names the store in process lists.
    const child = fork(ENTRY, [String(this.index)], {
      detached: true,
      // With enough threads a store reads a slow disk without a helper process.
      env: { UV_THREADPOOL_SIZE: "68", ...process.env },
      serialization: "advanced",
      stdio: ["ignore", "inherit", "inherit", "ipc"],
    });
    this.#child = child;
    this.state = "starting";
    const ended = (how: string, isClean: boolean): void => {
      if (this.#child === child) this.#onEnd(how, isClean, performance.now() - startedMs);
    };
    child.on("error", (error) => {
      if (child.pid === undefined) ended(`could not be started: ${error.message}`, false);
    });
    child.on("exit", (status, signal) => {
      // Before it listens a store has nothing to finish, and the signal ends it.
      const isClean = status === 0 || (signal === "SIGTERM" && this.state === "starting");
      ended(signal === null ? `exited with status ${status}` : `was killed by ${signal}`, isClean);
    });
    child.on("message", (message: "listening" | PageReply) => {
      if (this.#child !== child) return;
      if (message !== "listening") return this.#pages.get(message.target)?.answer(message.page);
      this.state = "running";
      this.hasStarted ??= true;
      this.#changed();
    });
    if (child.connected) child.send(this.#launch);
  }

  /**
   * A page of the store's status port. Undefined if it does not run, or does not answer in time.
   */
  async page(target: string): Promise<Page | undefined> {
    if (this.state !== "running") return undefined;
    let pending = this.#pages.get(target);
    if (pending === undefined) {
      const { promise: page, resolve } = Promise.withResolvers<Page | undefined>();
      const timer = setTimeout(() => resolve(undefined), PAGE_TIMEOUT_MS).unref();
      const answer = (reply?: Page): void => {
        clearTimeout(timer);
        this.#pages.delete(target);
        resolve(reply);
      };
      pending = { page, answer };
      this.#pages.set(target, pending);
      this.#child?.send({ target } satisfies PageRequest);
    }
    return pending.page;
  }

  signal(signal: NodeJS.Signals): void {
    this.#child?.kill(signal);
  }

  /** False if the process failed or had to be killed. */
  async stop(): Promise<boolean> {
    clearTimeout(this.#timer);
    const child = this.#child;
    if (child === undefined) return true;
    this.#timer = setTimeout(() => this.signal("SIGKILL"), STOP_TIMEOUT_MS);
    return new Promise((resolve) => {
      this.#stopped = resolve;
      askToStop(child, this.state === "running");
    });
  }

  #onEnd(how: string, isClean: boolean, ranMs: number): void {
    clearTimeout(this.#timer);
    this.#child = undefined;
    this.state = "down";
    this.lastExit = how;
    this.hasStarted ??= false;
    for (const pending of this.#pages.values()) pending.answer();
    if (this.#stopped !== undefined) return this.#stopped(isClean);
    if (ranMs >= STABLE_MS) this.#delayMs = FIRST_DELAY_MS;
    this.#logger.log("error", "a store has ended, and will be restarted", {
      store_index: this.index,
      exit: how,
      delay_ms: this.#delayMs,
    });
    this.#timer = setTimeout(() => {
      this.restarts += 1;
      this.start();
    }, this.#delayMs);
    this.#delayMs = Math.min(2 * this.#delayMs, MAX_DELAY_MS);
    this.#changed();
  }
}
