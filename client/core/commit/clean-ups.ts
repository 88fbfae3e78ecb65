/**
 * What a transaction does after its end: the second phase of its commit, or the removal of its
 * locks. A client that is closed gives that work some time, or its locks would hold others up.
 */
import { Backoff } from "../calls/backoff.ts";
import type { Clock, Ports } from "../ports.ts";
import { endOrAbort, Ending } from "../calls/signals.ts";

/** How long a close waits for the clean-up of ended transactions. */
export const CLEAN_UP_MS = 2000;

export class CleanUps {
  /** Takes the place of `Ports.closed` for this work. */
  readonly ended: Ending = new Ending();
  readonly #running = new Set<Promise<void>>();
  #last: { readonly given: Ports; readonly own: Ports } | undefined;

  get isIdle(): boolean {
    return this.#running.size === 0;
  }

  /** Keeps the result, because a copy for each transaction is slow. */
  portsFor(given: Ports): Ports {
    if (this.#last?.given !== given) this.#last = { given, own: { ...given, closed: this.ended } };
    return this.#last.own;
  }

  /** `work` never rejects. */
  add(work: Promise<void>): void {
    this.#running.add(work);
    void work.then(() => this.#running.delete(work));
  }

  /** Waits for all work, for at most `withinMs`, and ends what is left. */
  async finish(clock: Clock, withinMs: number): Promise<void> {
    const { ended } = this;
    void clock.sleep(withinMs, ended).then(() => ended.abort());
    while (!this.isIdle && !ended.aborted) await endOrAbort(this.#all(), ended);
    ended.abort();
  }

  async #all(): Promise<void> {
    await Promise.all(this.#running);
  }
}

/** Never rejects. What `work` leaves undone, other clients resolve. */
export function cleanUp(
  ports: Ports,
  timeoutMs: number,
  work: (backoff: Backoff) => Promise<void>,
): Promise<void> {
  const { cleanUps, log } = ports;
  const backoff = new Backoff(cleanUps?.portsFor(ports) ?? ports, timeoutMs, undefined);
  backoff.callers = [];
  const done = work(backoff).catch((error: unknown) => {
    log?.({ message: "clean-up failed", because: String(error) });
  });
  cleanUps?.add(done);
  return done;
}
