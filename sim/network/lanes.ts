/**
 * The decisions about messages: `net/FROM>TO/TYPE/N` is what becomes of the N-th message of a type
 * between two nodes. A *lane* is all messages of one type on one link; it counts them, so a message
 * more or less of another type or on another link changes nothing here.
 */
import { baseOf, type Decisions, isDrawn } from "../base/decisions/decisions.ts";
import { below, chance, MEDIAN, quickRandom, type Random } from "../base/random.ts";
import type { Delivery, Family, Hold, Lane, Lanes, MessageType, Network, Packet } from "./state.ts";
import { draw } from "../base/latency.ts";

export const lanesOf = (decisions: Decisions, nameOf: (node: number) => string): Lanes => ({
  decisions,
  nameOf,
  types: { message: new Map(), call: new Map(), answer: new Map() },
  random: quickRandom(),
});

/** The type called `name`. Names are those of the protocol: looking one up makes no new text. */
export function messageType({ types }: Lanes, family: Family, name: string): MessageType {
  const known = types[family].get(name);
  if (known !== undefined) return known;
  const type = { name: family === "message" ? name : `${family} ${name}`, lanes: [] };
  types[family].set(name, type);
  return type;
}

/** Decides what becomes of a message that is sent at `timeUs`, in `fate`, which it returns. */
export function nextDelivery(
  network: Network,
  timeUs: number,
  packet: Packet,
  delivery: Delivery,
): Delivery {
  const { lanes, size } = network;
  const { from, to, type } = packet;
  const link = from * size + to;
  const lane = (type.lanes[link] ??= laneOf(lanes, from, to, type));
  const number = lane.sent;
  lane.sent = number + 1;
  const planned = lane.planned?.get(number);
  if (planned === undefined) {
    const random = lane.drawn ? lanes.random.reseed(lane.base, number) : MEDIAN;
    drawDelivery(network, packet, random, delivery);
  } else {
    delivery.held = planned.held;
    clear(delivery.delays);
    delivery.delays.push(...planned.delays);
  }
  if (lane.taken) {
    const { held, delays } = delivery;
    const taken = { lane: lane.name, number, atUs: timeUs, held, delays: [...delays] };
    lanes.decisions.decisionLog?.fates.push(taken);
  }
  return delivery;
}

function laneOf(lanes: Lanes, from: number, to: number, type: MessageType): Lane {
  const { decisions, nameOf } = lanes;
  const name = `net/${nameOf(from)}>${nameOf(to)}/${type.name}`;
  decisions.decisionLog?.series.add(name);
  const planned = decisions.schedule.fates.filter(({ lane }) => lane === name);
  return {
    name,
    base: baseOf(decisions, name),
    drawn: isDrawn(decisions, name),
    planned: planned.length === 0 ? undefined : new Map(planned.map((one) => [one.number, one])),
    taken: decisions.decisionLog?.wanted(name) === true,
    sent: 0,
  };
}

export const freshDelivery = (): Delivery => ({ held: false, delays: [] });

/** Empties a list that has an element or two: to set its length would cost more. */
export function clear(list: number[]): void {
  while (list.length > 0) list.pop();
}

/** Draws it from the network's profile and its holds. */
function drawDelivery(network: Network, packet: Packet, random: Random, delivery: Delivery): void {
  const { profile } = network;
  const { delays } = delivery;
  clear(delays);
  delivery.held = false;
  if (profile.loss > 0 && chance(random, profile.loss)) return;
  for (const hold of network.holds) {
    if (matches(hold, packet) && applyHold(hold, random, packet.once, delays)) {
      delivery.held = true;
      return;
    }
  }
  delays.push(draw(profile.latency, random));
  if (!packet.once && profile.duplication > 0 && chance(random, profile.duplication)) {
    delays.push(draw(profile.latency, random));
  }
}

// Holding back one type of message for longer than the protocol's timeouts, then delivering it zero
// to three times. Random delays seldom keep one message behind a thousand others; these do.

/**
 * No message is held for longer: whoever waits at the end of a run for the last of them would wait
 * for minutes, as one in some thousand draws of a heavy tail is that long.
 */
const MOST_US = 20_000_000;

const matches = (hold: Hold, packet: Packet): boolean =>
  packet.type.name.startsWith(hold.messageType) &&
  (hold.from === undefined || hold.from === packet.from) &&
  (hold.to === undefined || hold.to === packet.to);

/** Draws whether this message is held; if so appends how late its copies come. */
function applyHold(hold: Hold, random: Random, once: boolean, delays: number[]): boolean {
  if (!chance(random, hold.millionths)) return false;
  const most = once && !hold.repeatsCalls ? Math.min(1, hold.maxCopies) : hold.maxCopies;
  const count = below(random, most + 1);
  for (let i = 0; i < count; i++) delays.push(Math.min(MOST_US, draw(hold.delay, random)));
  return true;
}
