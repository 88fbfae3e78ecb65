/**
 * Fences the raw writes of one client: once a write is acknowledged, no attempt that the client had
 * given up before can take effect on its keys. The store's side is `store/scheduler/fences.ts`, and
 * the argument is in docs/design/008-regions-and-stores.md.
 */
import { type Error as RegionError, WriteFence } from "../protocol/gen/errorpb.ts";
import type { Context } from "../protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../protocol/services.ts";
import type { Answer, Random } from "./ports.ts";

/** A region that was forgotten costs one more round trip. */
const MAX_REGIONS = 65_536;

type Send = (call: TikvCall) => Promise<Answer<TikvReply>>;

export class Fencing {
  readonly #random: Random;
  #writer: number | undefined;
  #generation = 0;
  /** By region id, the fence that its leader has last returned. */
  readonly #leaders = new Map<number, WriteFence>();

  constructor(random: Random) {
    this.#random = random;
  }

  /** One attempt. If the leader refuses it and names its fence, it is sent once more at once. */
  async send(call: TikvCall, send: Send): Promise<Answer<TikvReply>> {
    const answer = await this.#sendOnce(call, send);
    return fenceOf(answer) === undefined ? answer : this.#sendOnce(call, send);
  }

  /** Gives up all attempts that have been sent so far. */
  advance(): void {
    this.#generation += 1;
  }

  async #sendOnce({ method, request }: TikvCall, send: Send): Promise<Answer<TikvReply>> {
    const { context } = request as { readonly context: Context };
    const writer = (this.#writer ??= Math.floor(this.#random.next() * Number.MAX_SAFE_INTEGER));
    const { term = 0, epoch = 0 } = this.#leaders.get(context.regionId) ?? {};
    const generation = this.#generation;
    const fence = WriteFence.make({ term, epoch, writer, generation });
    const fenced = { ...request, context: { ...context, fence } };
    const answer = await send({ method, request: fenced } as TikvCall);
    // A store that answers will do no more with the attempt than is in its log already.
    if (!answer.ok && generation === this.#generation) this.advance();
    const current = fenceOf(answer);
    if (current !== undefined) this.#learn(context.regionId, current);
    return answer;
  }

  #learn(region: number, current: WriteFence): void {
    // Greater only if another client has drawn the same id.
    this.#generation = Math.max(this.#generation, current.generation);
    this.#leaders.set(region, current);
    if (this.#leaders.size > MAX_REGIONS) this.#leaders.delete(this.#leaders.keys().next().value!);
  }
}

function fenceOf(answer: Answer<TikvReply>): WriteFence | undefined {
  if (!answer.ok) return undefined;
  const { regionError } = answer.reply.response as { readonly regionError?: RegionError };
  return regionError?.staleCommand?.fence;
}
