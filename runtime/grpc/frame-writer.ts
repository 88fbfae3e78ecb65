/**
 * Encodes outgoing messages with their headers into one reused buffer, to avoid allocations.
 */
import { writeU32 } from "../../engine/base/big-endian.ts";
import {
  createWriter,
  reserve,
  type Writer,
  writtenBuffers,
  writtenView,
} from "../../engine/protocol/writer.ts";
import { FRAME_HEADER_BYTES } from "./frame.ts";
import type { Codec } from "./method.ts";

/** Room for the answers to a batch of commands. */
const FIRST_BYTES = 64 << 10;
/** A buffer that has grown beyond this for one message is not kept for the next. */
const KEPT_BYTES = 4 << 20;

/** Whether a message of about `bytes` should get a buffer of its own, from `largeFrame`. */
export const isLargeMessage = (bytes: number): boolean => bytes > KEPT_BYTES;

/**
 * The framed message of about `bytes`, in a new buffer. Growing a buffer and copying from it would
 * take three times that memory. Pages that stay unused take none.
 */
export const largeFrame = <T>(codec: Codec<T>, message: T, bytes: number): Uint8Array =>
  framed(createWriter(Math.ceil(bytes * 1.125)), codec, message);

function framed<T>(writer: Writer, codec: Codec<T>, message: T): Uint8Array {
  codec.write(writer, message);
  const length = writer.size;
  const at = reserve(writer, FRAME_HEADER_BYTES);
  writer.buffer[at] = 0;
  writeU32(length, writer.buffer, at + 1);
  return writtenView(writer);
}

export class FrameWriter {
  #writer = createWriter(FIRST_BYTES);

  /** The framed message, as a view that is valid until the next message. */
  view<T>(codec: Codec<T>, message: T): Uint8Array {
    return framed(this.#emptyWriter(undefined), codec, message);
  }

  /**
   * As `view`, unless the message has large byte strings. These are not copied: the result is then
   * a list of buffers, which stay valid.
   */
  viewOrBuffers<T>(codec: Codec<T>, message: T): Uint8Array | Uint8Array[] {
    const view = framed(this.#emptyWriter([]), codec, message);
    return writtenBuffers(this.#writer) ?? view;
  }

  /** The framed message, in a new buffer. */
  frame<T>(codec: Codec<T>, message: T): Buffer {
    return Buffer.from(this.view(codec, message));
  }

  #emptyWriter(gaps: Writer["gaps"]): Writer {
    if (this.#writer.buffer.length > KEPT_BYTES) this.#writer = createWriter(FIRST_BYTES);
    this.#writer.size = 0;
    this.#writer.gaps = gaps;
    return this.#writer;
  }
}
