/**
 * The transport between stores, or between placement members: the engine's encoded messages, over
 * one TCP connection for each direction. The pieces of tables have a second one, so that Raft's
 * messages do not wait behind them. Messages may be lost, but are never corrupted or delivered
 * to another cluster.
 *
 * A connection begins with a preamble, then carries frames:
 *
 *     preamble, 32 bytes                        frame
 *     offset  size  field                       offset  size  field
 *     0       6     "RUTILE"                    0       4     length n, big-endian
 *     6       1     's' store, 'p' placement    4       n     the message
 *     7       1     version (`levels.ts`)
 *     8       8     cluster id, big-endian
 *     16      8     sender's id, big-endian
 *     24      8     receiver's id, big-endian
 *
 * The receiver sends a keepalive byte every second. A sender that misses several reconnects: after
 * a partition has healed, TCP would resume the old connection only at its next retransmission,
 * which may take as long as the partition has lasted.
 */
import type { Socket } from "node:net";
import { EMPTY_BYTES } from "../../engine/base/bytes.ts";
import { ByteQueue } from "../../runtime/byte-queue.ts";
import { inMicrotask } from "../../runtime/microtask.ts";
import { formatAddress } from "../../runtime/network/address.ts";
import type { Address } from "../../runtime/network/address.ts";
import { afterLookup, lookup } from "../../runtime/network/lookup.ts";
import { connectTo } from "../../runtime/network/tls.ts";
import type { NodeTls } from "../../runtime/network/tls.ts";
import { every } from "../../runtime/periodic.ts";
import { encodeLevels, encodeKeepalive } from "./levels.ts";
import { encodePreamble, levelsOf } from "./preamble.ts";
import { RECEIPT, RECEIPT_REQUEST } from "./receipts.ts";
import { receiveFrom, type ReceiverOptions } from "./receiver.ts";

export interface TransportOptions extends ReceiverOptions {
  /** Resolves a node's address; undefined if it is not known at the moment. */
  readonly resolve: (id: number) => Promise<Address | undefined>;
  /** The connection to `id` broke or could not be made; its queued messages are lost. */
  readonly unreachable: (id: number) => void;
  /** Undefined without TLS. */
  readonly tls: NodeTls | undefined;
}

/** The end of a message that carries a piece of a table. It is not copied. */
export interface PieceBody {
  readonly bytes: Uint8Array;
  /** Called once the socket has taken the bytes; perhaps never, if they are dropped. */
  readonly release: () => void;
  /** Called once it has arrived or is lost. */
  readonly settled?: () => void;
}

/** Bytes, which are copied, or consecutive buffers, which are kept and must not change. */
export type Message = Uint8Array | readonly Uint8Array[];

export interface Transport {
  /** The message is sent at the end of the current turn, in one write with the others. */
  send(to: number, bytes: Message, piece?: PieceBody): void;
  /** Takes over a connection that another node has made. */
  accept(socket: Socket): void;
  /** Bytes waiting to be sent and messages dropped, over all peers. */
  load(): { readonly queuedBytes: number; readonly dropped: number };
  /** The messages dropped for each peer that has been sent any, without pieces of tables. */
  undelivered(): ReadonlyMap<number, number>;
  close(): void;
}

/**
 * The limit of a peer's send queue. Beyond it, new messages are dropped and the peer is reported.
 */
export const MAX_QUEUED_BYTES: number = 64 << 20;
const SLAB_BYTES = 64 << 10;
const CONNECT_WITHIN_MS = 3000;
/** The TLS handshake needs the processes of both nodes to run, which an overload delays. */
const HANDSHAKE_WITHIN_MS = 10_000;
const SLOW_LOOKUP_MS = 1000;
const FIRST_BACKOFF_MS = 50;
const MAX_BACKOFF_MS = 2000;
const LASTING_MS = 5000;
const KEEPALIVE_EVERY_MS = 1000;
/** The connection counts as dead after this many missed keepalives. */
const MISSED_KEEPALIVES = 3;

