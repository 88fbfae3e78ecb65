/**
 * A client whose code is asynchronous, as users write it: the client library over the simulated
 * network, virtual time and a stream of chance. Promises are settled by events; the loop lets
 * everything that waits for them go on before it takes the next one, in the order that the language
 * fixes.
 */
import { assert } from "../../engine/base/assert.ts";
import type { Answer, CallOptions, Ports, Signal } from "../../client/core/ports.ts";
import type { PdCall, PdReply, TikvCall, TikvReply } from "../../engine/protocol/services.ts";
import { UNAVAILABLE } from "../../engine/protocol/status.ts";
import {
  noteCall,
  noteEvent,
  rawKeysOf,
  transactionAuthors,
  knownRawKeys,
} from "../checkers/authors.ts";
import { watchIdentity } from "../checkers/cluster-identity.ts";
import { checkedStream } from "../checkers/feed-streams.ts";
import { noteAnswered, noteAsked, noteFailedBeat } from "../checkers/heartbeats.ts";
import { violated } from "../checkers/verdict.ts";
import { readClock, trueDelay } from "../clock/clock.ts";
import { seededDraws } from "../base/decisions/decisions.ts";
import { schedule } from "../kernel/event-queue.ts";
import type { Client, Machine, Outcome, World, WorldEvent } from "../kernel/world.ts";
import { failSimulator, isFromChecker } from "../kernel/simulator-error.ts";
import type { Audit } from "../liveness/phase.ts";
import type { ClientContext } from "./definition.ts";
import { nextOperation } from "./operations.ts";
import type { Random } from "../base/random.ts";
import { serviceOf } from "../kernel/request-path.ts";
import { beginCall } from "../kernel/transport.ts";
import { batchingTimestamps } from "./timestamp-batching.ts";
import { noteRead } from "../checkers/merges.ts";
import { simulatedFeed } from "./feed-stream.ts";
import { memberAt, answerOf } from "../kernel/endpoints.ts";
import { reached } from "../cluster/coverage-points.ts";
import { clientState } from "../cluster/client-state.ts";
import { publishedOf } from "../checkers/published-state.ts";
import { CONNECT_FAILED, CONNECT_FAILS_MS, Connections } from "../kernel/connections.ts";
import { isProber } from "../kernel/names.ts";
import { areConnected, FIRST_RETRANSMISSION_MS } from "../network/network.ts";

/** A connection on which nothing has come for so long is given up, whatever the caller allows. */
const SILENCE_MS = 1500;

/** Real timers take no longer delay. */
const LONGEST_MS = 2 ** 31 - 1;

/**
 * Does one thing after another, as the seed decides, until the world stops its clients. `body` is
 * told its number and draws from `random`.
 */
export type Operate = (
  thinkUs: number,
  body: (random: Random, number: number) => Promise<void>,
) => Promise<void>;

/** Sends a request to the server that the client has chosen. */
export type Send = (request: TikvCall | PdCall, options: CallOptions) => Promise<Outcome>;

/** Decides whether and when a request is sent, and its answer received. */
export type Intercept = (
  request: TikvCall | PdCall,
  options: CallOptions,
  send: Send,
) => Promise<Outcome>;

