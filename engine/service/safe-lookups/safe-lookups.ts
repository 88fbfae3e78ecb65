/**
 * A member's answers to the clients that skip keys (`skipsKeysWithoutRoute`).
 *
 * The problem. The clients for Rust and Python drop the keys of a write, and report success, if a
 * lookup fails ten times or their reconnection to PD five times. Python also drops them if it
 * cannot get a store's address or make its first connection to it. They repeat a lookup without a
 * pause, and reconnect at most once a second. But they do report a failed call to a store.
 * docs/design/placement.md#lookups-of-rust-and-python lists all causes.
 *
 * The invariants:
 *
 * 1. Such a client's lookup is answered before its deadline, and with a route. The one exception
 *    is a refusal that makes it reconnect, and so costs one attempt.
 * 2. A route or an address leads to a store that has just accepted a connection, or else to the
 *    stand-in (`stand-in.ts`). A cause that has passed fails no call (`stand-in-calls.ts`).
 * 3. Its reconnection succeeds as long as one member runs (`members.ts`).
 * 4. A commit that has skipped keys while all members were down gets no timestamp.
 * 5. The calls of all other clients pass unchanged.
 */
import { Store } from "../../protocol/gen/metapb.ts";
import * as pd from "../../protocol/gen/pdpb.ts";
import { PD_SERVICE } from "../../protocol/services.ts";
import * as status from "../../protocol/status.ts";
import { type Handler, STOPPING } from "../rpc.ts";
import { withFallback } from "./members.ts";
import { type LookupCall, type LookupPorts, patienceMs, ROUTE_PROBE_AGE_MS } from "./ports.ts";
import * as standIn from "./stand-in.ts";

/** After so long on a connection, a failure makes the client reconnect: its 1 s, and a margin. */
export const RECONNECTS_AFTER_MS = 1500;

const { GetMembers, GetRegion, GetRegionByID, GetStore, Tso } = PD_SERVICE.methods;
const NO_ANSWER: Outcome<never> = { code: status.UNAVAILABLE, message: "not leader: no answer" };

type Outcome<Response> = { readonly response: Response } | status.Status;

/** Mutable. A connection of a client that skips keys. */
interface Session {
  /** When it last got the list of members, which ends its reconnection. */
  connectedMs: number;
  /** Only transactional clients ask for timestamps. */
  isTransactional: boolean;
}

export class SafeLookups<Call extends LookupCall> {
  readonly #ports: LookupPorts<Call>;
  readonly #sessions = new WeakMap<object, Session>();
  /** Streams of timestamps that only wait for their refusal. */
  readonly #stalled = new WeakSet<Call>();
  #noTimestampsUntilMs = Number.NEGATIVE_INFINITY;
  #lastConnectedMs = Number.NEGATIVE_INFINITY;
  #isStopping = false;

  constructor(ports: LookupPorts<Call>) {
    this.#ports = ports;
  }

  /**
   * A member of an existing cluster begins to listen. A commit whose lookup has failed meanwhile
   * tries every second to get its timestamp, and fails if the first member that answers refuses it.
   */
  restarted(): void {
    this.#noTimestampsUntilMs = this.#ports.timers.nowMs() + RECONNECTS_AFTER_MS;
  }