export function createTransport(options: TransportOptions): Transport {
  const peers = new Map<number, Peer>();
  const bulkPeers = new Map<number, Peer>();
  const all = (): readonly Peer[] => [...peers.values(), ...bulkPeers.values()];
  const incoming = new Set<Socket>();
  let closed = false;
  const stopKeepalives = every(KEEPALIVE_EVERY_MS, () => {
    for (const socket of incoming) socket.write(encodeKeepalive(levelsOf(options.self())));
    for (const peer of all()) peer.expectKeepalive();
  });
  return {
    send(to, bytes, piece) {
      if (closed) return;
      const isBulk = piece !== undefined;
      const known = isBulk ? bulkPeers : peers;
      let peer = known.get(to);
      if (peer === undefined) {
        // A lost piece is sent again after its timeout.
        peer = new Peer(to, isBulk ? { ...options, unreachable: () => undefined } : options);
        known.set(to, peer);
      }
      if (!(bytes instanceof Uint8Array)) peer.sendBuffers(bytes);
      else if (isBulk) peer.sendPiece(bytes, piece);
      else peer.send(bytes);
    },
    accept(socket) {
      incoming.add(socket);
      socket.once("close", () => incoming.delete(socket));
      receiveFrom(socket, options, (from) => {
        for (const known of [peers, bulkPeers]) known.get(from)?.endBackoff();
      });
    },
    load() {
      let queuedBytes = 0;
      let dropped = 0;
      for (const peer of all()) {
        queuedBytes += peer.queuedBytes;
        dropped += peer.dropped;
      }
      return { queuedBytes, dropped };
    },
    undelivered: () => new Map(Array.from(peers, ([id, { dropped }]) => [id, dropped])),
    close() {
      closed = true;
      stopKeepalives();
      for (const peer of all()) peer.close();
      for (const socket of incoming) socket.destroy();
    },
  };
}

/** The outgoing connection to one node, with its send queue. */
class Peer {
  readonly #id: number;
  readonly #options: TransportOptions;
  #socket: Socket | undefined;
  #connecting = false;
  #connected = false;
  #closed = false;
  readonly #queue = new ByteQueue(SLAB_BYTES);
  /** Messages in the queue, and their bytes. */
  #count = 0;
  #queued = 0;
  #flushing = false;
  #connectedAt = 0;
  #backoffMs = 0;
  #retryAt = 0;
  /** True if the last connection was never made. */
  #wasDown = false;
  #saturated = false;
  /** Keepalives missed since the last one was received. */
  #missing = 0;
  /** The level that was last announced on this connection. */
  #announced = 0;
  /** For each piece that awaits its receipt, oldest first. */
  readonly #unsettled: (() => void)[] = [];
  dropped = 0;

  constructor(id: number, options: TransportOptions) {
    this.#id = id;
    this.#options = options;
  }

  get queuedBytes(): number {
    return this.#queued + (this.#socket?.writableLength ?? 0);
  }

