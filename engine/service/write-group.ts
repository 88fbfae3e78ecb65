/**
 * Group commit: the writes that a driver holds back so that they share a step. They leave together
 * and in order. The store's rule for holding them is in `store/group-commit.ts`.
 */
import type { Timers } from "./ports.ts";

export interface WriteGroupPorts<Input> {
  readonly timers: Timers;
  /** The longest that a write is held. */
  readonly maxMs: number;
  /** Whether `count` writes should wait, in the machine's current state. */
  holds(count: number): boolean;
  /** Queues an input for the next step. */
  push(input: Input): void;
}

export class WriteGroup<Input> {
  readonly #ports: WriteGroupPorts<Input>;
  #held: Input[] = [];
  #timer: unknown;

  constructor(ports: WriteGroupPorts<Input>) {
    this.#ports = ports;
  }

  add(input: Input): void {
    const ports = this.#ports;
    if (this.#held.length === 0 && !ports.holds(1)) return ports.push(input);
    this.#held.push(input);
    if (ports.holds(this.#held.length)) this.#timer ??= ports.timers.set(ports.maxMs, this.release);
    else this.release();
  }

  /** Ask after each step: true if it has ended what the held writes waited for. */
  isDue(): boolean {
    return this.#held.length > 0 && !this.#ports.holds(this.#held.length);
  }

  /** Removes the held writes and returns them. */
  take(): Input[] {
    const inputs = this.#held;
    this.#held = [];
    if (this.#timer !== undefined) this.#ports.timers.clear(this.#timer);
    this.#timer = undefined;
    return inputs;
  }

  /** Queues the held writes for the next step. */
  readonly release = (): void => {
    for (const input of this.take()) this.#ports.push(input);
  };
}
