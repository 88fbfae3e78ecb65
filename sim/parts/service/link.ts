/** One connection, or the embedded mode: its admission queue, and ordered delivery both ways. */
import type { BatchCommandsResponse } from "../../../engine/protocol/gen/tikvpb.ts";
import { type Status, UNAVAILABLE } from "../../../engine/protocol/status.ts";
import { AdmissionQueue, type AdmittingServer } from "../../../engine/service/admission/queue.ts";
import { needsRoom, ReplyGate } from "../../../engine/service/admission/reply-gate.ts";
import type { Timers } from "../../../engine/service/ports.ts";
import type { ClientStream, Handler, StreamEvents } from "../../../engine/service/rpc.ts";
import { type CallHeader, SimulatedCall } from "../../cluster/service/call.ts";
import { schedule } from "../../kernel/event-queue.ts";
import type { World } from "../../kernel/world.ts";
import { partSetting } from "../part.ts";

interface Node extends AdmittingServer {
  readonly world: World;
  readonly timers: Timers;
  readonly handler: Handler<SimulatedCall>;
  check(holds: boolean, problem: string): void;
  sizeOf(response: unknown): number;
  receive(rpc: SimulatedCall, message: unknown): void;
}

const LATENCY_US = 300;
/** Two rechecks of the gate. */
const MAX_STANDSTILL_US = 201_000;

export class Link {
  readonly outbox: { room: number; unsentBytes: number };
  /** Undefined in the embedded mode. */
  readonly gate: ReplyGate | undefined;
  readonly queue: AdmissionQueue;
  /** Calls that have not ended at the client, each with the function that breaks it. */
  readonly calls: Map<SimulatedCall, () => void> = new Map();
  /** When the latest message of each direction arrives. */
  readonly busyUntilUs: Record<"up" | "down", number> = { up: 0, down: 0 };
  readonly #node: Node;
  #running = 0;
  #movedAtUs = 0;

  constructor(node: Node, name: string) {
    const { world } = node;
    this.#node = node;
    const room = partSetting(world, `${name}/room`, 1 << 20, [1, 40_000, 16 << 20]);
    this.outbox = { room, unsentBytes: 0 };
    if (name !== "embedded")
      this.gate = new ReplyGate(this, node.timers, (response) => node.sizeOf(response));
    const maxWaiting = partSetting(world, `${name}/maxWaiting`, 200, [1, 8]);
    this.queue = new AdmissionQueue(node, this.gate, maxWaiting);
  }

  resume(): void {
    this.queue.resume();
  }

  limits(method: string, request: unknown): boolean {
    return this.gate !== undefined && needsRoom(method, request);
  }

  /** Requests that the gate limits have started or finished. */
  count(change: number): void {
    this.#running += change;
    this.#movedAtUs = this.#node.world.timeUs;
  }

  /** Takes room for replies, or returns it if `bytes` is negative. */
  occupy(bytes: number): void {
    this.outbox.room -= bytes;
    this.outbox.unsentBytes += bytes;
    if (bytes !== 0) this.count(0);
  }

  checkQueue(): void {
    const node = this.#node;
    const counted = this.gate?.running ?? 0;
    node.check(counted >= 0 && counted <= this.#running, "admission miscounts what runs");
    const lacksRoom = this.gate !== undefined && this.outbox.room <= 0;
    const mayWait = lacksRoom || node.world.timeUs - this.#movedAtUs <= MAX_STANDSTILL_US;
    node.check(this.queue.size === 0 || mayWait, "a request waits although it could run");
  }

  open(header: CallHeader, events: StreamEvents<unknown>): ClientStream<unknown> {
    const node = this.#node;
    let isHalfClosed = false;
    const end = (status: Status): void => {
      if (this.calls.delete(call)) events.ended(status);
    };
    const call: SimulatedCall = new SimulatedCall(header, this, 0, node.handler, {
      message: (message) => {
        const parts = (message as Partial<BatchCommandsResponse>).responses;
        const sizes = parts?.map(({ cmd }) => node.sizeOf(cmd?.value)) ?? [node.sizeOf(message)];
        const bytes = sizes.reduce((sum, size) => sum + size, 0);
        this.occupy(bytes);
        this.#transmit("down", () => {
          this.occupy(-bytes);
          this.resume();
          if (this.calls.has(call)) events.message(message);
        });
      },
      ended: (status) => this.#transmit("down", () => end(status)),
    });
    this.calls.set(call, () => {
      call.receiveClose();
      end({ code: UNAVAILABLE, message: "the connection is lost" });
    });
    return {
      send: (message) => isHalfClosed || this.#transmit("up", () => this.#receive(call, message)),
      halfClose: () => {
        isHalfClosed = true;
        this.#transmit("up", () => call.receiveEnd());
      },
      cancel: () => {
        this.calls.delete(call);
        this.#transmit("up", () => call.receiveClose());
      },
    };
  }

  #receive(call: SimulatedCall, message: unknown): void {
    if (this.queue.size === 0) this.count(0);
    this.#node.receive(call, message);
  }

  #transmit(direction: "up" | "down", run: () => void): void {
    const { queue, timeUs } = this.#node.world;
    const atUs = Math.max(this.busyUntilUs[direction] + 1, timeUs + LATENCY_US);
    this.busyUntilUs[direction] = atUs;
    schedule(queue, atUs, { type: "action", name: direction, run });
  }
}