  /**
   * Takes no more connections, and returns how long the member should stay, so that all its clients
   * are able to reconnect.
   */
  stopping(): number {
    this.#isStopping = true;
    return Math.max(0, this.#lastConnectedMs + RECONNECTS_AFTER_MS - this.#ports.timers.nowMs());
  }

  /** `handler` serves PD's service, and checks permissions. */
  before(handler: Handler<Call>): Handler<Call> {
    return {
      message: (call, message) => {
        if (!this.#takes(call, message)) handler.message(call, message);
      },
      halfClosed: (call) => handler.halfClosed?.(call),
      draining: (call) => handler.draining?.(call),
      cancelled: (call) => handler.cancelled?.(call),
    };
  }

  #takes(call: Call, request: unknown): boolean {
    const { path } = call.method;
    if (path === Tso.path) return this.#withholdsTimestamps(call);
    const isLookup = path === GetRegion.path || path === GetRegionByID.path;
    if (!isLookup && path !== GetStore.path && path !== GetMembers.path) return false;
    if (call.traits?.skipsKeysWithoutRoute !== true) return false;
    if (isLookup)
      this.#lookUp(call, path === GetRegion.path ? "GetRegion" : "GetRegionByID", request);
    else if (path === GetStore.path) this.#getStore(call, request as pd.GetStoreRequest);
    else this.#getMembers(call, request);
    return true;
  }

  #getMembers(call: Call, request: unknown): void {
    this.#ask<pd.GetMembersResponse>(call, "GetMembers", request, (outcome) => {
      if (this.#isStopping) return call.end(status.UNAVAILABLE, STOPPING);
      if (!("response" in outcome)) return call.end(outcome.code, outcome.message);
      this.#lastConnectedMs = this.#sessionOf(call).connectedMs = this.#ports.timers.nowMs();
      return call.reply(withFallback(outcome.response, this.#ports.ownName));
    });
  }

  #lookUp(call: Call, method: string, request: unknown): void {
    let outcome: Outcome<pd.GetRegionResponse> = NO_ANSWER;
    const giveUp = (cause: standIn.Cause): void => {
      if (call.ended) return;
      const region = "response" in outcome ? outcome.response.region : undefined;
      this.#ports.protected(
        cause === "storeDown" ? "keepsUnconnectedRoute" : "skipsKeysWithoutRoute",
      );
      call.reply(standIn.standInRoute(cause, region));
    };
    const fail = (): void => {
      if ("response" in outcome) return giveUp(causeOf(outcome.response));
      if (outcome.code === status.PERMISSION_DENIED) return giveUp("denied");
      if (outcome.code === status.FAILED_PRECONDITION) return giveUp("otherCluster");
      if (this.#untilReconnectionMs(call) > 0) return giveUp("noLeader");
      return call.end(outcome.code, outcome.message);
    };
    const settle = this.#byDeadline(call, fail);
    this.#ask<pd.GetRegionResponse>(call, method, request, (given) => {
      outcome = given;
      const route = "response" in given ? given.response : undefined;
      const store = route?.leader && this.#ports.storeOf(route.leader.storeId);
      if (route?.region === undefined || store === undefined) return settle(fail);
      if (this.#sessionOf(call).isTransactional && standIn.hasRawBorder(route.region))
        return settle(() => giveUp("rawBorder"));
      return this.#ports.probe(store, ROUTE_PROBE_AGE_MS, (accepts) =>
        settle(accepts ? () => call.reply(route) : fail),
      );
    });
  }

  /** The client connects as soon as it has the address, also after a follower's hint. */
  #getStore(call: Call, request: pd.GetStoreRequest): void {
    const { storeId } = request;
    const ports = this.#ports;
    const divert = (): void =>
      call.reply(standIn.storeReply(Store.make({ id: storeId, address: ports.ownAddress(call) })));
    if (storeId === standIn.STAND_IN_ID) return divert();
    const fail = (): void => {
      ports.protected("keepsUnconnectedRoute");
      divert();
    };
    const settle = this.#byDeadline(call, fail);
    // Every member knows the address, so a leader that is slow or gone is not waited for.
    const [store, denial] = [ports.storeOf(storeId), ports.denial(call, request)];
    if (store === undefined || denial !== undefined) return settle(fail);
    return ports.probe(store, 0, (accepts) =>
      settle(accepts ? () => call.reply(standIn.storeReply(store)) : fail),
    );
  }

  /**
   * A member that does not lead refuses timestamps only once the client is able to reconnect.
   * Otherwise the client would use up its attempts at once, and not wait for an election.
   */
  #withholdsTimestamps(call: Call): boolean {
    const session = this.#sessions.get(call.connection);
    if (session === undefined) return false;
    session.isTransactional = true;
    const { timers } = this.#ports;
    if (timers.nowMs() < this.#noTimestampsUntilMs) {
      this.#ports.protected("skipsKeysWithoutRoute");
      call.abort(status.UNAVAILABLE, "PD has just started");
      return true;
    }
    if (this.#stalled.has(call)) return true;
    const waitMs = this.#untilReconnectionMs(call);
    if (waitMs <= 0 || this.#ports.leads()) return false;
    this.#stalled.add(call);
    timers.set(waitMs, () => call.abort(status.UNAVAILABLE, "not leader"));
    return true;
  }

  #untilReconnectionMs(call: Call): number {
    return this.#sessionOf(call).connectedMs + RECONNECTS_AFTER_MS - this.#ports.timers.nowMs();
  }

  #sessionOf({ connection }: Call): Session {
    const known = this.#sessions.get(connection);
    const session = known ?? { connectedMs: this.#ports.timers.nowMs(), isTransactional: false };
    if (known === undefined) this.#sessions.set(connection, session);
    return session;
  }

  /** Runs `late` shortly before the call's deadline, unless the result has been called. */
  #byDeadline(call: Call, late: () => void): (answer: () => void) => void {
    const { timers } = this.#ports;
    const timer = timers.set(patienceMs(call), () => call.ended || late());
    return (answer) => {
      timers.clear(timer);
      if (!call.ended) answer();
    };
  }

  #ask<Response>(
    call: Call,
    method: string,
    request: unknown,
    done: (outcome: Outcome<Response>) => void,
  ): void {
    const denial = this.#ports.denial(call, request);
    if (denial !== undefined) return done(denial);
    return void this.#ports.member.ask(method, request, {
      answered: (response) => done({ response: response as Response }),
      refused: (code, message) => done({ code, message }),
    });
  }
}

function causeOf({ header, region }: pd.GetRegionResponse): standIn.Cause {
  if (header?.error?.type === pd.ErrorType.NOT_BOOTSTRAPPED) return "notBootstrapped";
  return region === undefined ? "noRegion" : "storeDown";
}
