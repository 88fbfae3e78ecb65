/**
 * The gRPC client: unary calls and streams to one address, over one HTTP/2 connection with or
 * without TLS. It connects on first use and after a failure. Every outcome is a status; nothing
 * throws or rejects.
 */
import { connect, constants } from "node:http2";
import type {
  ClientHttp2Session,
  ClientHttp2Stream,
  IncomingHttpHeaders,
  IncomingHttpStatusHeader,
} from "node:http2";
import { connect as connectTcp, isIP } from "node:net";
import type { Socket } from "node:net";
import { checkServerIdentity, connect as connectTls } from "node:tls";
import type { SecureContextOptions } from "node:tls";
import type { ClientStream, StreamEvents } from "../../engine/service/rpc.ts";
import { NO_ADDRESS } from "../network/address.ts";
import { afterLookup, lookup, withLookupDelay } from "../network/lookup.ts";
import { WRONG_PORT } from "../network/wrong-port.ts";
import { MessageReader } from "./frame.ts";
import { FrameWriter } from "./frame-writer.ts";
import type { Method } from "./method.ts";
import { startPeerTimer } from "./peer-timer.ts";
import * as status from "./status.ts";
import type { Status } from "./status.ts";
import { formatTimeout } from "./timeout.ts";
import type { TlsOptions } from "./tls-options.ts";

export interface CallOptions {
  /**
   * Ends the call with DEADLINE_EXCEEDED, here and at the server. Without it the call waits for
   * ever.
   */
  readonly timeoutMs?: number;
  readonly metadata?: Readonly<Record<string, string>>;
  /** Cancels a unary call. */
  readonly signal?: AbortSignal;
}

export type UnaryResult<Response> =
  { readonly ok: true; readonly response: Response } | ({ readonly ok: false } & Status);

export type { ClientStream, StreamEvents, TlsOptions };

export interface GrpcClient {
  unary<Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    options?: CallOptions,
  ): Promise<UnaryResult<Response>>;
  stream<Request, Response>(
    method: Method<Request, Response>,
    events: StreamEvents<Response>,
    options?: CallOptions,
  ): ClientStream<Request>;
  /** Cancels the calls in progress. */
  close(): void;
}

const WINDOW_BYTES = 16 << 20;
const FRAME_BYTES = 256 << 10;
const MAX_MESSAGE_BYTES = 256 << 20;
/** A connection that answers no ping within this time is broken. */
const PING_EVERY_MS = 10_000;
const PING_WITHIN_MS = 5000;
/** TCP retransmits its SYN with exponential backoff, so a new attempt connects sooner. */
const CONNECT_WITHIN_MS = 5000;
/** Stream ids end at 2^31 and are not reused (RFC 9113, 5.1.1). Beyond this, calls reconnect. */
const LAST_STREAM_ID = 2 ** 30;

/** Opens a connection in place of TCP. */
export type Dial = () => Socket;

/** `address` is `host:port`, without a scheme. Without `tls` nothing is encrypted. */
export function createGrpcClient(address: string, tls?: TlsOptions, dial?: Dial): GrpcClient {
  const frames = new FrameWriter();
  let session: ClientHttp2Session | undefined;
  /** Connections without stream ids left, until their calls have ended. */
  const retired = new Set<ClientHttp2Session>();

  const retire = (old: ClientHttp2Session): void => {
    session = undefined;
    retired.add(old.once("close", () => retired.delete(old)));
    // Closing at once would refuse the calls whose headers are not sent yet.
    setImmediate(() => old.close());
  };

  const sessionNow = (): ClientHttp2Session => {
    if (session !== undefined && !session.closed && !session.destroyed) return session;
    session = openSession(address, tls, dial);
    return session;
  };

  const open = <Request, Response>(
    method: Method<Request, Response>,
    events: StreamEvents<Response>,
    options: CallOptions,
  ): ClientStream<Request> => {
    const call = new ClientCall(method, events, frames);
    try {
      const current = sessionNow();
      call.start(current, address, options);
      if (call.streamId > LAST_STREAM_ID) retire(current);
    } catch (error) {
      // An invalid address or certificate. It is reported asynchronously, like any other end.
      queueMicrotask(() => call.fail((error as Error).message));
    }
    return call;
  };

  return {
    stream: (method, events, options = {}) => open(method, events, options),
    unary<Request, Response>(
      method: Method<Request, Response>,
      request: Request,
      options: CallOptions = {},
    ) {
      return new Promise<UnaryResult<Response>>((resolve) => {
        const answer: Response[] = [];
        const cancel = (): void => call.cancel();
        const ended = (end: Status): void => {
          options.signal?.removeEventListener("abort", cancel);
          const [response] = answer;
          if (end.code !== status.OK) resolve({ ok: false, ...end });
          else if (response !== undefined) resolve({ ok: true, response });
          else
            resolve({ ok: false, code: status.INTERNAL, message: "the response has no message" });
        };
        const message = (response: Response): void => void answer.push(response);
        const call = open(method, { message, ended }, options);
        options.signal?.addEventListener("abort", cancel);
        call.send(request);
        call.halfClose();
      });
    },
    close() {
      for (const old of retired) old.destroy();
      session?.destroy();
      session = undefined;
    },
  };
}

