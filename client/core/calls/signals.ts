/** Signals of the library's own: the engine has no `AbortController`. */
import type { Ports, Signal } from "../ports.ts";

export class Ending implements Signal {
  aborted = false;
  #listeners: Set<() => void> | undefined;

  abort(): void {
    this.aborted = true;
    if (this.#listeners !== undefined) for (const listener of this.#listeners) listener();
  }

  addEventListener(_: "abort", listener: () => void): void {
    (this.#listeners ??= new Set()).add(listener);
  }

  removeEventListener(_: "abort", listener: () => void): void {
    this.#listeners?.delete(listener);
  }
}

/** Aborted as soon as one of the two is. A listener may hear of both. */
export const eitherOf = (one: Signal, other: Signal | undefined): Signal =>
  other === undefined ? one : new Either(one, other);

/** Each call with a signal makes one, and V8 creates an object literal with getters slowly. */
class Either implements Signal {
  readonly #one: Signal;
  readonly #other: Signal;

  constructor(one: Signal, other: Signal) {
    this.#one = one;
    this.#other = other;
  }

  get aborted(): boolean {
    return this.#one.aborted || this.#other.aborted;
  }

  get reason(): unknown {
    return this.#one.aborted ? this.#one.reason : this.#other.reason;
  }

  addEventListener(type: "abort", listener: () => void, options?: { once?: boolean }): void {
    this.#one.addEventListener(type, listener, options);
    this.#other.addEventListener(type, listener, options);
  }

  removeEventListener(type: "abort", listener: () => void): void {
    this.#one.removeEventListener(type, listener);
    this.#other.removeEventListener(type, listener);
  }
}

/** The signal that the library listens to in place of a caller's `signal`. */
export const relayOf = ({ observer }: Ports, signal: Signal | undefined): Signal | undefined =>
  signal && (observer?.relaySignal?.(signal) ?? signal);

export function whenAborted(signal: Signal): Promise<void> {
  return endOrAbort(new Promise(() => undefined), signal);
}

/** Resolves when `work` has ended, which never rejects, or `signal` is aborted. */
export function endOrAbort(work: Promise<void>, signal: Signal): Promise<void> {
  return new Promise((resolve) => {
    const stop = (): void => {
      signal.removeEventListener("abort", stop);
      resolve();
    };
    signal.addEventListener("abort", stop);
    void work.then(stop);
    if (signal.aborted) stop();
  });
}
