/**
 * Streams between a client and a machine (`engine/protocol/stream.ts`). Each direction is ordered.
 * A lost packet or a crash breaks the stream, and both sides notice that later, as with TCP.
 */
import { assert } from "../../engine/base/assert.ts";
import type { Ticket } from "../../engine/base/ids.ts";
import { UNAVAILABLE } from "../../engine/protocol/status.ts";
import type { StreamEffect, StreamInput } from "../../engine/protocol/stream.ts";
import { schedule } from "./event-queue.ts";
import { isAlive, wake } from "./inbox.ts";
import { departureUs } from "./timing.ts";
import type { Machine, World } from "./world.ts";
import { messageType } from "../network/lanes.ts";
import { transmit } from "../network/network.ts";
import { mixValue } from "../trace/hash.ts";
import { REQUEST_SENT } from "./events.ts";
import { emit } from "./run-state.ts";

export interface StreamListener<Reply> {
  /** The machine may send again after `consumed` was called. */
  readonly message: (reply: Reply, consumed: () => void) => void;
  /** Called once, unless the client cancels first. */
  readonly ended: (code: number, message: string) => void;
}

export interface ClientStream<Call> {
  send(call: Call): void;
  halfClose(): void;
  cancel(): void;
}

const PACKET_BYTES = 120;
const KEEPALIVE_US = 500_000;

/** `call` is the first request, of a streaming method that `machine` serves. */
export function openStream<Call, Reply>(
  world: World,
  from: number,
  machine: Machine,
  call: Call,
  listener: StreamListener<Reply>,
): ClientStream<Call> {
  return new Stream(world, from, machine, call, listener);
}

export function performStream(machine: Machine, effect: StreamEffect<unknown>): void {
  machine.streams.get(effect.ticket)?.(effect);
}

class Stream<Call, Reply> implements ClientStream<Call> {
  readonly #world: World;
  readonly #from: number;
  readonly #machine: Machine;
  readonly #incarnation: number;
  readonly #ticket: Ticket;
  readonly #unread: StreamInput<Call>[] = [];
  readonly #lastArrivalUs = { call: 0, answer: 0 };
  /** Undefined once the client's side has ended. */
  #listener: StreamListener<Reply> | undefined;
  #broken = false;
  #reading = true;
  #writable = true;

  constructor(
    world: World,
    from: number,
    machine: Machine,
    call: Call,
    listener: StreamListener<Reply>,
  ) {
    this.#world = world;
    this.#from = from;
    this.#machine = machine;
    this.#incarnation = machine.incarnation;
    this.#listener = listener;
    this.#ticket = machine.nextTicket as Ticket;
    machine.nextTicket += 1;
    machine.streams.set(this.#ticket, (effect) => this.#perform(effect as StreamEffect<Reply>));
    this.#request({ type: "stream", ticket: this.#ticket, event: "opened", call });
    this.#keepAlive();
  }

  send(call: Call): void {
    this.#request({ type: "stream", ticket: this.#ticket, event: "message", call });
  }

  halfClose(): void {
    this.#request({ type: "stream", ticket: this.#ticket, event: "half_closed" });
  }

  cancel(): void {
    this.#listener = undefined;
    this.#transmit("call", "cancel", () => this.#cancelAtMachine());
  }

  #perform(effect: StreamEffect<Reply>): void {
    if (effect.action === "read") {
      this.#reading = true;
      this.#deliver();
    } else if (effect.action === "send") {
      assert(this.#writable, "a machine sends only on a writable stream");
      this.#writable = false;
      const { reply } = effect;
      this.#transmit("answer", reply, () => this.#listener?.message(reply, () => this.#consumed()));
    } else {
      this.#machine.streams.delete(this.#ticket);
      this.#transmit("answer", effect, () => this.#endAtClient(effect.code, effect.message));
    }
  }

  #consumed(): void {
    this.#transmit("call", "window", () => {
      this.#writable = true;
      this.#give({ type: "stream", ticket: this.#ticket, event: "writable" });
    });
  }

  #request(input: StreamInput<Call>): void {
    if ("call" in input) emit(this.#world, REQUEST_SENT, input.call);
    this.#transmit("call", input, () => {
      this.#unread.push(input);
      this.#deliver();
    });
  }

  #deliver(): void {
    const input = this.#reading ? this.#unread.shift() : undefined;
    if (input === undefined) return;
    this.#reading = false;
    this.#give(input);
  }

  #give(input: StreamInput<Call>): void {
    if (this.#hasCrashed() || !this.#machine.streams.has(this.#ticket)) return;
    (this.#machine.inbox as unknown[]).push(input);
    wake(this.#world, this.#machine);
  }

  #transmit(direction: "call" | "answer", content: unknown, run: () => void): void {
    if (this.#broken) return;
    const { network, queue, trace } = this.#world;
    const { node } = this.#machine;
    const [from, to] = direction === "call" ? [this.#from, node] : [node, this.#from];
    const type = messageType(network.lanes, direction, "stream");
    const [arrivalUs] = transmit(network, departureUs(this.#world, from), {
      from,
      to,
      type,
      bytes: PACKET_BYTES,
      once: true,
    });
    mixValue(trace.hash, content);
    if (arrivalUs === undefined) {
      this.#broken = true;
      return;
    }
    const inOrderUs = Math.max(arrivalUs, this.#lastArrivalUs[direction] + 1);
    this.#lastArrivalUs[direction] = inOrderUs;
    schedule(queue, inOrderUs, { type: "action", name: `stream ${direction}`, run });
  }

  #keepAlive(): void {
    const run = (): void => {
      if (this.#broken || this.#hasCrashed()) {
        this.#cancelAtMachine();
        this.#endAtClient(UNAVAILABLE, "the connection is lost");
      } else if (this.#listener !== undefined) this.#keepAlive();
    };
    const { queue, timeUs } = this.#world;
    schedule(queue, timeUs + KEEPALIVE_US, { type: "action", name: "stream keepalive", run });
  }

  #hasCrashed(): boolean {
    return this.#machine.incarnation !== this.#incarnation || !isAlive(this.#machine);
  }

  #cancelAtMachine(): void {
    this.#give({ type: "stream", ticket: this.#ticket, event: "cancelled" });
    this.#machine.streams.delete(this.#ticket);
  }

  #endAtClient(code: number, message: string): void {
    const listener = this.#listener;
    this.#listener = undefined;
    listener?.ended(code, message);
  }
}