/**
 * Plain connections that the server has accepted but not answered, as one that expects TLS does.
 */
const unanswered = new WeakSet<ClientHttp2Session>();
const TLS_HINT =
  "; check the port, and if the server uses TLS, connect with the option tls, or the flag --cacert";
/** What a node has said of a port that does not serve gRPC. */
const wrongPorts = new WeakMap<ClientHttp2Session, string>();

function openSession(address: string, tls?: TlsOptions, dial?: Dial): ClientHttp2Session {
  if (address === NO_ADDRESS)
    throw new Error("it has only run embedded so far: start tikv-server on its directory");
  if (!URL.canParse(`http://${address}`)) throw new Error(`${address} is not a valid address`);
  let cancelTimeout: (() => void) | undefined;
  const session = connect(`${tls === undefined ? "http" : "https"}://${address}`, {
    settings: { enablePush: false, initialWindowSize: WINDOW_BYTES, maxFrameSize: FRAME_BYTES },
    maxSessionMemory: 1024,
    createConnection(url) {
      if (dial !== undefined) return dial();
      const socket = openSocket(url, tls);
      afterLookup(socket, targetOf(url).host, () => {
        cancelTimeout = startPeerTimer(CONNECT_WITHIN_MS, () => session.destroy());
      });
      return socket;
    },
  });
  session.once("remoteSettings", () => unanswered.delete(session));
  session.once("connect", () => {
    if (tls === undefined && dial === undefined) unanswered.add(session);
    cancelTimeout?.();
    // The event is asynchronous: the connection may have closed meanwhile.
    if (!session.destroyed) session.setLocalWindowSize(WINDOW_BYTES);
  });
  // Each stream gets its own "error" and "close" events.
  session.on("error", () => session.destroy());
  session.once("goaway", (_code, _lastStream, data?: Buffer) => {
    const text = data?.toString("utf8", 0, 200);
    if (text?.startsWith(WRONG_PORT) === true) wrongPorts.set(session, text);
    session.close();
  });
  const timer = setInterval(() => ping(session), PING_EVERY_MS);
  timer.unref();
  session.once("close", () => {
    cancelTimeout?.();
    clearInterval(timer);
  });
  return session;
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

function ping(session: ClientHttp2Session): void {
  if (session.destroyed || session.connecting) return;
  session.ping(startPeerTimer(PING_WITHIN_MS, () => session.destroy()));
}

class ClientCall<Request, Response> implements ClientStream<Request> {
  readonly #method: Method<Request, Response>;
  readonly #events: StreamEvents<Response>;
  readonly #reader = new MessageReader(MAX_MESSAGE_BYTES);
  #stream: ClientHttp2Stream | undefined;
  readonly #frames: FrameWriter;
  readonly #outgoing: Uint8Array[] = [];
  #flushing = false;
  #halfClosed = false;
  #ended = false;
  #status: Status | undefined;
  #failure = "";
  #timer: NodeJS.Timeout | undefined;

  constructor(
    method: Method<Request, Response>,
    events: StreamEvents<Response>,
    frames: FrameWriter,
  ) {
    this.#method = method;
    this.#events = events;
    this.#frames = frames;
  }

  start(session: ClientHttp2Session, authority: string, options: CallOptions): void {
    const headers: Record<string, string> = {
      ":method": "POST",
      ":path": this.#method.path,
      ":authority": authority,
      "content-type": "application/grpc",
      te: "trailers",
      "user-agent": "rutile",
      ...options.metadata,
    };
    if (options.timeoutMs !== undefined) {
      headers["grpc-timeout"] = formatTimeout(options.timeoutMs);
      this.#timer = setTimeout(() => {
        const message = withLookupDelay("deadline exceeded", authority);
        this.#abort({ code: status.DEADLINE_EXCEEDED, message });
      }, options.timeoutMs);
    }
    const stream = session.request(headers);
    this.#stream = stream;
    stream.on("response", (answer) => this.#onHeaders(answer));
    stream.on("trailers", (trailers) => this.#onTrailers(trailers as IncomingHttpHeaders));
    stream.on("data", (chunk: Buffer) => this.#onData(chunk));
    stream.on("error", (error) => (this.#failure = error.message));
    stream.on("close", () => this.#onClose(session));
  }

  send(message: Request): void {
    if (this.#ended || this.#halfClosed) return;
    const framed = this.#frames.viewOrBuffers(this.#method.request, message);
    this.#outgoing.push(...(Array.isArray(framed) ? framed : [Buffer.from(framed)]));
    this.#flushSoon();
  }

  /** 0 while the connection is being made. */
  get streamId(): number {
    return this.#stream?.id ?? 0;
  }

  get unsentBytes(): number {
    return this.#stream?.writableLength ?? 0;
  }

  setPaused(paused: boolean): void {
    if (paused) this.#stream?.pause();
    else this.#stream?.resume();
  }

  halfClose(): void {
    if (this.#ended || this.#halfClosed) return;
    this.#halfClosed = true;
    this.#flushSoon();
  }

  cancel(): void {
    this.#abort({ code: status.CANCELLED, message: "cancelled" });
  }

  /** Ends a call that could not begin. */
  fail(message: string): void {
    this.#finish({ code: status.UNAVAILABLE, message });
  }

  #flushSoon(): void {
    if (this.#flushing) return;
    this.#flushing = true;
    queueMicrotask(() => this.#flush());
  }

  #flush(): void {
    this.#flushing = false;
    const stream = this.#stream;
    if (this.#ended || stream === undefined || stream.destroyed) return;
    const outgoing = this.#outgoing.splice(0);
    // The stream sends what it has gathered in one write, at `uncork` or `end`.
    if (outgoing.length > 1) stream.cork();
    const last = this.#halfClosed ? outgoing.pop() : undefined;
    for (const bytes of outgoing) stream.write(bytes);
    if (this.#halfClosed) stream.end(last);
    else stream.uncork();
  }

  #onHeaders(headers: IncomingHttpHeaders & IncomingHttpStatusHeader): void {
    const httpStatus = headers[":status"] ?? 0;
    if (headers["grpc-status"] !== undefined) {
      this.#onTrailers(headers);
      // The server has ended the call and reads no more, so a large request would never drain.
      if (this.#status !== undefined) this.#abort(this.#status);
    } else if (httpStatus !== 200) {
      const message = `the server responded with HTTP status ${httpStatus}`;
      this.#status = { code: status.codeOfHttpStatus(httpStatus), message };
    }
  }

  #onTrailers(headers: IncomingHttpHeaders): void {
    const code = Number(headers["grpc-status"]);
    const message = status.decodeStatusMessage(String(headers["grpc-message"] ?? ""));
    this.#status = { code: Number.isInteger(code) ? code : status.UNKNOWN, message };
  }

  #onData(chunk: Uint8Array): void {
    if (this.#ended) return;
    this.#reader.push(chunk);
    for (;;) {
      const next = this.#reader.next();
      if (next.type === "empty" || next.type === "partial") return;
      if (next.type === "too_large") {
        const message = `the reply is too large: ${next.size} bytes, the limit is ${MAX_MESSAGE_BYTES}`;
        this.#abort({ code: status.RESOURCE_EXHAUSTED, message });
        return;
      }
      if (next.type === "compressed") {
        this.#abort({ code: status.INTERNAL, message: "compressed responses are not supported" });
        return;
      }
      const decoded = this.#method.response.decode(next.bytes);
      if (!decoded.ok) {
        this.#abort({ code: status.INTERNAL, message: `malformed response: ${decoded.reason}` });
        return;
      }
      this.#events.message(decoded.value);
      // The listener may have cancelled the call.
      if (this.#isEnded()) return;
    }
  }

  #isEnded(): boolean {
    return this.#ended;
  }

  #onClose(session: ClientHttp2Session): void {
    const cause = this.#failure === "" ? "the connection was closed" : this.#failure;
    const message = wrongPorts.get(session) ?? cause + (unanswered.has(session) ? TLS_HINT : "");
    this.#finish(this.#status ?? { code: status.UNAVAILABLE, message });
  }

  #abort(end: Status): void {
    if (this.#ended) return;
    this.#finish(end);
    this.#stream?.close(constants.NGHTTP2_CANCEL);
  }

  #finish(end: Status): void {
    if (this.#ended) return;
    this.#ended = true;
    if (this.#timer !== undefined) clearTimeout(this.#timer);
    this.#events.ended(end);
  }
}
