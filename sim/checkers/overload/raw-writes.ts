/**
 * Compares the raw puts that a client sends with those that the stores start. The values of a key
 * must differ in their first four bytes.
 *
 * A store must start the puts of one stream and key in the order in which they were sent. Each put
 * has a raw client of its own, so one that was refused as overloaded takes the place of its repeat.
 * The scenario `raw-writes` judges the order of one raw client's calls through such refusals.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import type { Answer } from "../../../client/core/ports.ts";
import { overloadOf } from "../../../client/core/routing/route-errors.ts";
import type { RawPutRequest, RawPutResponse } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import { STORE_STEPPED } from "../../kernel/events.ts";
import { on } from "../../kernel/run-state.ts";
import type { World } from "../../kernel/world.ts";
import { type CheckName, checkName, passed, violated } from "../verdict.ts";

export const REFUSED_CALLS: CheckName = checkName("refused calls");
const WRITE_ORDER = checkName("write order");

interface Put {
  readonly key: Key;
  /** The attempts of the put, except those that a store has refused as overloaded. */
  attempts: number;
  /** The position of its latest start among all starts; 0 before the first. */
  startedAt: number;
  isAcknowledged: boolean;
  /** False once an attempt has failed for another reason than an overload, or has gone alone. */
  isOrdered: boolean;
}

const textOf = ({ key, value }: RawPutRequest): string =>
  `${key} = ${value.subarray(0, 4).join(".")}`;

export class RawWriteChecker {
  readonly #world: World;
  readonly #name: string;
  /** By `textOf`, in the order of their latest attempts. */
  readonly #puts = new Map<string, Put>();
  #starts = 0;

  constructor(world: World, name: string) {
    this.#world = world;
    this.#name = name;
    on(world, STORE_STEPPED, (_, { inputs }) => {
      for (const input of inputs) {
        if (input.type !== "request" || input.call.method !== "RawPut") continue;
        const put = this.#puts.get(textOf(input.call.request));
        if (put !== undefined) put.startedAt = ++this.#starts;
      }
    });
  }

  observe(call: TikvCall, isBatched: boolean, answering: Promise<Answer<TikvReply>>): void {
    if (call.method !== "RawPut") return;
    const { key } = call.request;
    const text = textOf(call.request);
    const put = this.#puts.getOrInsertComputed(text, () => ({
      key,
      attempts: 0,
      startedAt: 0,
      isAcknowledged: false,
      isOrdered: true,
    }));
    this.#puts.delete(text);
    this.#puts.set(text, put);
    put.attempts += 1;
    put.isOrdered &&= isBatched;
    void answering.then((answer) => {
      if (overloadOf(answer) !== undefined) put.attempts -= 1;
      else if (answer.ok && (answer.reply.response as RawPutResponse).regionError === undefined)
        put.isAcknowledged = true;
      else put.isOrdered = false;
    });
  }

  /** Judges and forgets the puts so far. All of them must have ended. */
  check(): void {
    const latest = new Map<Key, number>();
    for (const [put, { key, attempts, startedAt, isAcknowledged, isOrdered }] of this.#puts) {
      if (attempts === 0)
        this.#expect(REFUSED_CALLS, startedAt === 0, put, "although it was refused as overloaded");
      if (!isAcknowledged || !isOrdered) continue;
      const follows = startedAt > (latest.get(key) ?? 0);
      this.#expect(WRITE_ORDER, follows, put, "before an earlier put of its key");
      latest.set(key, startedAt);
    }
    this.#puts.clear();
  }

  #expect(check: CheckName, holds: boolean, put: string, problem: string): void {
    if (holds) return passed(this.#world, check);
    const text = `a store has started the raw put ${put} ${problem}`;
    violated(this.#world, check, text, { nodes: [this.#name] });
  }
}
