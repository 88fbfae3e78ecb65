/**
 * How nodes reach each other: messages between servers, which the network may repeat, and calls,
 * which reach a server at most once and are answered at most once.
 */
import type { PlacementMessage } from "../../engine/placement/types.ts";
import { UNAVAILABLE } from "../../engine/protocol/status.ts";
import type { StoreMessage } from "../../engine/store/types.ts";
import type { Ask, Call, Machine, Outcome, Owner, Payload, World, WorldEvent } from "./world.ts";
import { schedule } from "./event-queue.ts";
import { departureUs } from "./timing.ts";
import { messageType } from "../network/lanes.ts";
import { transmit } from "../network/network.ts";
import { OLDEST_LEVELS, type PeerLevels } from "../../engine/base/features.ts";
import { REQUEST_SENT, PACKET_SENT } from "./events.ts";
import { emit } from "./run-state.ts";
import type { MessageType } from "../network/state.ts";
import { serviceOf } from "./request-path.ts";

/** Bytes that a call or an answer counts for on a narrow link. */
const CALL_BYTES = 120;
/** How long one member of the placement driver is waited for. */
export const ATTEMPT_US = 1_000_000;
const RETRY_US = 60_000;

export const sizeOf = (payload: Payload): number =>
  payload instanceof Uint8Array ? payload.length : CALL_BYTES;

export function sendMessage(
  world: World,
  from: number,
  to: number,
  message: StoreMessage | PlacementMessage,
  { type, payload }: { readonly type: string; readonly payload: Payload },
  levels: PeerLevels = OLDEST_LEVELS,
): void {
  const bytes = sizeOf(payload);
  const packet = {
    from,
    to,
    type: messageType(world.network.lanes, "message", type),
    bytes,
    once: false,
  };
  const copies = transmit(world.network, departureUs(world, from), packet);
  emit(world, PACKET_SENT, packet, copies, message);
  for (const time of copies)
    schedule(world.queue, time, { type: "message", from, to, payload, levels });
}

/** Starts an RPC. The owner gets exactly one outcome, unless it crashes first. */
export function beginCall(
  world: World,
  from: number,
  to: Machine,
  request: Call["request"],
  timeoutUs: number,
  owner: Owner,
): Call {
  emit(world, REQUEST_SENT, request);
  const id = world.nextCall++;
  const call: Call = { id, request, from, to, owner, over: false, ticket: undefined };
  const { path } = serviceOf(world);
  if (path === undefined) sendRequest(world, call);
  else path.send(call, timeoutUs);
  schedule(world.queue, world.timeUs + timeoutUs, { type: "deadline", call });
  return call;
}

/** Sends a call by itself. */
export function sendRequest(world: World, call: Call): void {
  const type = messageType(world.network.lanes, "call", call.request.method);
  transmitOnCall(world, call.from, call.to.node, type, { type: "request", call });
}

/** Sends the server's response to the caller. */
export function sendAnswer(world: World, call: Call, outcome: Outcome): void {
  call.ticket = undefined;
  if (call.owner.type === "callback" && call.owner.isLocal === true)
    return call.owner.answered(outcome);
  const type = messageType(world.network.lanes, "answer", call.request.method);
  transmitOnCall(world, call.to.node, call.from, type, { type: "answer", call, outcome });
}

/** The caller gave up: tells the server, as a closed stream does. */
export function sendCancel(world: World, call: Call): void {
  const type = messageType(world.network.lanes, "message", "cancel");
  transmitOnCall(world, call.from, call.to.node, type, { type: "cancel", call });
}

/** Transmits a request, response or cancellation. Only a hold can duplicate a request. */
function transmitOnCall(
  world: World,
  from: number,
  to: number,
  type: MessageType,
  event: WorldEvent,
): void {
  const packet = { from, to, type, bytes: CALL_BYTES, once: true };
  const copies = transmit(world.network, departureUs(world, from), packet);
  emit(world, PACKET_SENT, packet, copies, event);
  const time = copies[0];
  if (time === undefined) return;
  schedule(world.queue, time, event);
  if (event.type !== "request") return;
  for (let i = 1; i < copies.length; i++) {
    event.call.hasCopies = true;
    // The response to a duplicate is ignored.
    const call = { ...event.call, id: world.nextCall++, over: true, ticket: undefined };
    schedule(world.queue, copies[i] as number, { type: "request", call });
  }
}

/** Calls the presumed leader of PD. */
export function attempt(world: World, ask: Ask): void {
  const caller = ask.client;
  const member = world.members[caller.leader % world.members.length];
  if (member === undefined) return;
  ask.asked = caller.leader;
  const timeoutUs = Math.max(1, Math.min(ATTEMPT_US, ask.expiresUs - world.timeUs));
  beginCall(world, caller.node, member, ask.request, timeoutUs, { type: "ask", ask });
}

/** Returns whether the outcome is final. Otherwise schedules an attempt at the next member. */
export function settleAttempt(world: World, ask: Ask, outcome: Outcome): boolean {
  const elsewhere =
    outcome.type === "lost" || (outcome.type === "refused" && outcome.code === UNAVAILABLE);
  if (!elsewhere || world.timeUs + RETRY_US >= ask.expiresUs) return true;
  // If several requests to one member fail, only the first advances to the next member.
  if (ask.client.leader === ask.asked) ask.client.leader += 1;
  schedule(world.queue, world.timeUs + RETRY_US, { type: "retry", ask });
  return false;
}
