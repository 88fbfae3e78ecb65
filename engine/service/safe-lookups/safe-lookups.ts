/**
 * A member's answers to the clients that skip keys (`skipsKeysWithoutRoute`).
 *
 * The problem. The clients for Rust and Python drop the keys of a write, and report success, if a
 * lookup fails ten times or their reconnection to PD five times. Python also drops them if it
 * cannot get a store's address or make its first connection to it. They repeat a lookup without a
 * pause, and reconnect at most once a second. But they do report a failed call to a store. The
 * design note on the placement driver lists all causes.
 *
 * The invariants:
 *
 * 1. Such a client's lookup is answered before its deadline, and with a route. The one exception
 *    is a refusal that makes it reconnect, and so costs one attempt.
 * 2. A route or an address leads to a store that has just accepted a connection, or else to the
 *    stand-in (`stand-in.ts`).
 * 3. Its reconnection succeeds as long as one member runs (`members.ts`).
 * 4. A commit that has skipped keys while all members were down gets no timestamp.
 * 5. The calls of all other clients pass unchanged.
 */
import { NO_TRAITS, type Traits } from "../../protocol/clients.ts";
import type { Context } from "../../protocol/gen/kvrpcpb.ts";
import { Store } from "../../protocol/gen/metapb.ts";
import * as pd from "../../protocol/gen/pdpb.ts";
import { PD_SERVICE, type TikvCall } from "../../protocol/services.ts";
import * as status from "../../protocol/status.ts";
import { regionErrorReply } from "../../region/errors.ts";
import type { Server, Timers } from "../ports.ts";
import type { Handler, RpcCall } from "../rpc.ts";
import { withFallback } from "./members.ts";
import * as standIn from "./stand-in.ts";

/** After so long on a connection, a failure makes the client reconnect: its 1 s, and a margin. */
export const RECONNECTS_AFTER_MS = 1500;
/** The client makes eleven attempts, so a program waits for about 12 s before it gets an error. */
const STAND_IN_WAIT_MS = 1000;
/** The part of a call's timeout within which it is answered. */
const TIMEOUT_SHARE = 0.6;
/** The client's default timeout. A call without one is answered as if it had this. */
const USUAL_TIMEOUT_MS = 2000;
/** Bounds the probes of a store. `GetStore`, which precedes a first connection, has its own. */
const ROUTE_PROBE_AGE_MS = 20;

const { GetMembers, GetRegion, GetRegionByID, GetStore, Tso } = PD_SERVICE.methods;
const NO_ANSWER: Outcome<never> = { code: status.UNAVAILABLE, message: "not leader: no answer" };

export interface LookupPorts<Call> {
  readonly timers: Timers;
  readonly member: Server;
  readonly ownName: string;
  /** The address by which the caller has reached this member. */
  ownAddress(call: Call): string;
  leads(): boolean;
  /** According to this member's catalog. */
  storeOf(id: number): Store | undefined;
  /** The status with which the caller's lack of permission ends the call, if it does. */
  denial(call: Call, request: unknown): status.Status | undefined;
  /** Tells whether the address accepts a connection, or has done so within `maxAgeMs`. */
  probe(address: string, maxAgeMs: number, done: (accepts: boolean) => void): void;
  protected(trait: keyof Traits): void;
}

type Outcome<Response> = { readonly response: Response } | status.Status;

/** Mutable. A connection of a client that skips keys. */
interface Session {
  /** When it last got the list of members, which ends its reconnection. */
  connectedMs: number;
  /** Only transactional clients ask for timestamps. */
  isTransactional: boolean;
}

export class SafeLookups<Call extends RpcCall & { readonly timeoutMs: number }> {
  readonly #ports: LookupPorts<Call>;
  readonly #sessions = new WeakMap<object, Session>();
  /** Streams of timestamps that only wait for their refusal. */
  readonly #stalled = new WeakSet<Call>();
  #noTimestampsUntilMs = Number.NEGATIVE_INFINITY;
  #lastConnectedMs = Number.NEGATIVE_INFINITY;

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

  /** How long the member should stay before it stops, so that all clients are able to reconnect. */
  lingerMs(): number {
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

  /** Answers a call that was meant for a store. */
  answerAsStandIn(call: Call, method: TikvCall["method"], request: { context?: Context }): void {
    const { skipsKeysWithoutRoute, ignoresScanErrors } = call.traits ?? NO_TRAITS;
    if (!skipsKeysWithoutRoute)
      return call.end(status.UNIMPLEMENTED, `unknown method ${call.method.path}`);
    const { waits, error } = standIn.refusalFor(request.context?.peer);
    const { response } = regionErrorReply(method, error);
    // Such a scan keeps its route, whatever the answer.
    if (method === "RawScan" && ignoresScanErrors)
      return call.end(status.UNAVAILABLE, `${error.message}. Connect again to repeat the scan`);
    if (!("regionError" in response)) return call.end(status.UNAVAILABLE, error.message);
    if (!waits) return call.reply(response);
    const waitMs = Math.min(STAND_IN_WAIT_MS, patienceMs(call));
    return void this.#ports.timers.set(waitMs, () => call.reply(response));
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
      const address = route?.leader && this.#ports.storeOf(route.leader.storeId)?.address;
      if (route?.region === undefined || address === undefined) return settle(fail);
      if (this.#sessionOf(call).isTransactional && standIn.hasRawBorder(route.region))
        return settle(() => giveUp("rawBorder"));
      return this.#ports.probe(address, ROUTE_PROBE_AGE_MS, (accepts) =>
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
    return ports.probe(store.address, 0, (accepts) =>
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

const patienceMs = ({ timeoutMs }: { readonly timeoutMs: number }): number =>
  TIMEOUT_SHARE * (timeoutMs === Number.POSITIVE_INFINITY ? USUAL_TIMEOUT_MS : timeoutMs);

function causeOf({ header, region }: pd.GetRegionResponse): standIn.Cause {
  if (header?.error?.type === pd.ErrorType.NOT_BOOTSTRAPPED) return "notBootstrapped";
  return region === undefined ? "noRegion" : "storeDown";
}
