/**
 * Puts the machines of `engine/service/` between the callers and the servers of a run. In other
 * runs a call goes straight into its server's inbox, which takes fewer events.
 */
import { failureReason } from "../../../engine/client/call-errors.ts";
import {
  CHANGE_DATA_SERVICE,
  PD_METHODS,
  TIKV_SERVICE,
  type TikvCall,
  type TikvReply,
} from "../../../engine/protocol/services.ts";
import { OK, type Status } from "../../../engine/protocol/status.ts";
import { RIGHTS_CHANGED } from "../../../engine/service/call-checks.ts";
import { Readiness } from "../../../engine/service/readiness.ts";
import { reached } from "../coverage-points.ts";
import { seededDraws, settle } from "../../base/decisions/decisions.ts";
import { CONNECTION_LOST } from "../../kernel/channel.ts";
import { SERVER_OPENED, STORE_STEPPED } from "../../kernel/events.ts";
import { guarded } from "../../kernel/machines/machine.ts";
import { type RequestPath, type ServedStream, serviceOf } from "../../kernel/request-path.ts";
import { emit, on } from "../../kernel/run-state.ts";
import { sendAnswer, sendRequest } from "../../kernel/transport.ts";
import type { Call, Machine, Outcome, StoreMachine, World } from "../../kernel/world.ts";
import { below, chance, pick } from "../../base/random.ts";
import type { SimulatedCall } from "./call.ts";
import { STORE_READY } from "./events.ts";
import { drawRefusal } from "./refusals.ts";
import { LEADER_METHODS, openCall, serverOf } from "./server.ts";
import { usersOf } from "./users.ts";
import { commandOf } from "../../../engine/client/batch-commands.ts";
import { CommandStream } from "../../../engine/client/command-stream.ts";
import type { CallOptions } from "../../../engine/client/ports.ts";
import type { StreamEvents } from "../../../engine/service/rpc.ts";
import { schedule } from "../../kernel/event-queue.ts";
import { nameOf } from "../../kernel/names.ts";
import { timersOf } from "./timers.ts";

/** Most stores catch up within a heartbeat, so the first probes come early. */
const [FIRST_PROBE_MS, MAX_PROBE_MS] = [5, 200];
const FEED = { name: "EventFeedV2", method: CHANGE_DATA_SERVICE.methods.EventFeedV2 };

/** `share` is the chance of a seed to have it, in millionths. A schedule has it if it says so. */
export function drawRequestPath(world: World, share: number): void {
  const drawn = chance(seededDraws(world.decisions, "knob/requestPath"), share);
  if (!settle<boolean>(world.decisions, "requestPath", drawn, false)) return;
  serviceOf(world).path = new SimulatedPath(world);
  on(world, STORE_STEPPED, (_, { machine }) =>
    guarded(world, machine, () => serverOf(world, machine).requests.afterStep()),
  );
  on(world, SERVER_OPENED, (_, machine) => {
    if (machine.kind === "store") probeReadiness(world, machine);
  });
}

class SimulatedPath implements RequestPath {
  readonly #world: World;
  readonly #batching: Batching;
  /** Any other call is a copy that a fault has made. */
  readonly #sent = new WeakSet<Call>();
  readonly #served = new WeakMap<Call | ServedStream, SimulatedCall>();

  constructor(world: World) {
    this.#world = world;
    this.#batching = new Batching(world);
  }

  send(call: Call, timeoutUs: number): void {
    this.#sent.add(call);
    this.#batching.send(call, timeoutUs);
  }

