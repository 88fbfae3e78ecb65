/** Calls of the raw API with values by number, and what their answers say. */
import { unreachable } from "../../engine/base/assert.ts";
import { EMPTY_BYTES, escaped, type Key, keyAfter } from "../../engine/base/bytes.ts";
import { type Context, KvPair } from "../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../../engine/protocol/services.ts";
import { historyOf, invoke, type Record } from "../checkers/history.ts";
import { violated } from "../checkers/verdict.ts";
import { clientState } from "../cluster/client-state.ts";
import type { World } from "../kernel/world.ts";
import { type Caller, callOf } from "./calls.ts";
import type { Result } from "./session.ts";
import { valueBytes, valueId } from "./value.ts";

export type RawKind = "put" | "get" | "delete" | "swap" | "batch_put" | "batch_get" | "scan";

/** `keys` ascend and lie in one region. `records` has their values, and what a swap expects. */
export function rawCall(
  { knobs }: World,
  kind: RawKind,
  context: Context,
  keys: readonly Key[],
  records: readonly { readonly value: number; readonly expected?: number }[],
): TikvCall {
  const [key, { value, expected = 0 }] = [keys[0]!, records[0]!];
  const bytes = (id: number): Uint8Array =>
    id === 0 ? EMPTY_BYTES : valueBytes(id, knobs.valueBytes);
  // All writes of one key go the same way, or swaps would not be ordered with them.
  const forCas = true;
  switch (kind) {
    case "put":
      return callOf("RawPut", context, { key, value: bytes(value), forCas });
    case "delete":
      return callOf("RawDelete", context, { key, forCas });
    case "get":
      return callOf("RawGet", context, { key });
    case "swap": {
      const condition = { previousNotExist: expected === 0, previousValue: bytes(expected) };
      return callOf("RawCompareAndSwap", context, { key, value: bytes(value), ...condition });
    }
    case "batch_put": {
      const pairs = keys.map((one, i) =>
        KvPair.make({ key: one, value: bytes(records[i]!.value) }),
      );
      return callOf("RawBatchPut", context, { pairs, forCas });
    }
    case "batch_get":
      return callOf("RawBatchGet", context, { keys });
    case "scan":
      return callOf("RawScan", context, {
        startKey: key,
        endKey: keyAfter(keys.at(-1)!),
        limit: 10_000,
      });
    default:
      return unreachable(kind);
  }
}

/** The values that a reply shows, by key. `key` is that of a call on one key. */
export function valuesShown({ world, name }: Caller, key: Key, reply: TikvReply): Map<Key, number> {
  const fail = (text: string): void =>
    violated(world, "answers", `${name} on ${escaped(key)}: ${text}`, { nodes: [name] });
  const { error = "" } = reply.response as { readonly error?: string };
  if (error !== "") fail(`the answer is an error: ${error}`);
  const values = new Map<Key, number>();
  for (const pair of pairsIn(key, reply)) {
    const value = valueId(pair.value);
    if (value === undefined) fail(`the value of ${escaped(pair.key)} was never written`);
    if (values.has(pair.key)) fail(`${escaped(pair.key)} comes twice`);
    values.set(pair.key, value ?? 0);
  }
  return values;
}

function pairsIn(
  key: Key,
  { method, response }: TikvReply,
): readonly Pick<KvPair, "key" | "value">[] {
  if (method === "RawGet") return response.notFound ? [] : [{ key, value: response.value }];
  if (method === "RawCompareAndSwap")
    return response.previousNotExist ? [] : [{ key, value: response.previousValue }];
  return method === "RawScan" ? response.kvs : method === "RawBatchGet" ? response.pairs : [];
}

/** Enters operations that begin now into the history. */
export function invokeAll(
  { world, name }: Caller,
  keys: readonly Key[],
  type: Record["type"],
  value: () => number,
  start: number = (clientState(world).nextOrder += 1),
): Record[] {
  const common = { client: name, type, start, startUs: world.timeUs };
  return keys.map((key) => invoke(historyOf(world), key, { ...common, value: value() }));
}

/** Notes how they have ended. */
export function complete(world: World, records: readonly Record[], { type }: Result): void {
  if (type === "unknown") return;
  const end = (clientState(world).nextOrder += 1);
  for (const record of records) {
    record.end = end;
    record.endUs = world.timeUs;
    record.refused = type === "refused";
  }
}
