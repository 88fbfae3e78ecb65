/** One HTTP/2 connection of the gRPC client: its handshake, its pings, and why it has ended. */
import { type ClientHttp2Session, type ClientHttp2Stream, connect, constants } from "node:http2";
import { connect as connectTcp, isIP, type Socket } from "node:net";
import { checkServerIdentity, connect as connectTls, type SecureContextOptions } from "node:tls";
import { NO_ADDRESS } from "../network/address.ts";
import { afterLookup, lookup } from "../network/lookup.ts";
import { WRONG_PORT } from "../network/wrong-port.ts";
import { startPeerTimer } from "./peer-timer.ts";
import type { TlsOptions } from "./tls-options.ts";

const WINDOW_BYTES = 16 << 20;
const FRAME_BYTES = 256 << 10;
/** A connection that answers no ping within this time is broken. */
const PING_EVERY_MS = 10_000;
const PING_WITHIN_MS = 5000;
/** TCP retransmits its SYN with exponential backoff, so a new attempt connects sooner. */
const CONNECT_WITHIN_MS = 5000;
const TLS_HINT =
  "; check the port, and if the server uses TLS, connect with the option tls, or the flag --cacert";

/** Opens a connection in place of TCP. */
export type Dial = () => Socket;

export class ClientSession {
  readonly http2: ClientHttp2Session;
  /** Resolves when the server has sent its settings, or else with the cause of the failure. */
  readonly handshake: Promise<string | undefined>;
  #endHandshake!: (problem: string | undefined) => void;
  #hasSettings = false;
  /** A server that expects TLS accepts a plain connection, but does not answer. */
  #isAcceptedPlain = false;
  /** What a node has said of a port that does not serve gRPC. */
  #wrongPort: string | undefined;
  /** By its GOAWAY, the server ignores later streams. */
  #lastStreamId = Infinity;
  #cancelTimeout: (() => void) | undefined;

  /** Throws for an invalid address or certificate. */
  constructor(address: string, tls?: TlsOptions, dial?: Dial) {
    if (address === NO_ADDRESS)
      throw new Error("it has only run embedded so far: start tikv-server on its directory");
    if (!URL.canParse(`http://${address}`)) throw new Error(`${address} is not a valid address`);
    this.handshake = new Promise((resolve) => (this.#endHandshake = resolve));
    const http2 = connect(`${tls === undefined ? "http" : "https"}://${address}`, {
      settings: { enablePush: false, initialWindowSize: WINDOW_BYTES, maxFrameSize: FRAME_BYTES },
      maxSessionMemory: 1024,
      createConnection: (url) => this.#guard(dial?.() ?? this.#connect(url, tls)),
    });
    this.http2 = http2;
    http2.once("remoteSettings", () => {
      this.#hasSettings = true;
      this.#endHandshake(undefined);
    });
    http2.once("connect", () => {
      this.#isAcceptedPlain = tls === undefined && dial === undefined;
      this.#cancelTimeout?.();
      // The event is asynchronous: the connection may have closed meanwhile.
      if (!http2.destroyed) http2.setLocalWindowSize(WINDOW_BYTES);
    });
    // Each stream gets its own "error" and "close" events.
    http2.on("error", (error: Error) => this.destroy(error.message));
    http2.on("goaway", (_code, lastStreamId: number, data?: Buffer) => {
      this.#lastStreamId = lastStreamId;
      const text = data?.toString("utf8", 0, 200);
      if (text?.startsWith(WRONG_PORT) === true) this.#wrongPort = text;
      http2.close();
    });
    const timer = setInterval(() => this.#ping(), PING_EVERY_MS).unref();
    http2.once("close", () => {
      this.#cancelTimeout?.();
      clearInterval(timer);
      this.#endHandshake(this.explain(""));
    });
  }

  get isOpen(): boolean {
    return !this.http2.closed && !this.http2.destroyed;
  }

  get isConnected(): boolean {
    return this.#hasSettings && this.isOpen;
  }

  /** Whether the server has certainly not processed this closed stream (RFC 9113, 8.7). */
  isUnprocessed({ id, rstCode }: ClientHttp2Stream): boolean {
    return (
      id === undefined || id > this.#lastStreamId || rstCode === constants.NGHTTP2_REFUSED_STREAM
    );
  }

  /** The message for a call that has failed with the connection. `cause` may be empty. */
  explain(cause: string): string {
    const hint = this.#isAcceptedPlain && !this.#hasSettings ? TLS_HINT : "";
    return this.#wrongPort ?? (cause || "the connection was closed") + hint;
  }

  destroy(cause = ""): void {
    // The event "close" waits for the socket, which may still be connecting.
    this.#endHandshake(this.explain(cause));
    this.http2.destroy();
  }

  /**
   * Node aborts the process if a live session takes a destroyed socket. A write that waited for the
   * connection can destroy it in the event "connect", just before the session's own listener runs.
   */
  #guard(socket: Socket): Socket {
    if (socket.destroyed) {
      socket.on("error", () => undefined);
      throw socket.errored ?? new Error("the connection was closed");
    }
    return socket.once("connect", () => {
      if (socket.destroyed) this.destroy(socket.errored?.message);
    });
  }

  #connect(url: URL, tls: TlsOptions | undefined): Socket {
    const socket = openSocket(url, tls);
    afterLookup(socket, targetOf(url).host, () => {
      this.#cancelTimeout = startPeerTimer(CONNECT_WITHIN_MS, () =>
        socket.destroy(new Error(`no connection to ${url.host} within ${CONNECT_WITHIN_MS} ms`)),
      );
    });
    return socket;
  }

  #ping(): void {
    if (this.http2.destroyed || this.http2.connecting) return;
    this.http2.ping(startPeerTimer(PING_WITHIN_MS, () => this.destroy()));
  }
}

/** A URL has IPv6 addresses in brackets, and omits its scheme's default port. */
export function targetOf(url: URL): { readonly host: string; readonly port: number } {
  const port = url.port || (url.protocol === "https:" ? 443 : 80);
  return { host: url.hostname.replace(/^\[|\]$/g, ""), port: Number(port) };
}

function openSocket(url: URL, tls: TlsOptions | undefined): Socket {
  const to = { ...targetOf(url), noDelay: true, lookup };
  if (tls === undefined) return connectTcp(to);
  const { serverName, ...given } = tls;
  const name = serverName ?? to.host;
  // No server name is sent for an address, but the certificate must match the address.
  const sni = isIP(name) === 0 ? { servername: name } : {};
  // Node takes any Uint8Array, though its types say Buffer.
  const options = { ...to, ...(given as SecureContextOptions), ...sni, ALPNProtocols: ["h2"] };
  return connectTls({
    ...options,
    checkServerIdentity: (_, certificate) => checkServerIdentity(name, certificate),
  });
}
