/** Records the size of each read and write of a step. */
import type { Key } from "../../base/bytes.ts";
import { allows } from "../../base/features.ts";
import type { Ticket } from "../../base/ids.ts";
import type { TikvCall, TikvReply } from "../../protocol/services.ts";
import type { StoreInput } from "../types.ts";
import type { FlowEvent } from "./state.ts";
import type { LoadTurn } from "./turn.ts";

type Events = FlowEvent | undefined;

export function recordFlow(turn: LoadTurn, inputs: readonly StoreInput[]): void {
  if (!allows(turn.level, "scheduling") || !turn.disk.opened) return;
  let { events } = turn.load;
  // With API version 2, raw keys are stored encoded like transactional ones.
  const rawRead = turn.config.raw.apiV2 === true ? "read" : "raw_read";
  for (const input of inputs)
    if (input.type === "request") events = withRequest(events, input.ticket, input.call, rawRead);
  for (const effect of turn.effects)
    if (effect.type === "reply") events = withReply(events, effect.ticket, effect.reply);
  if (events !== turn.load.events)
    turn.load = { events, window: turn.load.window, health: turn.load.health };
}

function withRequest(
  previous: Events,
  ticket: Ticket,
  { method, request }: TikvCall,
  rawRead: FlowEvent["type"],
): Events {
  const event = (type: FlowEvent["type"], key: Key | undefined, keys = 0, bytes = 0): Events => {
    const region = "context" in request ? (request.context?.regionId ?? 0) : 0;
    return { type, ticket, region, key, keys, bytes, previous };
  };
  switch (method) {
    case "RawGet":
      return event(rawRead, request.key);
    case "RawBatchGet":
      return event(rawRead, request.keys[0]);
    case "RawScan":
      return event(rawRead, request.startKey);
    case "RawBatchScan":
      return event(rawRead, request.ranges[0]?.startKey);
    case "KvGet":
      return event("read", request.key);
    case "KvBatchGet":
      return event("read", request.keys[0]);
    case "KvScan":
      return event("read", request.startKey);
    case "Coprocessor":
      return event("read", request.ranges[0]?.start);
    case "RawPut":
    case "RawCompareAndSwap":
      return event("write", undefined, 1, request.key.length + request.value.length);
    case "RawDelete":
      return event("write", undefined, 1, request.key.length);
    case "RawBatchPut":
      return event("write", undefined, request.pairs.length, pairBytes(request.pairs));
    case "KvPrewrite":
    case "KvPessimisticLock":
    case "KvFlush":
      return event("write", undefined, request.mutations.length, pairBytes(request.mutations));
    case "RawBatchDelete":
    case "KvCommit":
    case "KvBatchRollback":
      return event(
        "write",
        undefined,
        request.keys.length,
        request.keys.reduce((sum, key) => sum + key.length, 0),
      );
    default:
      return previous;
  }
}

function withReply(previous: Events, ticket: Ticket, { method, response }: TikvReply): Events {
  const result = (keys: number, bytes: number): Events => ({
    type: "result",
    ticket,
    region: 0,
    key: undefined,
    keys,
    bytes,
    previous,
  });
  switch (method) {
    case "RawGet":
    case "KvGet":
      return result(1, response.value.length);
    case "RawScan":
    case "RawBatchScan":
      return result(response.kvs.length, pairBytes(response.kvs));
    case "RawBatchGet":
    case "KvBatchGet":
    case "KvScan":
      return result(response.pairs.length, pairBytes(response.pairs));
    case "Coprocessor": {
      const scanned = response.execDetailsV2?.scanDetailV2;
      return result(scanned?.processedVersions ?? 0, scanned?.processedVersionsSize ?? 0);
    }
    default:
      return previous;
  }
}

function pairBytes(pairs: readonly { readonly key: Key; readonly value: Uint8Array }[]): number {
  let bytes = 0;
  for (const { key, value } of pairs) bytes += key.length + value.length;
  return bytes;
}
