/**
 * Passes calls to the leader of the placement driver. etcd clients spread their calls over all
 * members and do not repeat a refused write, so a follower forwards, and waits out an election.
 */
import { NO_LEADER } from "../../engine/placement/etcd/errors.ts";
import type { Handler, ServerCall } from "../grpc/server-call.ts";
import * as status from "../grpc/status.ts";
import type { Forwarder } from "./forwarder.ts";
import { STOPPING } from "./handler.ts";

/** `SELF`, the leader's client URL, or undefined while none is known. */
export type FindLeader = () => string | undefined;

export const SELF = "self";

const CHECK_INTERVAL_MS = 50;
const ELECTION_WAIT_MS = 5000;
const MAX_WAITING_BYTES = 32 << 20;
const MESSAGE_OVERHEAD_BYTES = 4096;

interface Route {
  target: { readonly leader: string; readonly handler: Handler } | undefined;
  readonly waiting: ((handler: Handler) => void)[];
  waitingBytes: number;
}

export class LeaderRoute implements Handler {
  readonly #own: Handler;
  readonly #forwarder: Forwarder;
  readonly #findLeader: FindLeader;
  readonly #routes = new Map<ServerCall, Route>();
  #waitingBytes = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(own: Handler, forwarder: Forwarder, findLeader: FindLeader) {
    this.#own = own;
    this.#forwarder = forwarder;
    this.#findLeader = findLeader;
  }

  message(call: ServerCall, message: unknown): void {
    this.#pass(call, (handler) => handler.message(call, message));
  }

  halfClosed(call: ServerCall): void {
    this.#pass(call, (handler) => handler.halfClosed?.(call));
  }

  draining(call: ServerCall): void {
    call.abort(status.UNAVAILABLE, STOPPING);
  }

  cancelled(call: ServerCall): void {
    this.#routes.get(call)?.target?.handler.cancelled?.(call);
  }

  #pass(call: ServerCall, event: (handler: Handler) => void): void {
    const route = this.#routes.get(call) ?? { target: undefined, waiting: [], waitingBytes: 0 };
    if (route.target !== undefined) return event(route.target.handler);
    this.#routes.set(call, route);
    const bytes = call.lastMessageBytes + MESSAGE_OVERHEAD_BYTES;
    route.waiting.push(event);
    route.waitingBytes += bytes;
    this.#waitingBytes += bytes;
    this.#check(call, route, this.#findLeader());
    this.#timer ??= setInterval(() => this.#checkAll(), CHECK_INTERVAL_MS).unref();
  }

  #checkAll(): void {
    const leader = this.#findLeader();
    for (const [call, route] of this.#routes) this.#check(call, route, leader);
    if (this.#routes.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  #check(call: ServerCall, route: Route, leader: string | undefined): void {
    if (call.ended) {
      this.#takeWaiting(route);
      this.#routes.delete(call);
    } else if (route.target !== undefined) {
      // The old leader may be unreachable and never answer.
      if (route.target.leader !== leader)
        call.abort(status.UNAVAILABLE, "etcdserver: leader changed");
    } else if (leader !== undefined) {
      const handler = leader === SELF ? this.#own : this.#forwarder.to(leader);
      route.target = { leader, handler };
      for (const event of this.#takeWaiting(route)) event(handler);
    } else if (
      performance.now() - call.startedAt > ELECTION_WAIT_MS ||
      this.#waitingBytes > MAX_WAITING_BYTES
    ) {
      this.#takeWaiting(route);
      call.end(NO_LEADER.code, NO_LEADER.message);
    }
  }

  #takeWaiting(route: Route): Route["waiting"] {
    this.#waitingBytes -= route.waitingBytes;
    route.waitingBytes = 0;
    return route.waiting.splice(0);
  }
}
