/** Requests that the client library has no method for, and what workloads do with any outcome. */
import { assert } from "../../engine/base/assert.ts";
import { EMPTY_KEY, type Key, keyFromBytes, keyToBytes } from "../../engine/base/bytes.ts";
import { type KeyRange, within } from "../../engine/base/range.ts";
import { Backoff } from "../../client/core/calls/backoff.ts";
import type { KeyValue } from "../../client/core/bytes.ts";
import { Cluster, REPEATABLE, type ResponseOf } from "../../client/core/routing/cluster.ts";
import { ClientError } from "../../client/core/errors.ts";
import type { Ports } from "../../client/core/ports.ts";
import type { TxnClient } from "../../client/core/txn/txn-client.ts";
import type { Context } from "../../engine/protocol/gen/kvrpcpb.ts";
import { RequestHeader, SetGCBarrierRequest } from "../../engine/protocol/gen/pdpb.ts";
import { type PdCall, TIKV_SERVICE, type TikvCall } from "../../engine/protocol/services.ts";
import { countOutcome } from "../checkers/history.ts";
import { type CheckName, passed, violated } from "../checkers/verdict.ts";
import { endpointsOf } from "../kernel/endpoints.ts";
import type { World } from "../kernel/world.ts";
import type { ClientContext } from "./definition.ts";
import { failureOf, type Mode, PATIENCE } from "./library.ts";
import { audited } from "../cluster/holders.ts";

type Method = TikvCall["method"];
type CallOf<M extends Method> = Extract<TikvCall, { readonly method: M }>;
export type Fields<M extends Method> = Partial<CallOf<M>["request"]>;

export type Caller = Pick<ClientContext, "world" | "name">;

export const ALL_KEYS: KeyRange = { start: EMPTY_KEY, end: EMPTY_KEY };

export function callOf<M extends Method>(
  method: M,
  context: Context,
  fields: Fields<M>,
): CallOf<M> {
  const type = TIKV_SERVICE.methods[method].request as { make(fields: object): unknown };
  return { method, request: type.make({ ...fields, context }) } as CallOf<M>;
}

export const backoffOf = ({ ports }: Cluster): Backoff =>
  new Backoff(ports, PATIENCE.timeoutMs, undefined);

export const rawClusterOf = (world: World, ports: Ports, keyspace?: string): Cluster =>
  audited(world, new Cluster(ports, endpointsOf(world), "raw", keyspace));

/** To the region of `key`. It is repeated after a lost answer. */
export const send = <M extends Method>(
  cluster: Cluster,
  key: Key,
  method: M,
  fields: Fields<M>,
  backoff: Backoff = backoffOf(cluster),
): Promise<ResponseOf<M>> =>
  cluster.send<M>(backoff, key, REPEATABLE, (context) => callOf(method, context, fields));

/** Sends a call to the leader of PD. */
export function askPd<M extends PdCall["method"]>(
  cluster: Cluster,
  method: M,
  fields: Omit<Extract<PdCall, { readonly method: M }>["request"], "header">,
): ReturnType<typeof cluster.placement.call<M>> {
  const make = (header: unknown): PdCall => ({ method, request: { header, ...fields } }) as PdCall;
  return cluster.placement.call(backoffOf(cluster), method, make);
}

/** To each region of `range` in turn. `fields` gets the subrange in that region. */
export async function* sendToEach<M extends Method>(
  cluster: Cluster,
  backoff: Backoff,
  range: KeyRange,
  method: M,
  fields: (subrange: { readonly startKey: Key; readonly endKey: Key }) => Fields<M>,
): AsyncGenerator<Awaited<ResponseOf<M>>, void> {
  for (let start = range.start; ;) {
    const located = await cluster.locate(backoff, start);
    const { end } = within({ start, end: range.end }, located);
    const sent = await cluster.sendTo<M>(backoff, located, REPEATABLE, (context) =>
      callOf(method, context, fields({ startKey: start, endKey: end })),
    );
    if (sent.type === "moved") continue;
    yield sent.response;
    if (end === range.end) return;
    start = end;
  }
}