/** Runs `live` from the start on. What it throws is a broken promise of the client. */
export function asyncClient(
  world: World,
  node: number,
  name: string,
  live: (ports: Ports, operate: Operate) => Promise<void>,
  intercept?: Intercept,
): Client {
  const asleep = new Map<number, (() => void) & { readonly atUs: number }>();
  const calls = new Map<number, (outcome: Outcome) => void>();
  /** What the library draws from: another generator for each operation. */
  let way = seededDraws(world.decisions, `client/${name}/way`);
  let lastTag = 0;
  const connections = new Connections(world, name);

  /** How long `us` of the client's own clock take, where it has one. */
  const trueUs = (us: number): number =>
    client.guest === undefined ? us : trueDelay(client.guest.clock, us);

  const sleep: Ports["clock"]["sleep"] = (ms, signal) => {
    if (isAborted(signal)) return Promise.resolve();
    lastTag += 1;
    const tag = lastTag;
    const atUs = world.timeUs + trueUs(timerUs(ms));
    const event: WorldEvent = { type: "wake", client, tag };
    schedule(world.queue, atUs, event);
    const waking = new Promise<void>((wake) => asleep.set(tag, Object.assign(wake, { atUs })));
    return unlessAborted(signal, waking, () => {
      event.isCancelled = true;
      settle(asleep, tag, undefined);
    });
  };

  const send = (
    to: Machine,
    request: TikvCall | PdCall,
    { timeoutMs, signal }: CallOptions,
  ): Promise<Outcome> => {
    lastTag += 1;
    const tag = lastTag;
    const silenceMs = (world.phase === "safety" && clientState(world).silenceMs) || SILENCE_MS;
    const waitMs = timeoutMs < silenceMs ? timeoutMs : silenceMs;
    const timeoutUs = trueUs(Math.ceil(waitMs * 1000));
    const sent = beginCall(world, node, to, request, timeoutUs, { type: "client", client, tag });
    const answering = new Promise<Outcome>((resolve) => calls.set(tag, resolve));
    const giveUp = (): void => {
      // Without the request path, the server goes on with the call until its deadline.
      if (!sent.over) serviceOf(world).path?.abort(sent);
      settle(calls, tag, { type: "lost" });
    };
    if (isProber(name)) void retransmit(to, tag, giveUp);
    return unlessAborted(signal, answering, giveUp);
  };

  /**
   * A cut link drops a message for good, whereas TCP sends it again after ever longer pauses. So
   * that a short cut is not measured as a whole timeout, the call ends, and the library repeats it,
   * at the first retransmission that would get through.
   */
  const retransmit = async (to: Machine, tag: number, giveUp: () => void): Promise<void> => {
    let wasCut = false;
    for (let pauseMs = FIRST_RETRANSMISSION_MS; calls.has(tag); pauseMs *= 2) {
      if (!areConnected(world.network, node, to.node)) wasCut = true;
      else if (wasCut) return giveUp();
      await sleep(pauseMs, undefined);
    }
  };

  const call = async <Reply>(
    named: Machine | undefined,
    request: TikvCall | PdCall,
    options: CallOptions,
    heard?: (outcome: Outcome) => void,
  ): Promise<Answer<Reply>> => {
    const { signal } = options;
    if (isAborted(signal)) return CANCELLED;
    if (named === undefined) {
      return { ok: false, reason: "refused", code: UNAVAILABLE, message: "no such host" };
    }
    const { to, onOutcome } = connections.destinationOf(named) ?? {};
    if (to === undefined) {
      reached(world, named.status === "down" ? "connect to a dead server" : "connect refused");
      await sleep(CONNECT_FAILS_MS, signal);
      return isAborted(signal) ? { ...CANCELLED, isUnsent: true } : CONNECT_FAILED;
    }
    const outcome = await (intercept === undefined
      ? send(to, request, options)
      : intercept(request, options, (...given) => send(to, ...given)));
    onOutcome?.(outcome);
    heard?.(outcome);
    return isAborted(signal) ? CANCELLED : answerOf<Reply>(outcome);
  };

  const shared = clientState(world);
  const identity = watchIdentity(world, name);
  const ports: Ports = {
    transport: {
      tikv: (address, request, options) => {
        noteCall(transactionAuthors(world), name, request);
        for (const key of rawKeysOf(request)) knownRawKeys(world).add(key);
        identity.askedStore(request);
        noteAsked(world, name, request);
        const { issuedTs } = publishedOf(world);
        const heard = (outcome: Outcome): void => {
          noteAnswered(world, name, request, outcome);
          noteRead(world, request, outcome, issuedTs);
        };
        return call<TikvReply>(storeAt(world, address), request, options, heard);
      },
      pd: (endpoint, request, options) => {
        identity.asked(request);
        return call<PdReply>(memberAt(world, endpoint), request, options, identity.heard);
      },
      reconnect: (address) =>
        connections.reconnect(storeAt(world, address) ?? memberAt(world, address)),
      feed: (address) =>
        checkedStream(
          world,
          name,
          simulatedFeed(world, node, storeAt(world, address), () => sleep(0, undefined)),
        ),
    },
    clock: {
      nowMs: () =>
        client.guest === undefined
          ? (world.timeUs - shared.skippedUs) / 1000
          : readClock(client.guest.clock, world.timeUs).monotonicMs,
      sleep,
    },
    random: { next: () => way() },
    log: (event) => {
      noteEvent(transactionAuthors(world), name, event, world.timeUs);
      if (event.message === "heartbeat failed") noteFailedBeat(world, name);
      if (event.message !== "heartbeat failed" && event.message !== "clean-up failed") return;
      // The library tells nobody else of what goes wrong behind its users' backs.
      if (event.because.startsWith("ClientError: ")) return;
      const text = `${name}: ${event.message}: ${event.because}`;
      violated(world, "assertions", text, { nodes: [name] });
    },
  };

  const operate: Operate = async (thinkUs, body) => {
    let operation = nextOperation(world, name, 0, thinkUs);
    while (operation !== undefined) {
      await sleep(operation.waitUs / 1000, undefined);
      if (!clientState(world).clientsActive) return;
      ({ way } = operation);
      clientState(world).operationsInFlight += 1;
      await body(operation.random, operation.number);
      clientState(world).operationsInFlight -= 1;
      operation = nextOperation(world, name, operation.number + 1, thinkUs);
    }
  };

  const client: Client = {
    node,
    name,
    leader: 0,
    start() {
      world.needsDrain = true;
      // Each probe stands for a lone call, so it must not wait for the timestamps of the others.
      live(isProber(name) ? ports : batchingTimestamps(ports), operate).catch((error: unknown) => {
        if (error instanceof Error && isFromChecker(error)) return failSimulator(world, error);
        const { message, stack } = error instanceof Error ? error : new Error(String(error));
        violated(world, "assertions", `${name} threw: ${message}`, { nodes: [name] }, stack);
      });
    },
    wake: (tag) => settle(asleep, tag, undefined),
    answered: (tag, outcome) => settle(calls, tag, outcome),
    wakeUs: () =>
      calls.size > 0
        ? world.timeUs
        : [...asleep.values()].reduce((us, { atUs }) => Math.min(us, atUs), Infinity),
  };

  const settle = <T>(waiting: Map<number, (value: T) => void>, tag: number, value: T): void => {
    const resolve = waiting.get(tag);
    if (resolve === undefined) return;
    waiting.delete(tag);
    world.needsDrain = true;
    resolve(value);
  };
  return client;
}

