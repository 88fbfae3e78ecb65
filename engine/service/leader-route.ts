/** Passes etcd calls to the leader of the placement driver, as `routeCall` decides. */
import { MESSAGE_OVERHEAD_BYTES, routeCall } from "../placement/etcd-service/routing.ts";
import * as status from "../protocol/status.ts";
import type { Timers } from "./ports.ts";
import { type Handler, type RpcCall, STOPPING } from "./rpc.ts";

/** `SELF`, the leader's client URL, or undefined while none is known. */
export type FindLeader = () => string | undefined;

export const SELF = "self";

const CHECK_INTERVAL_MS = 50;

export interface LeaderPorts<Call> {
  readonly timers: Timers;
  readonly findLeader: FindLeader;
  readonly own: Handler<Call>;
  forwardTo(leader: string): Handler<Call>;
}

interface Route<Call> {
  target: { readonly leader: string; readonly handler: Handler<Call> } | undefined;
  readonly waiting: ((handler: Handler<Call>) => void)[];
  waitingBytes: number;
}

export class LeaderRoute<Call extends RpcCall> implements Handler<Call> {
  readonly #ports: LeaderPorts<Call>;
  readonly #routes = new Map<Call, Route<Call>>();
  #waitingBytes = 0;
  #isCheckDue = false;

  constructor(ports: LeaderPorts<Call>) {
    this.#ports = ports;
  }

  message(call: Call, message: unknown): void {
    this.#pass(call, (handler) => handler.message(call, message));
  }

  halfClosed(call: Call): void {
    this.#pass(call, (handler) => handler.halfClosed?.(call));
  }

  draining(call: Call): void {
    call.abort(status.UNAVAILABLE, STOPPING);
  }

  cancelled(call: Call): void {
    this.#routes.get(call)?.target?.handler.cancelled?.(call);
  }

  #pass(call: Call, event: (handler: Handler<Call>) => void): void {
    const route = this.#routes.get(call) ?? { target: undefined, waiting: [], waitingBytes: 0 };
    if (route.target !== undefined) return event(route.target.handler);
    this.#routes.set(call, route);
    const bytes = call.lastMessageBytes + MESSAGE_OVERHEAD_BYTES;
    route.waiting.push(event);
    route.waitingBytes += bytes;
    this.#waitingBytes += bytes;
    this.#check(call, route, this.#ports.findLeader());
    this.#checkLater();
  }

  #checkLater(): void {
    if (this.#isCheckDue) return;
    this.#isCheckDue = true;
    this.#ports.timers.set(CHECK_INTERVAL_MS, () => {
      this.#isCheckDue = false;
      const leader = this.#ports.findLeader();
      for (const [call, route] of this.#routes) this.#check(call, route, leader);
      if (this.#routes.size > 0) this.#checkLater();
    });
  }

  #check(call: Call, route: Route<Call>, leader: string | undefined): void {
    if (call.ended) {
      this.#takeWaiting(route);
      this.#routes.delete(call);
      return;
    }
    const ports = this.#ports;
    const routed = { target: route.target?.leader, ageMs: ports.timers.nowMs() - call.startedAt };
    const routing = routeCall(routed, leader, this.#waitingBytes);
    if (routing.type === "pass") {
      const handler = routing.to === SELF ? ports.own : ports.forwardTo(routing.to);
      route.target = { leader: routing.to, handler };
      for (const event of this.#takeWaiting(route)) event(handler);
    } else if (routing.type === "refuse") {
      this.#takeWaiting(route);
      if (route.target === undefined) call.end(routing.code, routing.message);
      else call.abort(routing.code, routing.message);
    }
  }

  #takeWaiting(route: Route<Call>): Route<Call>["waiting"] {
    this.#waitingBytes -= route.waitingBytes;
    route.waitingBytes = 0;
    return route.waiting.splice(0);
  }
}
