/** Streams between a client and a machine (`engine/protocol/stream.ts`), each over a channel. */
import { assert } from "../../engine/base/assert.ts";
import type { Ticket } from "../../engine/base/ids.ts";
import { UNAVAILABLE } from "../../engine/protocol/status.ts";
import type { StreamEffect, StreamInput } from "../../engine/protocol/stream.ts";
import { wake } from "./inbox.ts";
import type { Machine, World } from "./world.ts";
import { REQUEST_SENT } from "./events.ts";
import { emit } from "./run-state.ts";
import { Channel, CONNECTION_LOST } from "./channel.ts";
import { type ServedStream, serviceOf } from "./request-path.ts";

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

class Stream<Call, Reply> implements ClientStream<Call>, ServedStream {
  readonly #world: World;
  readonly from: number;
  readonly machine: Machine;
  readonly #channel: Channel;
  readonly #ticket: Ticket;
  readonly #unread: StreamInput<Call>[] = [];
  /** Undefined once the client's side has ended. */
  #listener: StreamListener<Reply> | undefined;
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
    this.from = from;
    this.machine = machine;
    this.#channel = new Channel(world, from, machine, "stream");
    this.#listener = listener;
    this.#ticket = machine.nextTicket++ as Ticket;
    machine.streams.set(this.#ticket, (effect) => this.#perform(effect as StreamEffect<Reply>));
    this.#request({ type: "stream", ticket: this.#ticket, event: "opened", call });
    this.#channel.keepAlive(
      () => this.#listener !== undefined,
      () => {
        this.#cancelAtMachine();
        this.#endAtClient(UNAVAILABLE, CONNECTION_LOST);
      },
    );
  }

  send(call: Call): void {
    this.#request({ type: "stream", ticket: this.#ticket, event: "message", call });
  }

  halfClose(): void {
    this.#request({ type: "stream", ticket: this.#ticket, event: "half_closed" });
  }

  cancel(): void {
    this.#listener = undefined;
    this.#channel.transmit("call", "cancel", () => this.#cancelAtMachine());
  }

  isOpen(): boolean {
    return !this.#channel.hasCrashed() && this.machine.streams.has(this.#ticket);
  }

  abort(code: number, message: string): void {
    this.#cancelAtMachine();
    this.#channel.transmit("answer", code, () => this.#endAtClient(code, message));
  }

  #perform(effect: StreamEffect<Reply>): void {
    if (effect.action === "read") {
      this.#reading = true;
      this.#deliver();
    } else if (effect.action === "send") {
      assert(this.#writable, "a machine sends only on a writable stream");
      this.#writable = false;
      const { reply } = effect;
      this.#channel.transmit("answer", reply, () =>
        this.#listener?.message(reply, () => this.#consumed()),
      );
    } else {
      this.machine.streams.delete(this.#ticket);
      this.#channel.transmit("answer", effect, () =>
        this.#endAtClient(effect.code, effect.message),
      );
    }
  }

  #consumed(): void {
    this.#channel.transmit("call", "window", () => {
      this.#writable = true;
      this.#give({ type: "stream", ticket: this.#ticket, event: "writable" });
    });
  }

  #request(input: StreamInput<Call>): void {
    if ("call" in input) emit(this.#world, REQUEST_SENT, input.call);
    this.#channel.transmit("call", input, () => {
      if ("call" in input && this.isOpen())
        serviceOf(this.#world).path?.checkStream(
          this,
          (input.call as { request: unknown }).request,
        );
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
    if (!this.isOpen()) return;
    (this.machine.inbox as unknown[]).push(input);
    wake(this.#world, this.machine);
  }

  #cancelAtMachine(): void {
    this.#give({ type: "stream", ticket: this.#ticket, event: "cancelled" });
    this.machine.streams.delete(this.#ticket);
  }

  #endAtClient(code: number, message: string): void {
    const listener = this.#listener;
    this.#listener = undefined;
    listener?.ended(code, message);
  }
}
