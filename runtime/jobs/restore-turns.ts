/**
 * Lets the jobs of a restore take turns with one buffer for their data files. They share a thread,
 * so running them at once would save no time, and each would hold a file.
 */
import { ReadAhead } from "../../engine/storage/table/stream.ts";

export class RestoreTurns {
  /** Weak, so that the buffer is freed some time after a restore. */
  #buffers: WeakRef<ReadAhead> | undefined;
  #last: Promise<unknown> = Promise.resolve();

  /** `job` starts when the earlier ones have ended, and has the buffers until it ends. */
  run<T>(job: (buffers: ReadAhead) => Promise<T>): Promise<T> {
    const outcome = this.#last.then(() => {
      const buffers = this.#buffers?.deref() ?? new ReadAhead();
      this.#buffers = new WeakRef(buffers);
      return job(buffers);
    });
    this.#last = outcome.catch(() => undefined);
    return outcome;
  }
}
