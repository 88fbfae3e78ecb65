/**
 * Runs the probes and lookups that outlive the call that caused them. Otherwise callers with short
 * deadlines would never learn what they need. Each task has a time limit and ends at `close`, so an
 * idle client becomes quiet.
 */
import { ClientError } from "../errors.ts";
import type { Ports } from "../ports.ts";
import { Backoff } from "./backoff.ts";

/** A task beyond this number is left out. A later call causes it again. */
const MAX_TASKS = 32;

/** The time limit of a task that waits for an election. */
export const FAILOVER_MS = 10_000;
/** The time limit of a task that finishes a lookup. */
export const LOOKUP_MS = 3000;

export class Background<Name> {
  readonly #ports: Ports;
  readonly #limitMs: number;
  readonly #running = new Set<Name>();

  constructor(ports: Ports, limitMs: number) {
    this.#ports = ports;
    this.#limitMs = limitMs;
  }

  /** Starts `task` unless one of that name is running. */
  start(name: Name, task: (backoff: Backoff) => Promise<unknown>): void {
    const { direct, closed } = this.#ports;
    // An embedded database has no other server to turn to.
    if (direct !== undefined || closed?.aborted === true) return;
    if (this.#running.has(name) || this.#running.size >= MAX_TASKS) return;
    this.#running.add(name);
    const backoff = new Backoff(this.#ports, this.#limitMs, undefined);
    void orUnknown(task(backoff)).finally(() => this.#running.delete(name));
  }
}

export const orUnknown = <T>(lookup: Promise<T>): Promise<T | undefined> =>
  lookup.catch((error: unknown) => {
    if (error instanceof ClientError) return undefined;
    throw error;
  });
