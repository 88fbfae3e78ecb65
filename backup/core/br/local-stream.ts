/** An ImportSST call to the store of this process. */
import type { Signal } from "../../../client/core/ports.ts";
import type { ImportCall, ImportReply } from "../../../engine/protocol/services.ts";
import { CANCELLED, OK } from "../../../engine/protocol/status.ts";
import { BrError, type LocalStore, type StreamEvent } from "./ports.ts";

export class LocalStream {
  readonly #give: (event: StreamEvent) => void;
  readonly #signal: Signal;
  #isReading = false;
  #reply: ImportReply | undefined;
  #end: BrError | undefined;
  #wake: (() => void) | undefined;

  constructor(store: LocalStore, first: ImportCall, signal: Signal) {
    this.#signal = signal;
    this.#give = store.stream(first, (effect) => {
      if (effect.action === "read") this.#isReading = true;
      else if (effect.action === "send") this.#reply = effect.reply;
      else this.#close(effect.code, effect.message);
      this.#wake?.();
    });
    signal.addEventListener("abort", this.cancel);
    if (signal.aborted) this.cancel();
  }

  /** Does nothing once the call has ended. */
  readonly cancel = (): void => {
    if (this.#end !== undefined) return;
    this.#give({ event: "cancelled" });
    this.#close(CANCELLED, "the call was cancelled");
    this.#wake?.();
  };

  /** Waits until the store reads. */
  async send(event: StreamEvent): Promise<void> {
    while (!this.#isReading && this.#end === undefined) await this.#change();
    if (this.#end !== undefined) throw this.#end;
    this.#isReading = false;
    this.#give(event);
  }

  async reply(): Promise<ImportReply> {
    while (this.#end === undefined) await this.#change();
    if (this.#end.code !== OK || this.#reply === undefined) throw this.#end;
    return this.#reply;
  }

  #close(code: number, message: string): void {
    this.#end ??= new BrError(code, message);
    this.#signal.removeEventListener("abort", this.cancel);
  }

  #change(): Promise<void> {
    return new Promise((resolve) => (this.#wake = resolve));
  }
}
