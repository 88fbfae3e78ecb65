/**
 * An ordered connection from a node to a server's process. A lost packet or a crash breaks it, and
 * both sides notice that later, as with TCP.
 */
import { messageType } from "../network/lanes.ts";
import { transmit } from "../network/network.ts";
import { mixValue } from "../base/trace/hash.ts";
import { schedule } from "./event-queue.ts";
import { isAlive } from "./inbox.ts";
import { departureUs } from "./timing.ts";
import type { Machine, World } from "./world.ts";

export const CONNECTION_LOST = "the connection is lost";

const PACKET_BYTES = 120;
const KEEPALIVE_US = 500_000;

export class Channel {
  readonly #world: World;
  readonly #from: number;
  readonly #machine: Machine;
  readonly #name: string;
  readonly #incarnation: number;
  readonly #lastArrivalUs = { call: 0, answer: 0 };
  #isBroken = false;

  /** `name` is the type of its packets. */
  constructor(world: World, from: number, machine: Machine, name: string) {
    this.#world = world;
    this.#from = from;
    this.#machine = machine;
    this.#name = name;
    this.#incarnation = machine.incarnation;
  }

  /** Calls `run` when the packet arrives. */
  transmit(direction: "call" | "answer", content: unknown, run: () => void): void {
    if (this.#isBroken) return;
    const { network, queue, trace } = this.#world;
    const { node } = this.#machine;
    const [from, to] = direction === "call" ? [this.#from, node] : [node, this.#from];
    const type = messageType(network.lanes, direction, this.#name);
    const packet = { from, to, type, bytes: PACKET_BYTES, once: true };
    const [arrivalUs] = transmit(network, departureUs(this.#world, from), packet);
    mixValue(trace.hash, content);
    if (arrivalUs === undefined) {
      this.#isBroken = true;
      return;
    }
    const inOrderUs = Math.max(arrivalUs, this.#lastArrivalUs[direction] + 1);
    this.#lastArrivalUs[direction] = inOrderUs;
    schedule(queue, inOrderUs, { type: "action", name: `${this.#name} ${direction}`, run });
  }

  /** Checks the connection while it `isUsed`, and calls `lost` once if it is broken. */
  keepAlive(isUsed: () => boolean, lost: () => void): void {
    const run = (): void => {
      if (this.#isBroken || this.hasCrashed()) lost();
      else if (isUsed()) this.keepAlive(isUsed, lost);
    };
    const { queue, timeUs } = this.#world;
    schedule(queue, timeUs + KEEPALIVE_US, {
      type: "action",
      name: `${this.#name} keepalive`,
      run,
    });
  }

  hasCrashed(): boolean {
    return this.#machine.incarnation !== this.#incarnation || !isAlive(this.#machine);
  }
}
