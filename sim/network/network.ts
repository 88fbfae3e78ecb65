/**
 * The network between all nodes of a world: when does a message arrive, and how often? State is
 * kept by directed link in flat arrays; the cuts of overlapping partitions are counted, so that
 * healing one leaves the others.
 */
import type { Link } from "./topology.ts";
import { assert } from "../../engine/base/assert.ts";
import { clear, freshDelivery } from "./delivery.ts";
import { nextDelivery } from "./lanes.ts";
import type { NetworkProfile } from "../base/decisions/schedule.ts";
import type { Hold, Lag, Lanes, Network, Packet } from "./state.ts";

/** Calm enough for every promise about progress: what the network is in the liveness phase. */
export const CALM: NetworkProfile = {
  latency: { type: "uniform", lowUs: 200, highUs: 700 },
  loss: 0,
  duplication: 0,
  ordered: true,
  bytesPerMs: 0,
};

/** Linux's shortest timeout for a retransmission, which doubles with each further loss. */
export const FIRST_RETRANSMISSION_MS = 200;

export const networkOf = (size: number, profile: NetworkProfile, lanes: Lanes): Network => ({
  profile,
  size,
  lanes,
  cuts: new Uint16Array(size * size),
  clogs: new Float64Array(size * size),
  distances: new Float64Array(size * size),
  arrivals: new Float64Array(size * size),
  busy: new Float64Array(size * size),
  lags: [],
  holds: [],
  heldUntilUs: 0,
  delivery: freshDelivery(),
  copies: [],
});

/**
 * Sends `packet` at `timeUs`: the arrival times of its copies, none where it is lost. The result is
 * reused by the next call.
 */
export function transmit(network: Network, timeUs: number, packet: Packet): readonly number[] {
  const { copies } = network;
  clear(copies);
  const link = packet.from * network.size + packet.to;
  const delivery = nextDelivery(network, timeUs, packet, network.delivery);
  if ((network.cuts[link] as number) > 0) clear(delivery.delays);
  for (const delayUs of delivery.delays) {
    // What is held back goes by no rule of the link.
    if (delivery.held) {
      copies.push(timeUs + delayUs);
      network.heldUntilUs = Math.max(network.heldUntilUs, timeUs + delayUs);
    } else {
      copies.push(arrival(network, timeUs, link, packet.bytes, delayUs));
    }
  }
  return copies;
}

function arrival(
  network: Network,
  timeUs: number,
  link: number,
  bytes: number,
  delayUs: number,
): number {
  const { profile } = network;
  let leaves = timeUs;
  if (profile.bytesPerMs > 0) {
    leaves = Math.max(leaves, network.busy[link] as number);
    leaves += Math.ceil((bytes * 1000) / profile.bytesPerMs);
    network.busy[link] = leaves;
  }
  let arrives =
    Math.max(leaves, network.clogs[link] as number) + delayUs + (network.distances[link] as number);
  for (const { links, drawUs } of network.lags)
    if (links.has(link)) arrives += drawUs(network.distances[link] as number);
  if (profile.ordered) {
    arrives = Math.max(arrives, network.arrivals[link] as number);
    network.arrivals[link] = arrives;
  }
  return arrives;
}

/** Cuts these links, once more where they are cut already. */
export function cut(network: Network, links: readonly Link[]): void {
  for (const [from, to] of links) {
    const link = from * network.size + to;
    network.cuts[link] = (network.cuts[link] as number) + 1;
  }
}

/** Takes back one `cut` of these links. */
export function mend(network: Network, links: readonly Link[]): void {
  for (const [from, to] of links) {
    const link = from * network.size + to;
    const count = network.cuts[link] as number;
    assert(count > 0, "only a link that was cut is mended");
    network.cuts[link] = count - 1;
  }
}

/** Holds back until `untilUs` everything that these links are given before then. */
export function clog(network: Network, links: readonly Link[], untilUs: number): void {
  for (const [from, to] of links) {
    const link = from * network.size + to;
    network.clogs[link] = Math.max(network.clogs[link] as number, untilUs);
  }
}

/** Returns the function that ends the hold. */
export function addHold(network: Network, hold: Hold): () => void {
  network.holds = [...network.holds, hold];
  return () => void (network.holds = network.holds.filter((other) => other !== hold));
}

/** Returns the function that ends the lag. */
export function addLag(
  network: Network,
  links: readonly Link[],
  drawUs: Lag["drawUs"],
): () => void {
  const lag = { links: new Set(links.map(([from, to]) => from * network.size + to)), drawUs };
  network.lags = [...network.lags, lag];
  return () => void (network.lags = network.lags.filter((other) => other !== lag));
}

/** Ends every fault: no cut, clog, lag, hold, loss or duplication is left, only `profile`. */
export function healNetwork(network: Network, profile: NetworkProfile): void {
  network.profile = profile;
  network.cuts.fill(0);
  network.clogs.fill(0);
  network.busy.fill(0);
  network.lags = [];
  network.holds = [];
}

export const isCut = (network: Network, from: number, to: number): boolean =>
  (network.cuts[from * network.size + to] as number) > 0;

export const areConnected = (network: Network, a: number, b: number): boolean =>
  !isCut(network, a, b) && !isCut(network, b, a);

/** Whether nothing that is sent now arrives soon: the link is cut, or stalls. */
export const isStopped = (network: Network, from: number, to: number, timeUs: number): boolean =>
  isCut(network, from, to) || (network.clogs[from * network.size + to] as number) > timeUs;
