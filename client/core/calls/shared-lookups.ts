/**
 * Lets concurrent calls share a lookup with all its retries. The first caller runs it, and the
 * others wait, each with its own deadline and signal. If the running caller times out, the waiter
 * with the most time left takes over. If it is aborted, the lookup goes on while others wait: a
 * series of aborted calls could otherwise restart it for ever. No lookup outlives all its callers.
 */
import type { Backoff } from "./backoff.ts";
import { ClientError, copyOf } from "../errors.ts";
import { Ending, endOrAbort } from "./signals.ts";
import { LookupBackoff } from "./lookup-backoff.ts";

type Work<T> = (backoff: Backoff) => Promise<T>;

interface Run {
  /** The backoff with which the lookup runs now. */
  runner: LookupBackoff;
  /** Cancels `runner`. It exists only if the running caller has a signal. */
  stop: Ending | undefined;
  /** True once the running caller has been aborted. */
  isAbandoned: boolean;
}

interface Lookup<T> extends Run {
  /** The signal that wakes each waiter, and the waiter's backoff. */
  readonly waiters: Map<Ending, Backoff>;
  outcome?: { readonly value: T } | { readonly error: unknown };
}

export class SharedLookups<Name, T> {
  readonly #running = new Map<Name, Lookup<T>>();

  isRunning(name: Name): boolean {
    return this.#running.has(name);
  }

  /** Returns the result of the running lookup of `name`, or runs `work` if there is none. */
  async run(backoff: Backoff, name: Name, work: Work<T>): Promise<T> {
    backoff.check();
    let lookup = this.#running.get(name);
    if (lookup === undefined) {
      lookup = { ...runFor(backoff), waiters: new Map() };
      this.#running.set(name, lookup);
    } else {
      const woken = new Ending();
      lookup.waiters.set(woken, backoff);
      limitPauses(lookup, backoff);
      lookup.runner.hurry();
      await backoff.waitFor(woken, lookup);
      // A caller that is still listed was woken by its own deadline or signal.
      if (lookup.waiters.delete(woken)) leave(lookup, backoff);
      const { outcome } = lookup;
      if (outcome !== undefined) {
        if ("error" in outcome) throw copyOf(outcome.error);
        return outcome.value;
      }
    }
    const { runner } = lookup;
    const result = this.#execute(backoff, name, lookup, work);
    if (backoff.signal !== undefined) {
      await endOrAbort(result.then(ignore, ignore), backoff.signal);
      if (backoff.signal.aborted) {
        if (lookup.runner === runner) lookup.isAbandoned = true;
        leave(lookup, backoff);
      }
    }
    return result;
  }

  /** As `run`, but the result comes from a lookup that began after this call. */
  async runFresh(backoff: Backoff, name: Name, work: Work<T>): Promise<T> {
    if (this.isRunning(name)) await this.run(backoff, name, work);
    return this.run(backoff, name, work);
  }

  async #execute(backoff: Backoff, name: Name, lookup: Lookup<T>, work: Work<T>): Promise<T> {
    try {
      lookup.runner.check();
      const value = await work(lookup.runner);
      lookup.outcome = { value };
      return value;
    } catch (error) {
      if (!concernsOnlyCaller(error)) lookup.outcome = { error };
      throw error;
    } finally {
      backoff.noteFailure(lookup.runner.lastFailure);
      if (lookup.outcome !== undefined) wakeAll(lookup);
      if (!handOver(lookup)) this.#running.delete(name);
    }
  }
}

const ignore = (): void => undefined;

function runFor(backoff: Backoff): Run {
  const stop = backoff.signal && new Ending();
  return { runner: new LookupBackoff(backoff, stop), stop, isAbandoned: false };
}

function limitPauses({ runner }: Run, waiter: Backoff): void {
  runner.maxStorePauseMs = Math.min(runner.maxStorePauseMs, waiter.maxStorePauseMs);
}

/** Throws the caller's own timeout or abort. The last caller to leave cancels the lookup. */
function leave<T>({ isAbandoned, waiters, stop }: Lookup<T>, backoff: Backoff): never {
  if (isAbandoned && waiters.size === 0) stop?.abort();
  return backoff.giveUp();
}

function wakeAll<T>({ waiters }: Lookup<T>): void {
  for (const woken of waiters.keys()) woken.abort();
  waiters.clear();
}

/**
 * Returns false if no waiter can go on. If the oldest waiter took over, a burst that times out
 * would make one lookup for each call.
 */
function handOver<T>(lookup: Lookup<T>): boolean {
  let next: readonly [Ending, Backoff] | undefined;
  for (const [woken, backoff] of lookup.waiters) {
    if (backoff.hasEnded) woken.abort();
    else if (next === undefined || backoff.deadlineMs >= next[1].deadlineMs)
      next = [woken, backoff];
  }
  if (next === undefined) return false;
  const [woken, backoff] = next;
  backoff.noteFailure(lookup.runner.lastFailure);
  Object.assign(lookup, runFor(backoff));
  for (const waiter of lookup.waiters.values()) limitPauses(lookup, waiter);
  lookup.waiters.delete(woken);
  woken.abort();
  return true;
}

const concernsOnlyCaller = (error: unknown): boolean =>
  error instanceof ClientError && (error.reason === "timeout" || error.reason === "cancelled");