/** One transaction of puts. A key has one character per byte; an undefined value is a delete. */
export const commit = (
  txn: TxnClient,
  pairs: Iterable<readonly [key: string, value: string | Uint8Array | undefined]>,
  mode?: Mode,
): Promise<void> =>
  txn.transaction(
    async (transaction) => {
      for (const [key, value] of pairs)
        await (value === undefined
          ? transaction.delete(keyToBytes(key as Key), PATIENCE)
          : transaction.put(keyToBytes(key as Key), value, PATIENCE));
    },
    { ...mode?.options, ...PATIENCE },
  );

/** In their order, by their keys without the first `skipped` bytes. */
export async function valuesOf(
  pairs: AsyncIterable<KeyValue> | Iterable<KeyValue>,
  skipped: number = 0,
): Promise<Map<Key, Uint8Array>> {
  const values = new Map<Key, Uint8Array>();
  for await (const { key, value } of pairs) {
    const name = keyFromBytes(key.subarray(skipped));
    assert(!values.has(name), "a read returns each key once");
    values.set(name, value);
  }
  return values;
}

export const splitAt = (
  cluster: Cluster,
  key: string,
  isRawKv: boolean = false,
): Promise<unknown> =>
  send(cluster, key as Key, "SplitRegion", { splitKeys: [key as Key], isRawKv });

/** Calls `onLost` for each attempt without an answer. It may still arrive after later calls. */
export const notingLosses = (ports: Ports, onLost: () => void): Ports =>
  withTikv(ports, async (address, call, options) => {
    const answer = await ports.transport.tikv(address, call, options);
    if (!answer.ok) onLost();
    return answer;
  });

/** Counts the outcome of an operation, and returns it. `failed` is that of any `ClientError`. */
export async function attempt(
  { world, name }: Caller,
  kind: string,
  operation: Promise<unknown>,
  failed?: "refused" | "unknown",
): Promise<"ok" | "refused" | "unknown"> {
  const failure = await failureOf(operation);
  const outcome = (failure && failed) ?? outcomeOf(failure);
  countOutcome(world, name, kind, outcome);
  return outcome;
}

export const outcomeOf = (failure: ClientError | undefined): "ok" | "refused" | "unknown" =>
  failure === undefined ? "ok" : failure.reason === "undetermined" ? "unknown" : "refused";

/** `problem` is the predicate of a sentence about the client. */
export function expect(
  { world, name }: Caller,
  check: CheckName,
  holds: boolean,
  problem: string,
): void {
  if (holds) passed(world, check);
  else violated(world, check, `${name} ${problem}`, { nodes: [name] });
}

export const withTikv = (ports: Ports, tikv: Ports["transport"]["tikv"]): Ports => ({
  ...ports,
  transport: { ...ports.transport, tikv },
});

const NO_EXPIRY = 2n ** 63n - 1n;

/**
 * Sets or moves a GC barrier, as TiDB does for an import. Throws a `ClientError` if no member
 * confirms it.
 */
export async function holdGc(
  world: World,
  cluster: Cluster,
  barrierId: string,
  barrierTs: bigint,
): Promise<void> {
  const options = { timeoutMs: PATIENCE.timeoutMs, signal: undefined };
  const clusterId = await cluster.placement.clusterId(backoffOf(cluster));
  const header = RequestHeader.make({ clusterId });
  const request = SetGCBarrierRequest.make({ header, barrierId, barrierTs, ttlSeconds: NO_EXPIRY });
  const call = { method: "SetGCBarrier", request } as const;
  for (const endpoint of endpointsOf(world)) {
    const answer = await cluster.ports.transport.pd(endpoint, call, options);
    const reply = answer.ok ? answer.reply : undefined;
    if (reply?.method === "SetGCBarrier" && reply.response.newBarrierInfo !== undefined) return;
    cluster.ports.transport.reconnect?.(endpoint);
  }
  throw new ClientError("refused", "no member confirmed the GC barrier");
}
