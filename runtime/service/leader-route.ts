/** Passes etcd calls to the leader of the placement driver, as `routeCall` decides. */
import { MESSAGE_OVERHEAD_BYTES, routeCall } from "../../engine/placement/etcd/routing.ts";
import type { Handler, ServerCall } from "../grpc/server-call.ts";
import * as status from "../grpc/status.ts";
import type { Forwarder } from "./forwarder.ts";
import { STOPPING } from "./handler.ts";

/** `SELF`, the leader's client URL, or undefined while none is known. */
export type FindLeader = () => string | undefined;

export const SELF = "self";

const CHECK_INTERVAL_MS = 50;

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
      return;
    }
    const routed = { target: route.target?.leader, ageMs: performance.now() - call.startedAt };
    const routing = routeCall(routed, leader, this.#waitingBytes);
    if (routing.type === "pass") {
      const handler = routing.to === SELF ? this.#own : this.#forwarder.to(routing.to);
      route.target = { leader: routing.to, handler };
      for (const event of this.#takeWaiting(route)) event(handler);
    } else if (routing.type === "refuse") {
      this.#takeWaiting(route);
      if (route.target === undefined) call.end(routing.code, routing.message);
      else call.abort(routing.code, routing.message);
    }
  }

  #takeWaiting(route: Route): Route["waiting"] {
    this.#waitingBytes -= route.waitingBytes;
    route.waitingBytes = 0;
    return route.waiting.splice(0);
  }
}
