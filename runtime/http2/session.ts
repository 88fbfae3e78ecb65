/**
 * The server's side of one HTTP/2 connection (RFC 9113), written for gRPC: there is no push and no
 * priority. A client that does not read its replies gets no more window for requests. One that
 * breaks the protocol loses its connection, with a GOAWAY that states the cause.
 */
import type { Socket } from "node:net";
import { RecentMap } from "../recent-map.ts";
import * as frames from "./frames.ts";
import type { Frame } from "./frames.ts";
import { ConnectionError, unpadded } from "./connection-error.ts";
import { HeaderBlocks } from "./header-blocks.ts";
import type { HeaderBlock } from "./header-blocks.ts";
import { Outbox } from "./outbox.ts";
import type { SendBudget } from "./outbox.ts";
import { ServerStream } from "./stream.ts";
import type { Backlog, Connection } from "./stream.ts";
import * as validation from "./validation.ts";
import { protocolError } from "./validation.ts";
import { readBorrowed } from "../network/socket-reads.ts";
import { type Client, clientOf } from "../network/tls.ts";

export interface SessionOptions {
  /** A new stream whose headers are complete. It answers now or later, and sets the listener. */
  readonly opened: (stream: ServerStream) => void;
  /** Once, after all open streams were aborted. `cause` is set if the server closed it. */
  readonly closed: (cause: string | undefined) => void;
  /** The first flow-control window of a stream, and that of the connection. */
  readonly streamWindowBytes: number;
  readonly sessionWindowBytes: number;
  readonly maxStreams: number;
  readonly maxHeaderBytes: number;
  readonly budget: SendBudget;
}

/** Resets that a client may send in a second: those of calls with short deadlines, but no flood. */
const MAX_RESETS_A_SECOND = 20_000;
/** Headers and control frames, which flow control does not limit. */
const MAX_FRAMED_BYTES = 16 << 20;
const PING_AFTER_SECONDS = 10;
const SILENT_SECONDS = 30;
const STALLED_SECONDS = 5;
const GOAWAY_WITHIN_MS = 1000;
/**
 * The payload with which Go's gRPC measures a connection's bandwidth. Its client sends such a ping
 * for each reply unless one is unanswered, which doubles the system calls for a timestamp. A later
 * answer only makes it choose a larger window.
 */
const BANDWIDTH_PING = Buffer.of(2, 4, 16, 16, 9, 14, 7, 7);
const BANDWIDTH_PING_DELAY_MS = 100;
/** A dynamic table size update to 0: the encoder uses no table (RFC 7541, section 4.2). */
const TABLE_SIZE_UPDATE = Buffer.of(0x20);

/** The streams of a client have odd ids. */
const numberOf = (id: number): number => id >>> 1;

export class ServerSession implements Connection {
  readonly client: Client | undefined;
  readonly remoteHost: string | undefined;
  readonly outbox: Outbox;
  backlog: Backlog | undefined = undefined;
  readonly #socket: Socket;
  readonly #options: SessionOptions;
  /** The streams, by `numberOf` their id. */
  readonly #streams = new RecentMap<ServerStream>(256);
  readonly #reader = new frames.FrameReader();
  readonly #blocks: HeaderBlocks;
  /** Streams that wait for the connection's window or for the socket. */
  readonly #blocked = new Set<ServerStream>();
  /** Streams whose WINDOW_UPDATE is due. */
  readonly #unacknowledged = new Set<ServerStream>();
  #window = frames.DEFAULT_WINDOW;
  #maxPayload = frames.DEFAULT_MAX_PAYLOAD;
  #preface = 0;
  #hasSettings = false;
  #owesTableSize = false;
  #owesPing = false;
  #lastStream = 0;
  /** Frames of streams up to this one may have crossed our RST_STREAM, and are ignored. */
  #lastReset = 0;
  /** The client's INITIAL_WINDOW_SIZE. */
  #initialWindow = frames.DEFAULT_WINDOW;
  #taken = 0;
  #draining = false;
  #gone = false;
  #resets = 0;
  #silentSeconds = 0;
  #stalledSeconds = 0;

