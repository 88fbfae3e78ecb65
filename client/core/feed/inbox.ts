/** The receiving side of a `FeedStream`, for transports that push messages. */
import type { ChangeDataEvent } from "../../../engine/protocol/gen/cdcpb.ts";
import type { Answer, CallFailure } from "../ports.ts";

export class FeedInbox {
  readonly #queue: { readonly reply: ChangeDataEvent; readonly taken: () => void }[] = [];
  #end: Answer<ChangeDataEvent> | undefined;
  #waiting: ((answer: Answer<ChangeDataEvent>) => void) | undefined;

  /** Messages that nobody has taken yet. */
  get size(): number {
    return this.#queue.length;
  }

  /** The transport may let more messages come after `taken`. */
  push(reply: ChangeDataEvent, taken: () => void): void {
    this.#queue.push({ reply, taken });
    this.#deliver();
  }

  /** The reader gets the end only after the messages that have already arrived. */
  end({ code, message }: Pick<CallFailure, "code" | "message">): void {
    this.#end ??= { ok: false, reason: "lost", code, message };
    this.#deliver();
  }

  receive(): Promise<Answer<ChangeDataEvent>> {
    return new Promise((resolve) => {
      this.#waiting = resolve;
      this.#deliver();
    });
  }

  #deliver(): void {
    const resolve = this.#waiting;
    if (resolve === undefined) return;
    const next = this.#queue.shift();
    const answer = next === undefined ? this.#end : { ok: true as const, reply: next.reply };
    if (answer === undefined) return;
    this.#waiting = undefined;
    resolve(answer);
    next?.taken();
  }
}
