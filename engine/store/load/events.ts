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
        flow.add("read", undefined, region, call, 1, reply.response.value.length);
        at += 1;
        continue;
      }
    }
    addRequest(flow, ticket, call);
  }
  for (const { ticket, reply } of unpaired) addReply(flow, ticket, reply);
  for (; at < replies.length; at++) addReply(flow, replies[at]!.ticket, replies[at]!.reply);
  if (flow.newest !== undefined) turn.load = { events: flow.newest, window, health };
}

class StepFlow {
  /** The latest event of this step, which no state holds yet. */
  newest: (Mutable<FlowEvent> & { readonly calls: TikvCall[] | undefined }) | undefined;
  private readonly turn: LoadTurn;

  constructor(turn: LoadTurn) {
    this.turn = turn;
  }

  add(
    type: FlowEvent["type"],
    ticket: Ticket | undefined,
    region: number,
    call: TikvCall | undefined,
    keys: number,
    bytes: number,
  ): void {
    const { load } = this.turn;
    let event = this.newest;
    if (event?.type !== type || event.region !== region || (ticket ?? event.ticket) !== undefined) {
      const calls = load.window.candidates.has(region) ? [] : undefined;
      const previous = event ?? load.events;
      event = { type, ticket, region, requests: 0, calls, keys: 0, bytes: 0, previous };
      this.newest = event;
    }
    if (type !== "result") event.requests += 1;
    event.keys += keys;
    event.bytes += bytes;
    if (call !== undefined) event.calls?.push(call);
  }
}

function addRequest(flow: StepFlow, ticket: Ticket, call: TikvCall): void {
  const { method, request } = call;
  const region = "context" in request ? (request.context?.regionId ?? 0) : 0;
  const write = (keys: number, bytes: number): void =>
    flow.add("write", undefined, region, call, keys, bytes);
  switch (method) {
    case "RawGet":
    case "RawBatchGet":
    case "RawScan":
    case "RawBatchScan":
    case "KvGet":
    case "KvBatchGet":
    case "KvScan":
    case "Coprocessor":
      return flow.add("read", ticket, region, call, 0, 0);
    case "RawPut":
    case "RawCompareAndSwap":
      return write(1, request.key.length + request.value.length);
    case "RawDelete":
      return write(1, request.key.length);
    case "RawBatchPut":
      return write(request.pairs.length, pairBytes(request.pairs));
    case "KvPrewrite":
    case "KvPessimisticLock":
    case "KvFlush":
      return write(request.mutations.length, pairBytes(request.mutations));
    case "RawBatchDelete":
    case "KvCommit":
    case "KvBatchRollback":
      return write(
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
