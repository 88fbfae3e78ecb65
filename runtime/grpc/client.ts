/**
 * The gRPC client: unary calls and streams to one address, over one HTTP/2 connection with or
 * without TLS. It connects on first use and after a failure. Every outcome is a status; nothing
 * throws or rejects.
 */
import { constants } from "node:http2";
import type { ClientHttp2Stream, IncomingHttpHeaders, IncomingHttpStatusHeader } from "node:http2";
import type { ClientStream, StreamEvents } from "../../engine/service/rpc.ts";
import { inMicrotask } from "../microtask.ts";
import { withLookupDelay } from "../network/lookup.ts";
import { ClientSession, type Dial } from "./client-session.ts";
import { MessageReader } from "./frame.ts";
import { FrameWriter } from "./frame-writer.ts";
import type { Method } from "./method.ts";
import * as status from "./status.ts";
import type { Status } from "./status.ts";
import { formatTimeout } from "./timeout.ts";
import type { TlsOptions, TlsSource } from "./tls-options.ts";

/** Releases up to 0.12.0 send `rutile`, which nodes refuse (`engine/service/oldest-client.ts`). */
const USER_AGENT = "rutile/2";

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

export type { ClientStream, Dial, StreamEvents, TlsOptions, TlsSource };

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
  /** Whether the server has answered the connection that the next call would use. */
  isConnected(): boolean;
  /** Resolves when it has, or else with the cause of the failure. */
  connect(): Promise<string | undefined>;
  /** Cancels the calls in progress. */
  close(): void;
}

const MAX_MESSAGE_BYTES = 256 << 20;
/** Stream ids end at 2^31 and are not reused (RFC 9113, 5.1.1). Beyond this, calls reconnect. */
const LAST_STREAM_ID = 2 ** 30;

/** `address` is `host:port`, without a scheme. Without `tls` nothing is encrypted. */
export function createGrpcClient(address: string, tls?: TlsSource, dial?: Dial): GrpcClient {
  const frames = new FrameWriter();
  let session: ClientSession | undefined;
  /** Connections without stream ids left, until their calls have ended. */
  const retired = new Set<ClientSession>();

  const retire = (old: ClientSession): void => {
    session = undefined;
    retired.add(old);
    old.http2.once("close", () => retired.delete(old));
    // Closing at once would refuse the calls whose headers are not sent yet.
    setImmediate(() => old.http2.close());
  };

  const sessionNow = (): ClientSession => {
    if (session?.isOpen === true) return session;
    session = new ClientSession(address, typeof tls === "function" ? tls() : tls, dial);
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
    isConnected: () => session?.isConnected === true,
    connect() {
      try {
        return sessionNow().handshake;
      } catch (error) {
        return Promise.resolve((error as Error).message);
      }
    },
    close() {
      for (const old of retired) old.destroy();
      session?.destroy();
      session = undefined;
    },
  };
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
  #isAnswered = false;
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

  start(session: ClientSession, authority: string, options: CallOptions): void {
    const headers: Record<string, string> = {
      ":method": "POST",
      ":path": this.#method.path,
      ":authority": authority,
      "content-type": "application/grpc",
      te: "trailers",
      "user-agent": USER_AGENT,
      ...options.metadata,
    };
    if (options.timeoutMs !== undefined) {
      headers["grpc-timeout"] = formatTimeout(options.timeoutMs);
      this.#timer = setTimeout(() => {
        const message = withLookupDelay("deadline exceeded", authority);
        this.#abort({ code: status.DEADLINE_EXCEEDED, message });
      }, options.timeoutMs);
    }
    const stream = session.http2.request(headers);
    this.#stream = stream;
    stream.on("response", (answer) => this.#onHeaders(answer));
    stream.on("trailers", (trailers) => this.#onTrailers(trailers));
    stream.on("data", (chunk: Buffer) => this.#onData(chunk));
    stream.on("error", (error) => {
      // Node wraps the error of a failed connect.
      this.#failure = (error.cause instanceof Error && error.cause.message) || error.message;
    });
    stream.on("close", () => this.#onClose(session, stream));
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
    this.#finish({ code: status.UNAVAILABLE, message, isUnsent: true });
  }

  #flushSoon(): void {
    if (this.#flushing) return;
    this.#flushing = true;
    inMicrotask(() => this.#flush());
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
    this.#isAnswered = true;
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

  #onClose(session: ClientSession, stream: ClientHttp2Stream): void {
    if (this.#status !== undefined) return this.#finish(this.#status);
    const message = session.explain(this.#failure);
    if (!this.#isAnswered && session.isUnprocessed(stream)) return this.fail(message);
    return this.#finish({ code: status.UNAVAILABLE, message });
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
