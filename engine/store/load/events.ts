/** Records the flow of a step's reads and writes. */
import type { Key } from "../../base/bytes.ts";
import type { Ticket } from "../../base/ids.ts";
import { isBackupScan } from "../../protocol/request-source.ts";
import type { TikvCall, TikvReply } from "../../protocol/services.ts";
import type { StoreEffect, StoreInput } from "../types.ts";
import type { FlowEvent } from "./state.ts";
import type { LoadTurn } from "./turn.ts";
import type { Mutable } from "../context.ts";

type Reply = Extract<StoreEffect, { readonly type: "reply" }>;

export function recordFlow(turn: LoadTurn, inputs: readonly StoreInput[]): void {
  if (!turn.disk.opened) return;
  const { window, health } = turn.load;
  const flow = new StepFlow(turn);
  // With API version 2, raw keys are stored encoded like transactional ones.
  const rawRead = turn.regionConfig.raw.apiV2 === true ? "read" : "raw_read";
  const replies = turn.effects.filter((effect) => effect.type === "reply");
  const unpaired: Reply[] = [];
  let at = 0;
  for (const input of inputs) {
    if (input.type !== "request") continue;
    const { ticket, call } = input;
    // A backup makes no region hot, and is no client that it would have to yield to.
    if (isBackupScan(call)) continue;
    if (call.method === "RawGet" || call.method === "KvGet") {
      // Most gets are answered in their own step, in order.
      while (at < replies.length && replies[at]!.ticket < ticket) unpaired.push(replies[at++]!);
      const region = call.request.context?.regionId ?? 0;
      const reply = replies[at]?.ticket === ticket ? replies[at]!.reply : undefined;
      if (reply?.method === call.method) {
        const type = call.method === "RawGet" ? rawRead : "read";
        flow.add(type, undefined, region, call.request.key, 1, reply.response.value.length);
        at += 1;
        continue;
      }
    }
    addRequest(flow, ticket, call, rawRead);
  }
  for (const { ticket, reply } of unpaired) addReply(flow, ticket, reply);
  for (; at < replies.length; at++) addReply(flow, replies[at]!.ticket, replies[at]!.reply);
  if (flow.newest !== undefined) turn.load = { events: flow.newest, window, health };
}

class StepFlow {
  /** The latest event of this step, which no state holds yet. */
  newest: (Mutable<FlowEvent> & { readonly firstKeys: Key[] | undefined }) | undefined;
  private readonly turn: LoadTurn;

  constructor(turn: LoadTurn) {
    this.turn = turn;
  }

  add(
    type: FlowEvent["type"],
    ticket: Ticket | undefined,
    region: number,
    key: Key | undefined,
    keys: number,
    bytes: number,
  ): void {
    const { load, regionConfig } = this.turn;
    let event = this.newest;
    if (event?.type !== type || event.region !== region || (ticket ?? event.ticket) !== undefined) {
      const isSampled = key !== undefined && load.window.candidates.has(region);
      const firstKeys = isSampled ? [] : undefined;
      const previous = event ?? load.events;
      event = { type, ticket, region, requests: 0, firstKeys, keys: 0, bytes: 0, previous };
      this.newest = event;
    }
    if (type !== "result") event.requests += 1;
    event.keys += keys;
    event.bytes += bytes;
    if (key !== undefined && key.length <= regionConfig.maxKeyBytes) event.firstKeys?.push(key);
  }
}

function addRequest(
  flow: StepFlow,
  ticket: Ticket,
  { method, request }: TikvCall,
  rawRead: FlowEvent["type"],
): void {
  const event = (type: FlowEvent["type"], key: Key | undefined, keys = 0, bytes = 0): void => {
    const region = "context" in request ? (request.context?.regionId ?? 0) : 0;
    flow.add(type, type === "write" ? undefined : ticket, region, key, keys, bytes);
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
      return;
  }
}

function addReply(flow: StepFlow, ticket: Ticket, { method, response }: TikvReply): void {
  const result = (keys: number, bytes: number): void =>
    flow.add("result", ticket, 0, undefined, keys, bytes);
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
      return;
  }
}

function pairBytes(pairs: readonly { readonly key: Key; readonly value: Uint8Array }[]): number {
  let bytes = 0;
  for (const { key, value } of pairs) bytes += key.length + value.length;
  return bytes;
}