  send(bytes: Uint8Array): void {
    if (this.#admits(bytes.length)) this.#enqueue(bytes);
  }

  sendBuffers(buffers: readonly Uint8Array[]): void {
    const length = buffers.reduce((sum, buffer) => sum + buffer.length, 0);
    if (!this.#admits(length)) return;
    this.#enqueue(EMPTY_BYTES, length);
    for (const buffer of buffers) this.#queue.keep(buffer);
    this.#queued += length;
  }

  sendPiece(head: Uint8Array, { bytes, release, settled = () => undefined }: PieceBody): void {
    const length = head.length + bytes.length;
    if (!this.#admits(length)) return settled();

    if (this.#connected) {
      this.#enqueue(head, length);
      this.#flush();
      this.#socket?.write(bytes, release);
    } else {
      this.#enqueue(Buffer.concat([head, bytes]));
      release();
    }

    this.#unsettled.push(settled);
    this.#enqueue(RECEIPT_REQUEST);
  }

  #admits(length: number): boolean {
    if (this.#closed) return false;
    if (this.queuedBytes + length > MAX_QUEUED_BYTES) this.#refuse();
    // The engine already knows that the node is unreachable.
    else if (!this.#connected && performance.now() < this.#retryAt) this.dropped += 1;
    else return true;
    return false;
  }

  /** Queues `bytes` as the beginning of a frame of `length` bytes. */
  #enqueue(bytes: Uint8Array, length: number = bytes.length): void {
    const at = this.#queue.reserve(4 + bytes.length);
    const { slab } = this.#queue;
    slab.set(bytes, slab.writeUInt32BE(length, at));
    this.#count += 1;
    this.#queued += bytes.length;
    if (this.#connected) this.#flushSoon();
    else if (!this.#connecting) void this.#connect();
  }

  /**
   * Called when a keepalive is due. Misses are counted, not timed: after a pause of this process,
   * the peer's keepalives are still unread.
   */
  expectKeepalive(): void {
    if (!this.#connected) return;
    this.#missing += 1;
    if (this.#missing > MISSED_KEEPALIVES) this.#socket?.destroy(new Error("keepalive timed out"));
  }

  /** The peer has connected to this node, so it is up again, and waits for answers. */
  endBackoff(): void {
    if (this.#wasDown) this.#retryAt = 0;
  }

  close(): void {
    this.#closed = true;
    this.#queue.take();
    this.#socket?.destroy();
  }

  /** Reports once, until the queue has emptied. */
  #refuse(): void {
    this.dropped += 1;
    if (this.#saturated) return;
    this.#saturated = true;
    this.#options.logger.log("warn", "the send queue to a peer is full; dropping messages", {
      peer: this.#id,
      queued_bytes: this.queuedBytes,
    });
    queueMicrotask(() => this.#options.unreachable(this.#id));
  }

  #flushSoon(): void {
    if (this.#flushing) return;
    this.#flushing = true;
    inMicrotask(() => this.#flush());
  }

  #flush(): void {
    this.#flushing = false;
    const socket = this.#socket;
    if (!this.#connected || socket === undefined || this.#count === 0) return;
    this.#announceLevels(socket);
    this.#count = this.#queued = 0;
    this.#queue.writeTo(socket);
  }

  #announceLevels(socket: Socket): void {
    const levels = levelsOf(this.#options.self());
    if (levels.active === this.#announced) return;
    this.#announced = levels.active;
    const message = encodeLevels(levels);
    socket.write(Buffer.of(0, 0, 0, message.length, ...message));
  }

  async #connect(): Promise<void> {
    this.#connecting = true;
    const address = await this.#options.resolve(this.#id).catch(() => undefined);
    const self = this.#options.self();
    if (this.#closed) return;
    if (address === undefined || self.id === 0) return this.#lost("its address is not known");
    const target = { ...address, lookup };
    const { socket, ready } = connectTo(target, this.#options.tls);
    this.#socket = socket;
    const begunMs = performance.now();
    let timer: NodeJS.Timeout | undefined;
    const expireAfter = (ms: number): void => {
      clearTimeout(timer);
      timer = setTimeout(() => socket.destroy(new Error("timed out")), ms);
    };
    if (ready === "secureConnect") socket.once("connect", () => expireAfter(HANDSHAKE_WITHIN_MS));
    afterLookup(socket, address.host, () => {
      expireAfter(CONNECT_WITHIN_MS);
      const fields = { host: address.host, ms: Math.round(performance.now() - begunMs) };
      if (fields.ms > SLOW_LOOKUP_MS)
        this.#options.logger.log("warn", "the DNS lookup of a peer was slow", fields);
    });
    let reason = "the connection was closed";
    socket.once(ready, () => {
      clearTimeout(timer);
      this.#connecting = false;
      this.#connected = true;
      this.#connectedAt = performance.now();
      this.#missing = 0;
      this.#announced = 0;
      socket.write(encodePreamble(self, this.#id));
      this.#flush();
    });
    socket.on("drain", () => {
      this.#saturated = false;
    });
    socket.on("error", (error) => (reason = error.message));
    socket.once("close", () => {
      clearTimeout(timer);
      if (!this.#closed) this.#lost(`${reason} (${formatAddress(address)})`);
    });
    socket.on("data", (answers: Buffer) => {
      this.#missing = 0;
      for (const byte of answers) if (byte === RECEIPT[0]) this.#unsettled.shift()?.();
    });
  }

  /** Drops the connection and its queue, and backs off before the next attempt. */
  #lost(reason: string): void {
    // A connection that has lasted resets the backoff; one that the peer refused does not.
    const lasted = this.#connected && performance.now() - this.#connectedAt > LASTING_MS;
    if (lasted) this.#backoffMs = 0;
    if (this.#backoffMs === 0) {
      this.#options.logger.log("warn", "a peer is unreachable", { peer: this.#id, reason });
    }
    this.#backoffMs = Math.min(MAX_BACKOFF_MS, Math.max(FIRST_BACKOFF_MS, this.#backoffMs * 2));
    this.#wasDown = !this.#connected;
    this.#connecting = false;
    this.#connected = false;
    this.#socket = undefined;
    this.#saturated = false;
    this.dropped += this.#count;
    this.#count = this.#queued = 0;
    this.#queue.take();
    for (const settled of this.#unsettled.splice(0)) settled();
    this.#retryAt = performance.now() + this.#backoffMs;
    this.#options.unreachable(this.#id);
  }
}
