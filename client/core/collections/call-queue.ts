/** Runs the calls of one transaction to its collections in the order in which they were made. */
import { assert } from "../../../engine/base/assert.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import type { Budget } from "../calls/budget.ts";
import { Ending } from "../calls/signals.ts";

interface Waiting<Write> {
  readonly start: () => void;
  /** The next call starts as soon as a read has started, but only when a write has ended. */
  readonly isRead: boolean;
  readonly write: Write | undefined;
  next: Waiting<Write> | undefined;
}

/**
 * Each call has names for what it touches, and a read waits only if it shares one with a write.
 * `Write` describes a write to those that run before it.
 */
export class CallQueue<Write> {
  /** For each name, the number of its writes that run or wait. It has no zeros. */
  readonly #writes = new Map<Key, number>();
  #first: Waiting<Write> | undefined;
  #last: Waiting<Write> | undefined;
  #isRunning = false;
  /** The number of waiting reads that take a lock. */
  #waitingLocks = 0;

  get hasWrites(): boolean {
    return this.#writes.size > 0;
  }

  get hasWaitingCalls(): boolean {
    return this.#first !== undefined;
  }

  /** Runs `work` alone, after all earlier writes have ended. */
  write<T>(names: readonly Key[], write: Write | undefined, work: () => Promise<T>): Promise<T> {
    for (const name of names) this.#writes.set(name, (this.#writes.get(name) ?? 0) + 1);
    if (!this.#isRunning) return this.#run(names, work);
    return new Promise((resolve, reject) => {
      this.#add(() => void this.#run(names, work).then(resolve, reject), false, write);
    });
  }

  /**
   * Calls `start` after the earlier writes with one of its names, and before the later ones. The
   * read must look at the transaction's buffer before it first waits. If the result of `budgetOf`
   * ends before its turn, the read fails and never starts. Reads that take locks keep their order.
   */
  read<T>(
    { names, takesLock }: { readonly names: readonly Key[]; readonly takesLock: boolean },
    start: () => Promise<T>,
    budgetOf: () => Budget | undefined,
  ): Promise<T> {
    const followsLock = takesLock && this.#waitingLocks > 0;
    if (!followsLock && !names.some((name) => this.#writes.has(name))) return start();
    const budget = budgetOf();
    if (takesLock) this.#waitingLocks += 1;
    budget?.noteFailure("an earlier write of the transaction has not ended");
    return new Promise((resolve) => {
      const waiting = new Ending();
      const endWait = (outcome: () => Promise<T>): void => {
        if (waiting.aborted) return;
        waiting.abort();
        if (takesLock) this.#waitingLocks -= 1;
        resolve((async () => await outcome())());
      };
      this.#add(() => endWait(start), true, undefined);
      void budget?.waitFor(waiting).then(() => endWait(() => budget.giveUp()));
    });
  }

  /** The calls that have not started, in their order. One without a `Write` is undefined. */
  *waitingCalls(): Generator<Write | undefined, void> {
    for (let call = this.#first; call !== undefined; call = call.next) yield call.write;
  }

  #add(start: () => void, isRead: boolean, write: Write | undefined): void {
    assert(this.#isRunning, "a call waits only behind a running write");
    const call = { start, isRead, write, next: undefined };
    if (this.#first === undefined) this.#first = call;
    else this.#last!.next = call;
    this.#last = call;
  }

  async #run<T>(names: readonly Key[], work: () => Promise<T>): Promise<T> {
    this.#isRunning = true;
    try {
      return await work();
    } finally {
      for (const name of names) {
        const left = this.#writes.get(name)! - 1;
        if (left === 0) this.#writes.delete(name);
        else this.#writes.set(name, left);
      }
      this.#startNext();
    }
  }

  #startNext(): void {
    for (let call; (call = this.#first) !== undefined;) {
      this.#first = call.next;
      call.start();
      if (!call.isRead) return;
    }
    this.#last = undefined;
    this.#isRunning = false;
  }
}
