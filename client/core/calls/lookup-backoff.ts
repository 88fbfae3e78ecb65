/**
 * The backoff of a lookup that one operation runs for others too. It continues the operation's
 * pauses, but its lost calls do not make the operation uncertain.
 */
import type { Signal } from "../ports.ts";
import { Backoff, type BackoffClass } from "./backoff.ts";
import { eitherOf, Ending } from "./signals.ts";

/** A lookup pauses only this long once a new caller waits for it. */
const HURRIED_PAUSE_MS = 100;

export class LookupBackoff extends Backoff {
  /** Shortens the current or the next pause. */
  #hurried = new Ending();

  /** `stop` replaces the signal of `caller`. */
  constructor(caller: Backoff, stop: Signal | undefined) {
    const { ports, leftMs, startMs, siblings, signal } = caller;
    // An abort fails the operation's other batches too, which must not end the lookup either.
    const unlessAborted = siblings && {
      get failed() {
        return siblings.failed && signal?.aborted !== true;
      },
    };
    super(ports, leftMs, stop, { startMs, siblings: unlessAborted });
    this.sharePauses(caller);
    this.noteFailure(caller.lastFailure);
    caller.awaited = { runner: this };
  }

  /** Shortens the pause, so that a new caller does not pay for the failures before it. */
  hurry(): void {
    this.#hurried.abort();
    const inner = this.awaited?.runner;
    if (inner instanceof LookupBackoff) inner.hurry();
  }

  protected override async pause(kind: BackoffClass, ms: number): Promise<void> {
    const { clock } = this.ports;
    const hurried = this.#hurried;
    if (kind === "server_busy") {
      await clock.sleep(ms, this.signal);
      return;
    }
    const earliestMs = clock.nowMs() + Math.min(ms, HURRIED_PAUSE_MS);
    await clock.sleep(ms, eitherOf(hurried, this.signal));
    if (!hurried.aborted) return;
    await clock.sleep(Math.max(0, earliestMs - clock.nowMs()), this.signal);
    this.#hurried = new Ending();
  }

  protected override async pauseToDeadline(kind: BackoffClass): Promise<boolean> {
    const hurried = this.#hurried;
    await this.pause(kind, this.leftMs);
    if (!hurried.aborted) return false;
    if (this.hasTimeLeft) return true;
    if (this.leftMs > 0) await this.ports.clock.sleep(this.leftMs, this.signal);
    return false;
  }
}