  serve(call: Call): void {
    const world = this.#world;
    const { from, to, request } = call;
    // A denial is final only because gRPC repeats no call.
    if (usersOf(world).has(from) && !this.#sent.has(call)) return;
    const methods: Partial<Record<string, { path: string }>> =
      to.kind === "store" ? TIKV_SERVICE.methods : PD_METHODS;
    const name = request.method;
    const method = {
      path: methods[name]?.path ?? name,
      clientStreaming: false,
      serverStreaming: false,
    };
    const { incarnation } = to;
    let response: unknown;
    const rpc = serverOf(world, to).accept(
      from,
      { name, method, caller: from },
      {
        message: (message) => (response = message),
        ended: (status) => sendAnswer(world, call, outcomeOf(name, status, response)),
        // The crash itself may still reset the call.
        isClosed: () => to.incarnation !== incarnation && to.status !== "down",
      },
    );
    this.#served.set(call, rpc);
    rpc.receive(request.request);
  }

  cancel(call: Call): void {
    if (call.to.state !== undefined) this.#served.get(call)?.receiveClose();
  }

  readonly refusal: RequestPath["refusal"] = (...asked) => drawRefusal(this.#world, ...asked);

  /** Users open no other streams than those of the change feed. */
  checkStream(stream: ServedStream, request: unknown): void {
    const world = this.#world;
    const { from, machine } = stream;
    if (!usersOf(world).has(from)) return;
    const output = {
      message: () => undefined,
      ended({ code, message }: Status) {
        if (message === RIGHTS_CHANGED) reached(world, "stream lost its rights");
        stream.abort(code, message);
      },
      isClosed: () => !stream.isOpen(),
    };
    const rpc =
      this.#served.get(stream) ??
      serverOf(world, machine).accept(from, { ...FEED, caller: from }, output, {
        message: () => undefined,
      });
    this.#served.set(stream, rpc);
    rpc.receive(request);
  }
}

/** A forwarded call that fails may have reached the leader. */
function outcomeOf(method: string, { code, message }: Status, response: unknown): Outcome {
  if (code === OK) return { type: "reply", reply: { method, response } as TikvReply };
  const isLost =
    message === CONNECTION_LOST || (LEADER_METHODS.has(method) && failureReason(code) === "lost");
  return isLost ? { type: "lost" } : { type: "refused", code, message };
}

/** Asks as an orchestrator does after a start, until the store is ready or the faults end. */
function probeReadiness(world: World, machine: StoreMachine): void {
  const { requests, timers } = serverOf(world, machine);
  const readiness = new Readiness(() => machine.state!, requests, timers);
  const probe = (pauseMs: number): void => {
    if (world.phase !== "safety") return;
    readiness.check((problem) => {
      if (problem === undefined) emit(world, STORE_READY, machine);
      else timers.set(pauseMs, () => probe(Math.min(2 * pauseMs, MAX_PROBE_MS)));
    });
  };
  timers.set(0, () => probe(FIRST_PROBE_MS));
}

type Stream = CommandStream<CallOptions & { readonly origin: Call }>;

const BATCH = { name: "BatchCommands", method: TIKV_SERVICE.methods.BatchCommands };

/** Half of the links from clients to stores carry batches, as the client library sends them. */
class Batching {
  readonly #world: World;
  /** By link; undefined where calls go alone. */
  readonly #streams = new Map<number, Stream | undefined>();

  constructor(world: World) {
    this.#world = world;
  }

  /** When the faults end, the streams are closed: one may lead through a store that stays down. */
  send(origin: Call, timeoutUs: number): void {
    const world = this.#world;
    const { from, to } = origin;
    if (world.phase !== "safety") {
      for (const stream of this.#streams.values()) stream?.close();
      this.#streams.clear();
    }
    const mayBatch =
      world.phase === "safety" && to.kind === "store" && from >= world.servers.length;
    const link = from * world.servers.length + to.node;
    if (mayBatch && !this.#streams.has(link)) this.#streams.set(link, this.#draw(from, to));
    const stream = this.#streams.get(link);
    if (stream === undefined) return sendRequest(world, origin);
    const options = { timeoutMs: timeoutUs / 1000, signal: undefined, origin };
    stream.call(origin.request as TikvCall, options, (answer) => {
      let outcome: Outcome = { type: "lost" };
      if (answer.ok) outcome = { type: "reply", reply: answer.reply };
      else if (answer.reason === "refused")
        outcome = { type: "refused", code: answer.code, message: answer.message };
      schedule(world.queue, world.timeUs, { type: "answer", call: origin, outcome });
    });
  }

  #draw(from: number, to: Machine): Stream | undefined {
    const world = this.#world;
    const random = seededDraws(world.decisions, `batching/${nameOf(world, from)}/${to.name}`);
    if (below(random, 2) === 0) return undefined;
    const timers = timersOf(world);
    return new CommandStream({
      timers,
      afterTurn: (run) => timers.set(0, run),
      open(events) {
        const first = below(random, 3) === 0 ? pick(random, world.stores) : to;
        const header = { ...BATCH, caller: from, forwardTo: first === to ? undefined : to.name };
        return openCall(world, from, first, header, events as StreamEvents<unknown>);
      },
      // The kernel then gives the outcome to the caller.
      sendAlone(call, { origin }) {
        if (commandOf(call) !== undefined) reached(world, "command sent again");
        sendRequest(world, origin);
      },
    });
  }
}
