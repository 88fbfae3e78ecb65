/**
 * Sends the raw writes of several callers as one write with one slot. A retry leaves out those that
 * have ended and never adds one, so each lost attempt contained all its keys (`raw-writes.ts`).
 */
import type { Context } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { Backoff } from "../calls/backoff.ts";
import { Ending } from "../calls/signals.ts";
import { copyOf } from "../errors.ts";
import type { Batch } from "../routing/batches.ts";
import type { Cluster, Located } from "../routing/cluster.ts";
import type { Item, WaitingWrite } from "./waiting-write.ts";
import {
  fencedOptions,
  hasLostOwnAttempt,
  isRefusal,
  type KeysCall,
  type KeysMethod,
  throwIfRefused,
} from "./write-calls.ts";
import type { FencedWrite } from "../routing/write-fence.ts";

type Parts = readonly Batch<Item>[];

/** Gives each write its outcome, and never rejects. `parent` is the write that was divided. */
export async function sendShared(
  cluster: Cluster,
  { located, items }: Batch<Item>,
  parent?: FencedWrite,
): Promise<void> {
  const sendParts = (parts: Parts, whole: FencedWrite | undefined): Promise<unknown> =>
    Promise.all(parts.map((part) => sendShared(cluster, part, whole)));
  const independent = await cluster.fencing.once(async (write): Promise<Parts> => {
    const parts = await new SharedRequest(cluster, located, items).send(write);
    if (!hasLostOwnAttempt(write, parent)) return parts;
    // A lost attempt may have been applied, so each part must name it.
    await sendParts(parts, write);
    return [];
  }, parent);
  await sendParts(independent, parent);
}

class SharedRequest {
  readonly #cluster: Cluster;
  readonly #items: readonly Item[];
  /** The writes whose callers still wait. The request is cancelled when none is left. */
  readonly #writes = new Set<WaitingWrite>();
  readonly #backoff: Backoff;
  #located: Located;

  constructor(cluster: Cluster, located: Located, items: readonly Item[]) {
    this.#cluster = cluster;
    this.#located = located;
    this.#items = items;
    const abandoned = new Ending();
    this.#backoff = new Backoff(cluster.ports, Infinity, abandoned);
    const work = { runner: this.#backoff };
    for (const { write } of items) if (!write.ended.aborted) this.#writes.add(write);
    this.#backoff.callers = [...this.#writes].flatMap(({ backoff }) => backoff.callers ?? backoff);
    for (const write of this.#writes) {
      write.backoff.awaited = work;
      (write.backoff.sent.shared ??= []).push(this.#backoff.sent);
      write.ended.addEventListener("abort", () => {
        this.#writes.delete(write);
        if (this.#writes.size === 0) abandoned.abort();
      });
    }
  }

  /** Returns the parts into which the request must be divided, if any. */
  async send(fenced: FencedWrite): Promise<Parts> {
    if (this.#writes.size === 0) return [];
    try {
      return await this.#sendWhileInOneRegion(fenced);
    } catch (error) {
      // A store refuses a whole request for one key, TTL or size. Halving it finds that write.
      const isRefused = isRefusal(error);
      if (isRefused && this.#writes.size > 1) return this.#halves();
      for (const write of this.#writes) write.end({ error: isRefused ? error : copyOf(error) });
      return [];
    }
  }

  async #sendWhileInOneRegion(fenced: FencedWrite): Promise<Parts> {
    const [cluster, backoff, options] = [this.#cluster, this.#backoff, fencedOptions(fenced)];
    let sentItems: readonly Item[] = [];
    const make = (context: Context): KeysCall => {
      sentItems = this.#waitingItems();
      backoff.noteFailure(`store ${context.peer?.storeId}: deadline exceeded`);
      return this.#items[0]!.write.callWith(context, sentItems);
    };
    for (;;) {
      const sent = await cluster.sendTo<KeysMethod>(backoff, this.#located, options, make);
      if (sent.type === "reply") {
        throwIfRefused(sent.response.error);
        for (const { write } of sentItems) write.noteWritten();
        return [];
      }
      const parts = await cluster.group(backoff, this.#waitingItems(), ({ key }) => key);
      if (parts.length !== 1) return parts;
      this.#located = parts[0]!.located;
    }
  }

  #waitingItems(): readonly Item[] {
    // Nothing wakes a write when another batch of its call fails.
    for (const write of this.#writes) if (write.backoff.hasEnded) write.end();
    return this.#items.filter(({ write }) => this.#writes.has(write));
  }

  #halves(): Parts {
    const first = new Set([...this.#writes].slice(0, this.#writes.size >> 1));
    return [true, false].map((isFirst) => ({
      located: this.#located,
      items: this.#items.filter(({ write }) => first.has(write) === isFirst),
    }));
  }
}
