/** Half of the links from clients to stores carry batches, as the client library sends them. */
import { Ending } from "../../../client/core/calls/signals.ts";
import { commandOf } from "../../../client/core/transport/batch-commands.ts";
import { CommandStream } from "../../../client/core/transport/command-stream.ts";
import type { CallOptions } from "../../../client/core/ports.ts";
import { TIKV_SERVICE, type TikvCall } from "../../../engine/protocol/services.ts";
import type { StreamEvents } from "../../../engine/service/rpc.ts";
import { reached } from "../coverage-points.ts";
import { seededDraws } from "../../base/decisions/decisions.ts";
import { schedule } from "../../kernel/event-queue.ts";
import { nameOf } from "../../kernel/names.ts";
import { type PerRun, perRun } from "../../kernel/run-state.ts";
import { sendCancel, sendRequest } from "../../kernel/transport.ts";
import type { Call, Machine, Outcome, World } from "../../kernel/world.ts";
import { below, pick } from "../../base/random.ts";
import { openCall, reliableClients } from "./server.ts";
import { timersOf } from "./timers.ts";

type Stream = CommandStream<CallOptions & { readonly origin: Call }>;

const BATCH = { name: "BatchCommands", method: TIKV_SERVICE.methods.BatchCommands };

/** What a client tells a store of its deadlines. */
export const PROTOCOLS = [
  // States timeouts in its requests, and reports cancelled commands.
  "rutile",
  // States a long, fixed timeout, and reports no cancelled command.
  "client-go",
  // Sends each call alone, and states its timeout in the header `grpc-timeout`.
  "client-rust",
  // Such a client states no timeout, and reports no cancellation.
  "silent",
] as const;
export type Protocol = (typeof PROTOCOLS)[number];

export const clientProtocols: PerRun<Map<number, Protocol>> = perRun(() => new Map());

export const protocolOf = (world: World, node: number): Protocol =>
  clientProtocols(world).get(node) ?? "rutile";

export class Batching {
  readonly #world: World;
  /** By link; undefined where calls go alone. */
  readonly #streams = new Map<number, Stream | undefined>();
  /** The signals of the calls that a stream carries. */
  readonly #signals = new WeakMap<Call, Ending>();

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
    // The clients that have traits do not batch.
    if (
      stream === undefined ||
      protocolOf(world, from) === "client-rust" ||
      "traits" in origin.request
    )
      return sendRequest(world, origin);
    const options = { timeoutMs: timeoutUs / 1000, signal: new Ending(), origin };
    this.#signals.set(origin, options.signal);
    stream.call(origin.request as TikvCall, options, (answer) => {
      let outcome: Outcome = { type: "lost" };
      if (answer.ok) outcome = { type: "reply", reply: answer.reply };
      else if (answer.reason === "refused")
        outcome = { type: "refused", code: answer.code, message: answer.message };
      else if (answer.isUnsent === true && world.knobs.reportsUnsent === true) {
        reached(world, "command unsent");
        outcome = { type: "lost", isUnsent: true };
      }
      schedule(world.queue, world.timeUs, { type: "answer", call: origin, outcome });
    });
  }

  abort(call: Call): void {
    const signal = this.#signals.get(call);
    if (signal === undefined) sendCancel(this.#world, call);
    else signal.abort();
  }

  #draw(from: number, to: Machine): Stream | undefined {
    const world = this.#world;
    const random = seededDraws(world.decisions, `batching/${nameOf(world, from)}/${to.name}`);
    const isReliable = reliableClients(world).has(from);
    if (!isReliable && below(random, 2) === 0) return undefined;
    const timers = timersOf(world);
    return new CommandStream({
      timers,
      afterTurn: (run) => timers.set(0, run),
      open(events) {
        const first = !isReliable && below(random, 3) === 0 ? pick(random, world.stores) : to;
        const header = { ...BATCH, caller: from, forwardTo: first === to ? undefined : to.name };
        const stream = openCall(world, from, first, header, events as StreamEvents<unknown>);
        return {
          send(message) {
            if (protocolOf(world, from) === "rutile") stream.send(message);
            else stream.send({ ...message, cancelledIds: [], reportsCancellations: false });
          },
          halfClose: () => stream.halfClose(),
          cancel: () => stream.cancel(),
        };
      },
      // The kernel then gives the outcome to the caller.
      sendAlone: (call, { origin }) => {
        this.#signals.delete(origin);
        if (commandOf(call) !== undefined) reached(world, "command sent again");
        sendRequest(world, origin);
      },
    });
  }
}
