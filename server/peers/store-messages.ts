/**
 * Encodes a store's messages for the transport: the appends of a step as one batch for each store.
 */
import { EMPTY_BYTES } from "../../engine/base/bytes.ts";
import { createWire, type Decoded, MAX_PEER_ITEMS } from "../../engine/base/wire.ts";
import { createWriter, writtenBuffers } from "../../engine/protocol/writer.ts";
import {
  type AppendEnvelope,
  encodeAppendBatch,
  fitsAppendBatch,
} from "../../engine/region/append-batch.ts";
import { countMessage, type IoCount, noIo } from "../../engine/storage/io-counts.ts";
import {
  decodeStoreMessages,
  lendStoreMessage,
  type PieceMessage,
  type StoreMessage,
} from "../../engine/store/index.ts";
import { inMicrotask } from "../../runtime/microtask.ts";
import type { Message, PieceBody } from "./network.ts";

/** A batch is sent once it has about this many bytes. */
const BATCH_BYTES = 256 << 10;
/** The maximum overhead of a record or an entry, beside its keys or data. */
const ITEM_BYTES = 100;
/** A piece ends with its bytes. In msgpack: the size of none, and the tag for any length. */
const [EMPTY_BIN_BYTES, BIN_32] = [2, 0xc6];

type Send = (to: number, bytes: Message, piece?: PieceBody) => void;

interface Batch {
  readonly envelopes: AppendEnvelope[];
  bytes: number;
  /** Where it counts. All its messages have one cause. */
  io: IoCount;
}

export class StoreMessages {
  readonly #wire = createWire(MAX_PEER_ITEMS);
  readonly #writer = createWriter();
  readonly #batches = new Map<number, Batch>();
  readonly #send: Send;
  readonly #uncounted = noIo();
  #isFlushDue = false;

  /** `send` treats its arguments as `Transport.send` does. */
  constructor(send: Send) {
    this.#send = send;
  }

  /** Sends at the end of the current turn. Messages keep their order. */
  send(to: number, message: StoreMessage, io: IoCount = this.#uncounted): void {
    if (!fitsAppendBatch(message)) {
      this.#flush(to);
      const bytes = lendStoreMessage(message, this.#wire);
      countMessage(io, bytes.length);
      this.#send(to, bytes);
      return;
    }
    let batch = this.#batches.get(to);
    if (batch === undefined) this.#batches.set(to, (batch = { envelopes: [], bytes: 0, io }));
    if (batch.io !== io) this.#flush(to);
    batch.io = io;
    batch.envelopes.push(message);
    batch.bytes += sizeOf(message);
    if (batch.bytes >= BATCH_BYTES) this.#flush(to);
    else if (!this.#isFlushDue) {
      this.#isFlushDue = true;
      inMicrotask(this.#flushAll);
    }
  }

  /** Sends `message` with the bytes of `body`, on the connection for pieces. */
  sendPiece(
    to: number,
    message: PieceMessage,
    body: PieceBody,
    io: IoCount = this.#uncounted,
  ): void {
    const empty = lendStoreMessage({ ...message, bytes: EMPTY_BYTES }, this.#wire);
    const at = empty.length - EMPTY_BIN_BYTES;
    const head = Buffer.allocUnsafe(at + 5);
    head.set(empty.subarray(0, at));
    head.writeUInt32BE(body.bytes.length, head.writeUInt8(BIN_32, at));
    countMessage(io, head.length + body.bytes.length);
    this.#send(to, head, body);
  }

  decode(bytes: Uint8Array): Decoded<readonly StoreMessage[]> {
    return decodeStoreMessages(bytes, this.#wire);
  }

  readonly #flushAll = (): void => {
    this.#isFlushDue = false;
    for (const to of this.#batches.keys()) this.#flush(to);
  };

  #flush(to: number): void {
    const batch = this.#batches.get(to);
    if (batch === undefined || batch.envelopes.length === 0) return;
    this.#writer.gaps = [];
    const bytes = encodeAppendBatch(batch.envelopes, this.#writer);
    batch.io.messages += batch.envelopes.length;
    batch.io.sentBytes += bytes.length;
    this.#send(to, writtenBuffers(this.#writer) ?? bytes);
    batch.envelopes.length = 0;
    batch.bytes = 0;
  }
}

function sizeOf({ startKey, endKey, message }: AppendEnvelope): number {
  let bytes = ITEM_BYTES + startKey.length + endKey.length;
  if (message.type === "append_request")
    for (const { data } of message.entries) bytes += ITEM_BYTES + data.length;
  return bytes;
}