  constructor(socket: Socket, options: SessionOptions) {
    this.client = clientOf(socket);
    this.remoteHost = socket.remoteAddress;
    this.#socket = socket;
    this.#options = options;
    this.outbox = new Outbox(socket, options.budget, () => this.resume());
    this.#blocks = new HeaderBlocks(options.maxHeaderBytes);
    readBorrowed(socket, (chunk) => this.#receive(chunk));
    socket.on("error", () => socket.destroy());
    socket.on("end", () => socket.destroy());
    socket.once("close", () => this.#lost(undefined));
    const settings = frames.settingsPayload([
      [frames.MAX_CONCURRENT_STREAMS, options.maxStreams],
      [frames.INITIAL_WINDOW_SIZE, options.streamWindowBytes],
      [frames.MAX_HEADER_LIST_SIZE, options.maxHeaderBytes],
    ]);
    this.#send(frames.SETTINGS, 0, 0, settings);
    this.#grant(options.sessionWindowBytes - frames.DEFAULT_WINDOW);
  }

  get isOpen(): boolean {
    return !this.#gone;
  }

  get sendable(): number {
    return this.outbox.isSocketFull ? 0 : Math.min(this.#window, this.#maxPayload);
  }

  sent(bytes: number): void {
    this.#window -= bytes;
    this.#stalledSeconds = 0;
  }

  headerBlock(block: Buffer): Buffer {
    if (!this.#owesTableSize) return block;
    this.#owesTableSize = false;
    return Buffer.concat([TABLE_SIZE_UPDATE, block]);
  }

  blocked(stream: ServerStream): void {
    this.#blocked.add(stream);
  }

  closed(stream: ServerStream): void {
    this.#streams.take(numberOf(stream.id));
    if (this.#blocked.size > 0) this.#blocked.delete(stream);
    if (this.#unacknowledged.size > 0) this.#unacknowledged.delete(stream);
    this.#endIfDrained();
  }

  sendReset(stream: number, code: number): void {
    this.#lastReset = Math.max(this.#lastReset, stream);
    this.#send(frames.RST_STREAM, 0, stream, frames.words(code));
  }

  resume(): void {
    for (const stream of this.#blocked) {
      if (this.sendable <= 0) break;
      this.#blocked.delete(stream);
      stream.flush();
    }
    this.backlog?.resume();
    this.#grantWindows();
  }

  /**
   * Once a second. Ticks are counted, not timed, so that a pause of this process closes nothing.
   */
  tick(): void {
    const { usedBytes, limitBytes } = this.#options.budget;
    const { unsentBytes } = this.outbox;
    this.#resets = 0;
    this.#silentSeconds += 1;
    this.#stalledSeconds = unsentBytes > 0 ? this.#stalledSeconds + 1 : 0;
    if (this.#silentSeconds === PING_AFTER_SECONDS) this.#send(frames.PING, 0, 0, Buffer.alloc(8));
    if (this.#silentSeconds >= SILENT_SECONDS) {
      this.#fail(frames.NO_ERROR, "keepalive ping timed out");
    } else if (this.#stalledSeconds > STALLED_SECONDS && usedBytes >= limitBytes) {
      this.#fail(frames.ENHANCE_YOUR_CALM, `the client left ${unsentBytes} reply bytes unread`);
    }
  }

  /** Refuses new streams; the connection closes when the open ones have ended. */
  drain(): void {
    if (this.#draining || this.#gone) return;
    this.#draining = true;
    this.#send(frames.GOAWAY, 0, 0, frames.words(this.#lastStream, frames.NO_ERROR));
    this.outbox.flush();
    this.#endIfDrained();
  }

  destroy(): void {
    this.#socket.destroy();
  }

  #send(type: number, flags: number, stream: number, payload: Buffer): void {
    this.outbox.frame(type, flags, stream, payload);
  }

  #endIfDrained(): void {
    if (!this.#draining || this.#streams.size > 0) return;
    // The last answer still waits for the end of the turn.
    this.outbox.flush();
    this.#socket.end();
  }

  #lost(cause: string | undefined): void {
    if (this.#gone) return;
    this.#gone = true;
    const streams = this.#streams.entries();
    for (const [number] of streams) this.#streams.take(number);
    this.#blocked.clear();
    for (const [, stream] of streams) stream.abort();
    this.outbox.close();
    this.#options.closed(cause);
  }

  #receive(chunk: Buffer): void {
    if (this.#gone || this.#socket.destroyed) return;
    this.#silentSeconds = 0;
    try {
      if (this.outbox.framedBytes > MAX_FRAMED_BYTES) {
        throw new ConnectionError(frames.ENHANCE_YOUR_CALM, "the client does not read its socket");
      }
      this.#reader.push(this.#checkPreface(chunk));
      for (let frame = this.#reader.next(); frame !== undefined; frame = this.#reader.next()) {
        if (typeof frame === "number") {
          throw new ConnectionError(frames.FRAME_SIZE_ERROR, `frame too large: ${frame} bytes`);
        }
        this.#onFrame(frame);
      }
      this.resume();
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
      this.#fail(error.code, error.message);
    }
  }

  /** Returns what follows the preface. */
  #checkPreface(chunk: Buffer): Buffer {
    const { PREFACE } = frames;
    if (this.#preface === PREFACE.length) return chunk;
    const count = Math.min(PREFACE.length - this.#preface, chunk.length);
    const expected = PREFACE.subarray(this.#preface, this.#preface + count);
    if (!expected.equals(chunk.subarray(0, count))) protocolError("invalid connection preface");
    this.#preface += count;
    return chunk.subarray(count);
  }

  #fail(code: number, cause: string): void {
    const payload = Buffer.concat([frames.words(this.#lastStream, code), Buffer.from(cause)]);
    this.#send(frames.GOAWAY, 0, 0, payload);
    this.outbox.flush();
    // Closing with unread input would reset the connection, and could discard the GOAWAY.
    this.#socket.end();
    setTimeout(() => this.destroy(), GOAWAY_WITHIN_MS).unref();
    this.#lost(cause);
  }

  #onFrame(frame: Frame): void {
    const { type, flags, payload } = frame;
    if (!this.#hasSettings && type !== frames.SETTINGS) protocolError("expected SETTINGS first");
    const block = this.#blocks.take(frame);
    if (block !== undefined) return this.#onBlock(block);
    if (type === frames.DATA) return this.#onData(frame);
    validation.checkFrame(frame);
    if (type === frames.WINDOW_UPDATE) return this.#onWindowUpdate(frame);
    if (type === frames.RST_STREAM) return this.#onReset(frame);
    if ((flags & frames.ACK) !== 0) return;
    if (type === frames.SETTINGS) this.#onSettings(payload);
    else if (type === frames.PING) this.#onPing(payload);
  }

  #onPing(payload: Buffer): void {
    if (this.#owesPing || !payload.equals(BANDWIDTH_PING))
      return this.#send(frames.PING, frames.ACK, 0, payload);
    this.#owesPing = true;
    setTimeout(() => {
      this.#owesPing = false;
      if (!this.#gone) this.#send(frames.PING, frames.ACK, 0, BANDWIDTH_PING);
    }, BANDWIDTH_PING_DELAY_MS).unref();
  }

  #onData(frame: Frame): void {
    const { sessionWindowBytes } = this.#options;
    const data = unpadded(frame);
    this.#taken += frame.payload.length;
    if (this.#taken > sessionWindowBytes) {
      throw new ConnectionError(frames.FLOW_CONTROL_ERROR, "DATA exceeds the connection's window");
    }
    const stream = this.#streamOf(frame);
    if (stream === undefined) {
      if (frame.stream > this.#lastReset) this.sendReset(frame.stream, frames.STREAM_CLOSED);
      return;
    }
    if (stream.remoteEnded) return stream.reset(frames.STREAM_CLOSED);
    stream.credit -= frame.payload.length;
    if (stream.credit < 0) return stream.reset(frames.FLOW_CONTROL_ERROR);
    if (2 * stream.credit <= stream.fullCredit) this.#unacknowledged.add(stream);
    stream.receive(data, (frame.flags & frames.END_STREAM) !== 0);
  }

  /** Renews windows that are half used, unless replies or requests are backed up. */
  #grantWindows(): void {
    const isDue = 2 * this.#taken >= this.#options.sessionWindowBytes;
    if (!isDue && this.#unacknowledged.size === 0) return;
    if (this.outbox.unsentBytes > 0 && this.outbox.room <= 0) return;
    if (this.backlog?.isFull === true) return;
    for (const stream of this.#unacknowledged) {
      if (stream.paused || stream.isWaiting) continue;
      this.#unacknowledged.delete(stream);
      stream.fullCredit = stream.listener?.renewing?.() ?? stream.fullCredit;
      stream.allow(stream.fullCredit);
    }
    if (!isDue) return;
    this.#grant(this.#taken);
    this.#taken = 0;
  }

  #grant(bytes: number): void {
    this.#send(frames.WINDOW_UPDATE, 0, 0, frames.words(bytes));
  }

  /** Undefined for a closed stream. */
  #streamOf({ stream: id }: Frame): ServerStream | undefined {
    if (id % 2 === 0 || id > this.#lastStream) protocolError(`frame on idle stream ${id}`);
    return this.#streams.get(numberOf(id));
  }

  /** A whole header block: a new stream, or the trailers of one. */
  #onBlock({ stream: id, ended, decoded }: HeaderBlock): void {
    if (id % 2 === 0) protocolError(`client stream id ${id} is even`);
    const known = id > this.#lastStream ? undefined : this.#streams.get(numberOf(id));
    if (known !== undefined) {
      if (known.remoteEnded) return known.reset(frames.STREAM_CLOSED);
      const isValid = ended && decoded.ok && validation.areValidTrailers(decoded.headers);
      return isValid ? known.receive(undefined, true) : known.reset(frames.PROTOCOL_ERROR);
    }
    if (id <= this.#lastReset) return;
    if (id <= this.#lastStream) {
      throw new ConnectionError(frames.STREAM_CLOSED, `HEADERS on closed stream ${id}`);
    }
    this.#lastStream = id;
    if (this.#draining || this.#streams.size >= this.#options.maxStreams) {
      return this.sendReset(id, frames.REFUSED_STREAM);
    }
    if (!decoded.ok || !validation.isValidRequest(decoded.headers)) {
      return this.sendReset(id, frames.PROTOCOL_ERROR);
    }
    const credit = this.#options.streamWindowBytes;
    const stream = new ServerStream(this, id, decoded.headers, this.#initialWindow, credit);
    this.#streams.add(numberOf(id), stream);
    this.#options.opened(stream);
    if (ended) stream.receive(undefined, true);
  }

  #onReset(frame: Frame): void {
    this.#resets += 1;
    if (this.#resets > MAX_RESETS_A_SECOND) {
      throw new ConnectionError(frames.ENHANCE_YOUR_CALM, "too many resets");
    }
    const stream = this.#streamOf(frame);
    if (stream === undefined) return;
    stream.abort();
    this.closed(stream);
  }

  #onSettings(payload: Buffer): void {
    this.#hasSettings = true;
    const before = this.#initialWindow;
    for (let at = 0; at < payload.length; at += 6) {
      const [id, value] = [payload.readUInt16BE(at), payload.readUInt32BE(at + 2)];
      validation.checkSetting(id, value);
      if (id === frames.INITIAL_WINDOW_SIZE) this.#initialWindow = value;
      else if (id === frames.MAX_FRAME_SIZE) this.#maxPayload = Math.min(value, 1 << 20);
      else if (id === frames.HEADER_TABLE_SIZE) this.#owesTableSize = true;
    }
    this.#send(frames.SETTINGS, frames.ACK, 0, Buffer.alloc(0));
    if (this.#initialWindow === before) return;
    for (const [, stream] of this.#streams.entries()) {
      stream.window += this.#initialWindow - before;
      validation.checkWindow(stream.window);
      stream.flush();
    }
  }

  #onWindowUpdate(frame: Frame): void {
    const more = frame.payload.readUInt32BE(0) & frames.MAX_WINDOW;
    if (more === 0) protocolError("WINDOW_UPDATE with an increment of 0");
    if (frame.stream === 0) {
      this.#window += more;
      return validation.checkWindow(this.#window);
    }
    const stream = this.#streamOf(frame);
    if (stream === undefined) return;
    stream.window += more;
    if (stream.window > frames.MAX_WINDOW) stream.reset(frames.FLOW_CONTROL_ERROR);
    else stream.flush();
  }
}
