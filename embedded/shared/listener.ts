/** The owner's socket: admits guests (`handshake.ts`), and passes their calls to a gRPC server. */
import { existsSync, readdirSync } from "node:fs";
import type { Socket } from "node:net";
import { join } from "node:path";
import { isReachable, pathOf, type PinnedDirectory } from "../../runtime/files/directory.ts";
import { removeUnlocked } from "../../runtime/files/lock-file.ts";
import { listenIn } from "../../runtime/files/lock-socket.ts";
import type { GrpcServer } from "../../runtime/grpc/server.ts";
import { problemOf } from "../../runtime/problem.ts";
import type { Guests, Hosts, NodesOptions } from "../nodes.ts";
import { clearTimeout, setTimeout } from "../real-timers.ts";
import {
  CREATED,
  DRAFT_PREFIX,
  isListenerEntry,
  JOIN,
  JOIN_AS_TOOL,
  newSecret,
  newSocketName,
  PROOF_PREFIX,
  readLine,
  SOCKET_PREFIX,
  type Welcome,
} from "./handshake.ts";

const MAX_CONNECTIONS = 4096;
const HANDSHAKE_MS = 10_000;
/** How long a closing owner waits for the running calls of its guests. */
const DRAIN_MS = 250;

const listening = new Set<Listener>();
/** A socket that is left behind would make a copy of the directory fail. */
const closeAtExit = (): void => listening.forEach((listener) => listener.close());

export class Listener implements Guests {
  /** The name of the listener's socket. */
  readonly name: string;
  readonly #directory: PinnedDirectory;
  readonly #options: NodesOptions;
  readonly #handOver: (() => void) | undefined;
  readonly #token = newSecret();
  readonly #connections = new Set<Socket>();
  readonly #hosts: Promise<Hosts>;
  #resolveHosts: ((hosts: Hosts) => void) | undefined;
  #server: GrpcServer | undefined;
  #stopListening: (() => void) | undefined;
  #isDraining = false;

  /** The caller holds the lock of `directory`. Only a tool gives `handOver`. */
  constructor(directory: PinnedDirectory, options: NodesOptions, handOver?: () => void) {
    this.#handOver = handOver;
    this.name = newSocketName(handOver !== undefined);
    this.#directory = directory;
    this.#options = options;
    this.#hosts = new Promise((resolve) => (this.#resolveHosts = resolve));
  }

  /**
   * False if the file system has no sockets. Guests wait until `serve` is called. A later call
   * replaces a removed socket, and keeps its connections.
   */
  listen(): boolean {
    this.#stopListening?.();
    this.#stopListening = undefined;
    const path = pathOf(this.#directory);
    for (const name of readdirSync(path).filter(isListenerEntry)) this.#remove(name);
    const draft = this.name.replace(SOCKET_PREFIX, DRAFT_PREFIX);
    this.#stopListening = listenIn(path, draft, this.name, (socket) => this.#accept(socket));
    if (listening.size === 0) process.on("exit", closeAtExit);
    listening.add(this);
    return this.#stopListening !== undefined;
  }

  serve(hosts: Hosts): void {
    this.#resolveHosts?.(hosts);
  }

  async drain(): Promise<void> {
    this.#isDraining = true;
    await this.#server?.close(DRAIN_MS);
  }

  /** The guests then try to take over. */
  close(): void {
    if (!listening.delete(this)) return;
    if (listening.size === 0) process.off("exit", closeAtExit);
    this.#remove(this.name);
    this.#stopListening?.();
    for (const socket of this.#connections) socket.destroy();
  }

  #accept(socket: Socket): void {
    socket.on("error", () => socket.destroy());
    if (this.#connections.size >= MAX_CONNECTIONS) {
      socket.destroy();
      return;
    }
    this.#connections.add(socket);
    socket.once("close", () => this.#connections.delete(socket));
    this.#admit(socket).catch((error: unknown) => {
      const welcome: Welcome = { refusal: problemOf(error).slice(0, 500) };
      socket.end(`${JSON.stringify(welcome)}\n`, () => socket.destroy());
    });
  }

  async #admit(socket: Socket): Promise<void> {
    const line = await readInTime(socket);
    if (line === JOIN || line === JOIN_AS_TOOL) return this.#welcome(socket, line === JOIN);
    if (line === this.#token && this.#server !== undefined && !this.#isDraining) {
      this.#server.accept(socket);
      socket.resume();
    } else socket.destroy();
  }

  async #welcome(socket: Socket, wantsHandover: boolean): Promise<void> {
    const challenge = newSecret();
    socket.write(`${challenge}\n`);
    const line = await readInTime(socket);
    // After a close, the directory's descriptor is no longer valid.
    if (!listening.has(this)) return;
    const isProven = existsSync(join(pathOf(this.#directory), PROOF_PREFIX + challenge));
    this.#remove(PROOF_PREFIX + challenge);
    if (line !== CREATED || !isProven) throw new Error("it may not write the directory");
    socket.resume();
    if (wantsHandover && this.#handOver !== undefined) return this.#handOver();
    // A process without guests loads neither gRPC nor the codecs.
    const { createServer } = await import("./server.ts");
    const hosts = await this.#hosts;
    if (this.#isDraining) return;
    this.#server ??= createServer(hosts, this.#options.memoryBytes);
    const welcome: Welcome = {
      token: this.#token,
      gcLifeTimeMs: this.#options.gcLifeTimeMs,
      getsLatest: true,
    };
    socket.write(`${JSON.stringify(welcome)}\n`);
  }

  #remove(name: string): void {
    if (isReachable(this.#directory)) removeUnlocked(join(pathOf(this.#directory), name));
  }
}

function readInTime(socket: Socket): Promise<string | undefined> {
  const timer = setTimeout(() => socket.destroy(), HANDSHAKE_MS);
  return readLine(socket).finally(() => clearTimeout(timer));
}
