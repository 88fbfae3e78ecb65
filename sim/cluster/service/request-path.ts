/**
 * Puts the machines of `engine/service/` between the callers and the servers of a run. In other
 * runs a call goes straight into its server's inbox, which takes fewer events.
 */
import { failureReason } from "../../../client/core/calls/call-errors.ts";
import {
  CHANGE_DATA_SERVICE,
  PD_METHODS,
  TIKV_SERVICE,
  type TikvCall,
  type TikvReply,
} from "../../../engine/protocol/services.ts";
import type { GetResponse } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { isOverloadReason } from "../../../engine/protocol/overload.ts";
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
import { sendAnswer } from "../../kernel/transport.ts";
import type { Call, Outcome, StoreMachine, World } from "../../kernel/world.ts";
import { chance } from "../../base/random.ts";
import { Batching, protocolOf } from "./batching.ts";
import type { SimulatedCall } from "./call.ts";
import { STORE_READY } from "./events.ts";
import { drawRefusal } from "./refusals.ts";
import { LEADER_METHODS, serverOf } from "./server.ts";
import { usersOf } from "./users.ts";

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
  /** The `grpc-timeout` of each call. Any other call is a copy that a fault has made. */
  readonly #sent = new WeakMap<Call, number | undefined>();
  readonly #served = new WeakMap<Call | ServedStream, SimulatedCall>();

  constructor(world: World) {
    this.#world = world;
    this.#batching = new Batching(world);
  }

  send(call: Call, timeoutUs: number): void {
    const hasHeader = protocolOf(this.#world, call.from) === "client-rust";
    this.#sent.set(call, hasHeader ? timeoutUs / 1000 : undefined);
    this.#batching.send(call, timeoutUs);
  }

  abort(call: Call): void {
    this.#batching.abort(call);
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
      {
        name,
        method,
        caller: from,
        timeoutMs: this.#sent.get(call),
        traits: (request as TikvCall).traits,
      },
      {
        message: (message) => (response = message),
        ended: (status) => {
          // Likewise, an overloaded store's refusal cannot speak for a copy of the call.
          const reason = (response as GetResponse | undefined)?.regionError?.serverIsBusy?.reason;
          const isLost = call.hasCopies === true && isOverloadReason(reason ?? "");
          sendAnswer(world, call, isLost ? { type: "lost" } : outcomeOf(name, status, response));
        },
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

  admit(store: StoreMachine): boolean {
    return serverOf(this.#world, store).requests.admission!.turn();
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
