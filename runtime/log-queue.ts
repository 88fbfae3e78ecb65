/**
 * Writes a log's lines at once while its destination takes them, and queues them while it does not.
 * A full queue drops its oldest lines, because the last lines before a crash matter most.
 */

/**
 * Returns the number of bytes written, which is 0 while the destination is full. It never waits.
 */
export type WriteSome = (bytes: Uint8Array) => number;

export const MAX_QUEUED_BYTES: number = 1 << 20;
const RETRY_MS = 50;
/** How long the end of a process waits for a full destination. */
const DRAIN_MS = 1000;
const DRAIN_RETRY_MS = 5;

const NOTHING = new Uint8Array(0);

export class LogQueue {
  readonly #writeSome: WriteSome;
  readonly #describeDropped: (count: number) => string;
  /** The unwritten part of the line in progress, which is finished before any other begins. */
  #rest: Uint8Array = NOTHING;
  /** The number of lines that are lost if `#rest` cannot be written. */
  #restLines = 0;
  #lines: Uint8Array[] = [];
  #bytes = 0;
  #dropped = 0;
  /** Set while lines wait. */
  #timer: NodeJS.Timeout | undefined;

  /** `describeDropped` gives the line that is written in place of dropped ones. */
  constructor(writeSome: WriteSome, describeDropped: (count: number) => string) {
    this.#writeSome = writeSome;
    this.#describeDropped = describeDropped;
  }

  write(line: string): void {
    const bytes = Buffer.from(line);
    this.#lines.push(bytes);
    this.#bytes += bytes.length;
    if (this.#flush()) return;
    for (; this.#bytes > MAX_QUEUED_BYTES && this.#lines.length > 1; this.#dropped++) this.#take();
    if (this.#timer !== undefined) return;
    this.#timer = setInterval(() => this.#flush(), RETRY_MS).unref();
    process.once("exit", this.drain);
  }

  /** Blocks until all lines are written, but for at most `DRAIN_MS`. */
  readonly drain = (): void => {
    const deadlineMs = performance.now() + DRAIN_MS;
    while (!this.#flush() && performance.now() < deadlineMs)
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, DRAIN_RETRY_MS);
    this.#stopRetries();
  };

  /** Returns false if the destination is full. */
  #flush(): boolean {
    try {
      while (this.#rest.length > 0 || this.#beginLine()) {
        const written = this.#writeSome(this.#rest);
        if (written === 0) return false;
        this.#rest = this.#rest.subarray(written);
      }
    } catch {
      // A full disk or a closed pipe must not stop the node. The next line tries again.
      this.#dropped += this.#restLines + this.#lines.length;
      [this.#rest, this.#lines, this.#bytes] = [NOTHING, [], 0];
    }
    this.#stopRetries();
    return true;
  }

  /** Returns false if no line waits. */
  #beginLine(): boolean {
    if (this.#lines.length === 0) return false;
    const dropped = this.#dropped;
    this.#rest = dropped > 0 ? Buffer.from(this.#describeDropped(dropped)) : this.#take();
    [this.#restLines, this.#dropped] = [Math.max(dropped, 1), 0];
    return true;
  }

  #take(): Uint8Array {
    const line = this.#lines.shift()!;
    this.#bytes -= line.length;
    return line;
  }

  #stopRetries(): void {
    if (this.#timer === undefined) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
    process.off("exit", this.drain);
  }
}
