/**
 * Gives an `AbortSignal` one listener, however many calls share it. Node searches a signal's
 * listeners whenever one is added or removed, so a listener for each call takes quadratic time.
 */
import type { Signal } from "../core/ports.ts";

const relays = new WeakMap<Signal, Signal>();

export function relaySignal(signal: Signal): Signal {
  if (!(signal instanceof EventTarget)) return signal;
  return relays.getOrInsertComputed(signal, () => new Relay(signal));
}

/** A relay listens to its source only while it has listeners itself. */
class Relay implements Signal {
  readonly #source: Signal;
  readonly #listeners = new Set<() => void>();

  constructor(source: Signal) {
    this.#source = source;
  }

  get aborted(): boolean {
    return this.#source.aborted;
  }

  get reason(): unknown {
    return this.#source.reason;
  }

  addEventListener(type: "abort", listener: () => void): void {
    if (this.#listeners.size === 0) this.#source.addEventListener(type, this.#onAbort);
    this.#listeners.add(listener);
  }

  removeEventListener(type: "abort", listener: () => void): void {
    if (this.#listeners.delete(listener) && this.#listeners.size === 0)
      this.#source.removeEventListener(type, this.#onAbort);
  }

  readonly #onAbort = (): void => {
    for (const listener of this.#listeners) {
      this.removeEventListener("abort", listener);
      listener();
    }
  };
}
