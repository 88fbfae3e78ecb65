/**
 * Listens at a store's advertised address. It shows unary calls and batched ones to `intercept`.
 * Other streams, and the traffic between stores, pass unchanged.
 */
import { connect, type Socket } from "node:net";
import type { BatchCommandsRequest } from "../../engine/protocol/gen/tikvpb.ts";
import * as services from "../../engine/protocol/services.ts";
import { forwarding } from "../../engine/service/forwarding.ts";
import { type CallOptions, createGrpcClient, type GrpcClient } from "../../runtime/grpc/client.ts";
import type { Method } from "../../runtime/grpc/method.ts";
import { choosing, type Handler, type ServerCall } from "../../runtime/grpc/server-call.ts";
import { createGrpcServer, type GrpcServer } from "../../runtime/grpc/server.ts";
import { listen, type Listener } from "../../runtime/network/demux.ts";
import { methodName } from "../../runtime/service/handler.ts";
import { RunFailure } from "../failure.ts";
import { BatchStream } from "./batch-stream.ts";
import { type Exchange, type Intercept, LOST, type Outcome } from "./exchange.ts";

const { TIKV_SERVICE, CHANGE_DATA_SERVICE, HEALTH_SERVICE, BACKUP_SERVICE, IMPORT_SERVICE } =
  services;
export const HOST = "127.0.0.1";
/** The store passes such a call on to the relay of its target, which then intercepts it. */
const FORWARD_HEADER = "tikv-forwarded-host";
/** The headers that a store reads. */
const HEADERS = [FORWARD_HEADER, "features", "rutile-hops"];
const MAX_MESSAGE_BYTES = 256 << 20;
/** The timeout of the relay's own calls. */
const SEND_MS = 10_000;

export class Relay {
  readonly #index: number;
  readonly #storePort: number;
  readonly #store: GrpcClient;
  readonly #server: GrpcServer;
  readonly #intercept: Intercept;
  readonly #sockets = new Set<Socket>();
  #listener: Listener | undefined;
  #isDown = false;

  constructor(index: number, storePort: number, intercept: Intercept) {
    this.#index = index;
    this.#storePort = storePort;
    this.#intercept = intercept;
    this.#store = createGrpcClient(`${HOST}:${storePort}`);
    const unchanged = forwarding<ServerCall>(
      {
        header: FORWARD_HEADER,
        isMember: () => true,
        refresh: (done) => done(),
        dial: (call, _, events) => this.#store.stream(call.method, events, optionsOf(call)),
      },
      () => HOST,
    );
    const unary = this.#unaryHandler();
    const batches = this.#batchHandler();
    const tikv = choosing(({ method, headers }) => {
      if ((headers[FORWARD_HEADER] ?? "") !== "") return unchanged;
      if (method === TIKV_SERVICE.methods.BatchCommands) return batches;
      return method.clientStreaming || method.serverStreaming ? unchanged : unary;
    });
    const others = [CHANGE_DATA_SERVICE, HEALTH_SERVICE, BACKUP_SERVICE, IMPORT_SERVICE];
    this.#server = createGrpcServer({
      services: [
        { service: TIKV_SERVICE, handler: tikv },
        ...others.map((service) => ({ service, handler: unchanged })),
      ],
      maxMessageBytes: MAX_MESSAGE_BYTES,
    });
  }

  async listen(port: number): Promise<void> {
    const listening = await listen(
      { host: HOST, port },
      {
        http2: (socket) => this.#admit(socket) && this.#server.accept(socket),
        peer: (socket) => this.#admit(socket) && this.#pipe(socket),
      },
    );
    if (!listening.ok) throw new RunFailure(listening.detail);
    this.#listener = listening.listener;
  }

  /** While the store is down, its clients have no connection. */
  setDown(isDown: boolean): void {
    this.#isDown = isDown;
    if (!isDown) return;
    for (const socket of this.#sockets) socket.destroy();
    this.#store.close();
  }

  close(): void {
    this.#listener?.stop();
    this.setDown(true);
    void this.#server.close(0);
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

  readonly #send: Exchange["send"] = ({ method, request }) =>
    this.#isDown
      ? Promise.resolve(LOST)
      : this.#store.unary(TIKV_SERVICE.methods[method] as Method, request, { timeoutMs: SEND_MS });

  #pass(part: Pick<Exchange, "call" | "isBatched" | "forward">): Promise<Outcome> {
    return this.#intercept({ ...part, store: this.#index, send: this.#send });
  }

  #unaryHandler(): Handler {
    const relay = async (client: ServerCall, request: unknown): Promise<void> => {
      const { method } = client;
      const { signal } = (client.context = new AbortController());
      const call = { method: methodName(method.path), request } as services.TikvCall;
      const forward = (): Promise<Outcome> =>
        client.ended
          ? Promise.resolve(LOST)
          : this.#store.unary(method, request, { ...optionsOf(client), signal });
      const outcome = await this.#pass({ call, isBatched: false, forward });
      if (outcome.ok) client.reply(outcome.response);
      else client.end(outcome.code, outcome.message);
    };
    return {
      message: (client, request) => void relay(client, request),
      cancelled: ({ context }) => (context as AbortController | undefined)?.abort(),
    };
  }

  #batchHandler(): Handler {
    const streamOf = (client: ServerCall): BatchStream =>
      (client.context ??= new BatchStream(client, this.#store, (part) =>
        this.#pass(part),
      )) as BatchStream;
    return {
      message: (client, message) => streamOf(client).receive(message as BatchCommandsRequest),
      halfClosed: (client) => streamOf(client).halfClose(),
      cancelled: ({ context }) => (context as BatchStream | undefined)?.cancel(),
    };
  }
}

function optionsOf({ headers, timeoutMs, startedAt }: ServerCall): CallOptions {
  const given = HEADERS.filter((name) => headers[name] !== undefined);
  const metadata = Object.fromEntries(given.map((name) => [name, headers[name]!]));
  if (timeoutMs === Infinity) return { metadata };
  return { metadata, timeoutMs: Math.max(1, Math.ceil(startedAt + timeoutMs - performance.now())) };
}
