/**
 * Listens at a store's advertised address. It shows unary calls and batched ones to `intercept`.
 * Other streams, and the traffic between stores, pass unchanged.
 */
import { connect, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { ClientHeaders } from "../../engine/protocol/clients.ts";
import type { BatchCommandsRequest } from "../../engine/protocol/gen/tikvpb.ts";
import * as services from "../../engine/protocol/services.ts";
import { forwarding, type ForwardingPorts } from "../../engine/service/forwarding.ts";
import { type CallOptions, createGrpcClient, type GrpcClient } from "../../runtime/grpc/client.ts";
import { choosing, type Handler, type ServerCall } from "../../runtime/grpc/server-call.ts";
import { createGrpcServer, type GrpcServer } from "../../runtime/grpc/server.ts";
import { listen, type Listener, type Listening } from "../../runtime/network/demux.ts";
import { accepts } from "../../runtime/network/probes.ts";
import { methodName } from "../../server/service/handler.ts";
import { RunFailure } from "../failure.ts";
import { BatchStream } from "./batch-stream.ts";
import {
  type Exchange,
  type Intercept,
  LOST,
  type Outcome,
  type Pass,
  senderOf,
  timeoutOf,
} from "./exchange.ts";

const { TIKV_SERVICE, CHANGE_DATA_SERVICE, HEALTH_SERVICE } = services;
const OTHERS = [
  CHANGE_DATA_SERVICE,
  HEALTH_SERVICE,
  services.BACKUP_SERVICE,
  services.IMPORT_SERVICE,
];
export const HOST = "127.0.0.1";
/** The store passes such a call on to the relay of its target, which then intercepts it. */
const FORWARD_HEADER = "tikv-forwarded-host";
/** By these a store recognises the client. */
const CLIENT_HEADERS: readonly (keyof ClientHeaders)[] = ["user-agent", "grpc-accept-encoding"];
/** The headers that a store reads. */
const HEADERS = [FORWARD_HEADER, "features", "rutile-hops", ...CLIENT_HEADERS];
const MAX_MESSAGE_BYTES = 256 << 20;
const OWN_CALL: CallOptions = { timeoutMs: 10_000 };
const LOOK_EVERY_MS = 20;

export class Relay {
  /** The calls that have passed without `intercept`, except forwarded ones and checks of health. */
  streams = 0;
  readonly #storePort: number;
  readonly #store: GrpcClient;
  readonly #server: GrpcServer;
  readonly #sockets = new Set<Socket>();
  #listener: Listener | undefined;
  #port: number | undefined;
  #isDown = false;
  #isClosed = false;
  #isReopening = false;

  constructor(index: number, storePort: number, intercept: Intercept) {
    const store = (this.#store = createGrpcClient(`${HOST}:${storePort}`));
    this.#storePort = storePort;
    const pass: Pass = (part, headers) => {
      const send: Exchange["send"] = async (call) => {
        // A copy of the client's own call must get the same treatment as the original.
        const metadata = call === part.call ? pick(headers, CLIENT_HEADERS) : {};
        const [method, options] = [TIKV_SERVICE.methods[call.method], { ...OWN_CALL, metadata }];
        return this.#isDown ? LOST : store.unary<unknown, unknown>(method, call.request, options);
      };
      return intercept({ ...part, ...senderOf(headers), store: index, send });
    };
    const unchanged = passingHandler(store, () => (this.streams += 1));
    const uncounted = passingHandler(store);
    const unary = unaryHandler(store, pass);
    const batches = batchHandler(store, pass);
    const tikv = choosing(({ method, headers }) => {
      if ((headers[FORWARD_HEADER] ?? "") !== "") return uncounted;
      if (method === TIKV_SERVICE.methods.BatchCommands) return batches;
      return method.clientStreaming || method.serverStreaming ? unchanged : unary;
    });
    const others = OTHERS.map((service) => ({
      service,
      handler: service === HEALTH_SERVICE ? uncounted : unchanged,
    }));
    const served = [{ service: TIKV_SERVICE, handler: tikv }, ...others];
    this.#server = createGrpcServer({ services: served, maxMessageBytes: MAX_MESSAGE_BYTES });
  }

  async listen(port: number): Promise<void> {
    this.#port = port;
    const listening = await this.#bind(port);
    if (!listening.ok) throw new RunFailure(listening.detail);
  }

  /**
   * While the store is down, its address refuses connections. After `setDown(false)` that lasts
   * until the store listens again.
   */
  setDown(isDown: boolean): void {
    this.#isDown = isDown || this.#isClosed;
    if (!this.#isDown) return void this.#reopen();
    this.#listener?.stop();
    this.#listener = undefined;
    for (const socket of this.#sockets) socket.destroy();
    return this.#store.close();
  }

  close(): void {
    this.#isClosed = true;
    this.setDown(true);
    void this.#server.close(0);
  }

  async #bind(port: number): Promise<Listening> {
    const http2 = (socket: Socket): unknown => this.#admit(socket) && this.#server.accept(socket);
    const peer = (socket: Socket): unknown => this.#admit(socket) && this.#pipe(socket);
    const listening = await listen({ host: HOST, port }, { http2, peer });
    if (listening.ok && this.#isDown) listening.listener.stop();
    else if (listening.ok) this.#listener = listening.listener;
    return listening;
  }

  async #reopen(): Promise<void> {
    if (this.#isReopening || this.#port === undefined) return;
    this.#isReopening = true;
    while (!this.#isDown && this.#listener === undefined) {
      if (await accepts(`${HOST}:${this.#storePort}`, undefined)) await this.#bind(this.#port);
      if (this.#listener === undefined) await sleep(LOOK_EVERY_MS);
    }
    this.#isReopening = false;
  }

  #admit(socket: Socket): boolean {
    socket.on("error", () => socket.destroy()).once("close", () => this.#sockets.delete(socket));
    if (this.#isDown) socket.destroy();
    else this.#sockets.add(socket);
    return !this.#isDown;
  }

  #pipe(socket: Socket): void {
    const store = connect({ host: HOST, port: this.#storePort, noDelay: true });
    store.on("error", () => store.destroy()).once("close", () => socket.destroy());
    socket.once("close", () => store.destroy());
    socket.pipe(store).pipe(socket);
  }
}

function passingHandler(store: GrpcClient, onCall?: () => void): Handler {
  const dial: ForwardingPorts<ServerCall>["dial"] = (call, _, events) => {
    onCall?.();
    return store.stream(call.method, events, optionsOf(call));
  };
  const ports = { header: FORWARD_HEADER, isMember: () => true, refresh: () => undefined, dial };
  return forwarding(ports, () => HOST);
}

function unaryHandler(store: GrpcClient, pass: Pass): Handler {
  const relay = async (client: ServerCall, request: unknown): Promise<void> => {
    const { method } = client;
    const { signal } = (client.context = new AbortController());
    const call = { method: methodName(method.path), request } as services.TikvCall;
    const forward = async (): Promise<Outcome> =>
      client.ended ? LOST : store.unary(method, request, { ...optionsOf(client), signal });
    const isOpen = (): boolean => !client.ended;
    const timeoutMs = timeoutOf(call, client.timeoutMs);
    const outcome = await pass(
      { call, isBatched: false, timeoutMs, isOpen, forward },
      client.headers,
    );
    if (outcome.ok) client.reply(outcome.response);
    else client.end(outcome.code, outcome.message);
  };
  return {
    message: (client, request) => void relay(client, request),
    cancelled: ({ context }) => (context as AbortController | undefined)?.abort(),
  };
}

function batchHandler(store: GrpcClient, pass: Pass): Handler {
  const streamOf = (client: ServerCall): BatchStream =>
    (client.context ??= new BatchStream(client, store, pass)) as BatchStream;
  return {
    message: (client, message) => streamOf(client).receive(message as BatchCommandsRequest),
    halfClosed: (client) => streamOf(client).halfClose(),
    cancelled: ({ context }) => (context as BatchStream | undefined)?.cancel(),
  };
}

const pick = (headers: object, names: readonly string[]): Record<string, string> =>
  Object.fromEntries(Object.entries(headers).filter(([name]) => names.includes(name)));

function optionsOf({ headers, timeoutMs, startedAt }: ServerCall): CallOptions {
  const metadata = pick(headers, HEADERS);
  if (timeoutMs === Infinity) return { metadata };
  return { metadata, timeoutMs: Math.max(1, Math.ceil(startedAt + timeoutMs - performance.now())) };
}
