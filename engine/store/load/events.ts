/** Records the flow of a step's reads and writes. */
import type { Ticket } from "../../base/ids.ts";
import { isBackupScan } from "../../protocol/request-source.ts";
import type { TikvCall, TikvReply } from "../../protocol/services.ts";
import { hasPairs, itemBytes, pairCount, replyPayloadBytes } from "../../protocol/sizes.ts";
import { STORE_METHODS } from "../../protocol/store-methods.ts";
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
  const load = STORE_METHODS.get(method)?.load;
  if (load === undefined) return;
  const region = "context" in request ? (request.context?.regionId ?? 0) : 0;
  if (load.type !== "write") return flow.add("read", ticket, region, call, 0, 0);
  const items = load.items(request);
  flow.add("write", undefined, region, call, items.length, itemBytes(items));
}

function addReply(flow: StepFlow, ticket: Ticket, { method, response }: TikvReply): void {
  const type = STORE_METHODS.get(method)?.load?.type;
  if (type === undefined || type === "write") return;
  const result = (keys: number, bytes: number): void =>
    flow.add("result", ticket, 0, undefined, keys, bytes);
  if (hasPairs(response)) return result(pairCount(response), replyPayloadBytes(response));
  if (method !== "Coprocessor") return result(1, "value" in response ? response.value.length : 0);
  const scanned = response.execDetailsV2?.scanDetailV2;
  result(scanned?.processedVersions ?? 0, scanned?.processedVersionsSize ?? 0);
}
