/**
 * Lets only a few reads and prewrites into the store at once. The others wait in order, so that a
 * step stays short however many transactions the application starts. Calls that end a transaction
 * or wait for a lock never wait here.
 */
import { admission, MAX_WAITING } from "../../engine/protocol/back-pressure.ts";
import { isRepeatableRead } from "../../engine/protocol/repeatable.ts";

const MAX_RUNNING = 256;

export const QUEUE_FULL: string = `${MAX_WAITING} calls wait for the store`;

export const needsAdmission = (method: string): boolean =>
  method === "KvPrewrite" || isRepeatableRead(method);

export class Admission {
  #running = 0;
  /** The two ends of the queue: `#next` is in reverse order. */
  #next: (() => boolean)[] = [];
  #later: (() => boolean)[] = [];

  /**
   * False if the queue is full. `start` returns false if its call has ended meanwhile; otherwise
   * `leave` must follow, after it has returned.
   */
  enter(start: () => boolean): boolean {
    const waiting = this.#next.length + this.#later.length;
    if (admission(waiting, this.#running < MAX_RUNNING) === "reject") return false;
    this.#later.push(start);
    this.#startWaiting();
    return true;
  }

  leave(): void {
    this.#running -= 1;
    this.#startWaiting();
  }

  #startWaiting(): void {
    while (this.#running < MAX_RUNNING) {
      if (this.#next.length === 0) [this.#next, this.#later] = [this.#later.reverse(), this.#next];
      const start = this.#next.pop();
      if (start === undefined) return;
      if (start()) this.#running += 1;
    }
  }
}
