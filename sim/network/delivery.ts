/** The delivery of one message: dropped, delayed or duplicated. */
import { chance, type Random } from "../base/random.ts";
import { applyHold, matches } from "./hold.ts";
import { draw } from "../base/latency.ts";
import type { Delivery, Network, Packet } from "./state.ts";

export const freshDelivery = (): Delivery => ({ held: false, delays: [] });

/** Empties a list of one or two elements, for which setting its length would cost more. */
export function clear(list: number[]): void {
  while (list.length > 0) list.pop();
}

/**
 * Draws the fate of `packet` into `delivery`, with one delay for each copy that arrives. The
 * profile may lose the packet. Otherwise a matching hold decides, or else the profile's latency and
 * duplication do.
 */
export function drawDelivery(
  network: Network,
  packet: Packet,
  random: Random,
  delivery: Delivery,
): void {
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
