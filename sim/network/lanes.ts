/**
 * The decisions about messages: `net/FROM>TO/TYPE/N` is what becomes of the N-th message of a type
 * between two nodes. A *lane* is all messages of one type on one link; it counts them, so a message
 * more or less of another type or on another link changes nothing here.
 */
import { baseOf, type Decisions, isDrawn } from "../base/decisions/decisions.ts";
import { MEDIAN, quickRandom } from "../base/random.ts";
import { clear, drawDelivery } from "./delivery.ts";
import type { MessageType, Lane, Lanes, Delivery, Network, Packet, Family } from "./state.ts";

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
    lanes.decisions.decisionLog?.deliveries.push(taken);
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
    taken: decisions.decisionLog?.recordsLane(name) === true,
    sent: 0,
  };
}