/** The `client` of a workload that needs no preparation before the run starts. */
export function asynchronous<Params>(
  live: (context: ClientContext<Params>, ports: Ports, operate: Operate) => Promise<void>,
): (context: ClientContext<Params>) => Client {
  return (context) =>
    asyncClient(context.world, context.node, context.name, (...given) => live(context, ...given));
}

/** An audit that is done when `live` has returned. `doing` names its first step. */
export function asyncAudit(
  { world, node, name }: Pick<ClientContext, "world" | "node" | "name">,
  doing: string,
  live: (ports: Ports, audit: Audit) => Promise<void>,
): Audit {
  const client = asyncClient(world, node, name, async (ports) => {
    await live(ports, audit);
    audit.done = true;
  });
  const audit: Audit = { client, doing, done: false, seen: new Map() };
  return audit;
}

/**
 * Has code from outside join the network as a client, which faults strike from now on: the next
 * one, or in the place of one that has ended. Its node was kept for it (`Options.guests`).
 */
export function join(
  world: World,
  name: string,
  place: number = world.clients.length,
  intercept?: Intercept,
): Ports {
  const node = world.servers.length + place;
  assert(node < world.network.size - 1, "a node is kept for each guest, the last for the auditor");
  let ports: Ports | undefined;
  const live = (given: Ports): Promise<void> => {
    ports = given;
    return Promise.resolve();
  };
  const client = asyncClient(world, node, name, live, intercept);
  world.clients[place] = client;
  client.start();
  assert(ports !== undefined, "a client lives as soon as it is started");
  return ports;
}

/** A delay that is negative, too long or no number lasts a millisecond, as with `setTimeout`. */
const timerUs = (ms: number): number => (ms >= 0 && ms <= LONGEST_MS ? Math.ceil(ms * 1000) : 1000);

const CANCELLED = {
  ok: false,
  reason: "cancelled",
  code: 1,
  message: "cancelled",
} as const;

const isAborted = (signal: Signal | undefined): boolean => signal?.aborted === true;

/** `waiting`, which `abort` settles where the signal comes first. */
function unlessAborted<T>(
  signal: Signal | undefined,
  waiting: Promise<T>,
  abort: () => void,
): Promise<T> {
  if (signal === undefined) return waiting;
  signal.addEventListener("abort", abort, { once: true });
  return waiting.finally(() => signal.removeEventListener("abort", abort));
}

/** The store that answers there, if any does. */
export const storeAt = (world: World, address: string): Machine | undefined =>
  world.stores.find(({ config }) => config.address === address);
