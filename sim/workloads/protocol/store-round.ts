/** A round of requests to stores, on keys that no other round uses. */
import { EMPTY_BYTES, Key, prefixEnd } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import type { Backoff } from "../../../client/core/calls/backoff.ts";
import {
  type Located,
  REPEATABLE,
  type SendOptions,
} from "../../../client/core/routing/cluster.ts";
import { ClientError } from "../../../client/core/errors.ts";
import { CommandPri, Context, DiskFullOpt } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { TIKV_SERVICE } from "../../../engine/protocol/gen/tikvpb.ts";
import type { TikvCall, TikvUnaryMethods } from "../../../engine/protocol/services.ts";
import { namedKeys, type StoreAttempt } from "../../checkers/protocol/store-attempt.ts";
import type { StoreMachine } from "../../kernel/world.ts";
import { sample } from "../../base/random.ts";
import { contextOf } from "./connection.ts";
import { bytesOf, hasManyLost, joinAll, Round } from "./round.ts";

export type StoreMethod = TikvCall["method"];

type StoreResponse<M extends StoreMethod> = TikvUnaryMethods[M]["response"];

export type Bounds = Readonly<Record<"startKey" | "endKey", Key>>;

/** Some fields of a request and of its context. */
export type Fields<M extends StoreMethod> = Partial<
  Omit<TikvUnaryMethods[M]["request"], "context">
> & {
  readonly context?: Partial<Context>;
};

export function storeCall<M extends StoreMethod>(
  method: M,
  fields: Fields<M>,
  route?: Partial<Context>,
): TikvCall {
  const context = route && Context.make({ ...route, ...fields.context });
  const { request } = TIKV_SERVICE.methods[method];
  return { method, request: request.make({ ...fields, context }) } as TikvCall;
}

export class StoreRound extends Round {
  /** Sorted. */
  keys: readonly Key[] = [];
  attempts: StoreAttempt[] = [];
  readonly prefix: Key = Key(`t${this.id}/`);
  /** Options of the context that must not change any result. */
  readonly #hints: Partial<Context> = this.oneIn(4) ? drawHints(this) : {};
  #values = 0;

  get shouldStop(): boolean {
    return hasManyLost(this.attempts);
  }

  /** Empty or unique, and often at the limit for values that are stored inline. */
  value(): Uint8Array {
    if (this.oneIn(12)) return EMPTY_BYTES;
    return bytesOf(`v${(this.#values += 1)}`.padEnd(this.oneOf([0, 0, 0, 0, 255, 256, 256])));
  }

  /** A random range, whose bounds are mostly keys of the round. */
  range(): Bounds {
    const bounds = [this.prefix, ...this.keys, prefixEnd(this.prefix)];
    const [startKey, endKey] = this.oneIn(3)
      ? [bounds[0], bounds.at(-1)]
      : sample(this.random, bounds, 2);
    return { startKey: startKey!, endKey: endKey! };
  }

  locate(key: Key): Promise<Located> {
    return this.connection.cluster.locate(this.backoff(), key);
  }

  /** Undefined if the region has changed. */
  async sendTo<M extends StoreMethod>(
    located: Located,
    method: M,
    fields: Fields<M>,
    backoff: Backoff = this.backoff(),
    options: SendOptions = REPEATABLE,
  ): Promise<StoreResponse<M> | undefined> {
    const { cluster, recordings } = this.connection;
    let isRetryRequest = false;
    const sent = await cluster.sendTo<StoreMethod>(backoff, located, options, (route) => {
      const call = storeCall(method, fields, { ...route, ...this.#hints, isRetryRequest });
      isRetryRequest = true;
      if (method !== "SplitRegion")
        recordings.set(contextOf(call), { call, attempts: this.attempts, bounds: located });
      return call;
    });
    return sent.type === "reply" ? sent.response : undefined;
  }

  /** Sends to the region of `key`, wherever that is. */
  async send<M extends StoreMethod>(
    key: Key,
    method: M,
    fields: Fields<M>,
  ): Promise<StoreResponse<M>> {
    const [response] = await this.sendByRegion([key], method, () => fields);
    return response!;
  }

  /**
   * One request for each region of `keys`, in parallel. Regroups after a split, as client-go does.
   */
  async sendByRegion<M extends StoreMethod>(
    keys: readonly Key[],
    method: M,
    fieldsOf: (keys: Key[], region: KeyRange) => Fields<M>,
    options: SendOptions = REPEATABLE,
    backoff: Backoff = this.backoff(),
  ): Promise<StoreResponse<M>[]> {
    const groups = await this.connection.cluster.group(backoff, keys, (key) => key);
    const sending = groups.map(async ({ located, items }): Promise<StoreResponse<M>[]> => {
      const response = await this.sendTo(
        located,
        method,
        fieldsOf([...items], located),
        backoff,
        options,
      );
      return response === undefined
        ? this.sendByRegion(items, method, fieldsOf, options, backoff)
        : [response];
    });
    return ([] as StoreResponse<M>[]).concat(...(await joinAll(sending)));
  }

  /** Sends an earlier request again, as a late duplicate. Its keys may span regions by now. */
  async replay({ call, bounds }: StoreAttempt): Promise<void> {
    const located = await this.locate(namedKeys(call)[0] ?? bounds.start);
    await this.sendTo(located, call.method, { ...call.request, context: {} });
  }

  async split(key: Key, isRawKv: boolean = false): Promise<void> {
    if (this.connection.splitsLeft <= 0) return;
    this.connection.splitsLeft -= 1;
    const fields = this.oneIn(2)
      ? { splitKey: key, isRawKv }
      : { splitKeys: this.oneOf<Key[]>([[key], [key, key]]), isRawKv };
    const { regions } = await this.send(key, "SplitRegion", fields);
    this.expect(fields, regions.at(-1)?.startKey, this.connection.cluster.keys.regionKey(key));
  }

  /** One unrecorded call to one store. A gRPC status is returned like a response. */
  async callStore<M extends StoreMethod>(
    store: StoreMachine,
    method: M,
    fields: Fields<M>,
    route?: Partial<Context>,
  ): Promise<StoreResponse<M>> {
    const outcome = await this.connection.call(store, storeCall(method, fields, route));
    if (outcome.type === "lost")
      throw new ClientError("timeout", `${store.name} did not answer ${method}`);
    const response: unknown =
      outcome.type === "reply" ? outcome.reply.response : { code: outcome.code };
    return response as StoreResponse<M>;
  }
}

const drawHints = (round: Round): Partial<Context> => ({
  priority: round.oneOf([CommandPri.Low, CommandPri.High]),
  diskFullOpt: DiskFullOpt.AllowedOnAlmostFull,
  maxExecutionDurationMs: 20_000,
  busyThresholdMs: 20_000,
  recordTimeStat: true,
  recordScanStat: true,
  requestSource: "external_Select",
  resourceControlContext: { resourceGroupName: "default", overridePriority: 1 },
  taskId: 1n,
  txnSource: 1n,
});
