/**
 * Reads a socket into one reused buffer. For a `data` event Node reads at most 64 KiB into new
 * memory, whose page faults cost more than the read itself.
 *
 * Node's option `onread` avoids that, but `net.Server` does not pass it on to its sockets. So its
 * two fields are set here. With TLS, or in a runtime without them, the same bytes arrive as events.
 */
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";

const READ_BYTES = 256 << 10;

/** Shared by the sockets of a thread: each read is handled before the next begins. */
let shared: Buffer | undefined;

interface Handle {
  useUserBuffer?(buffer: Uint8Array): void;
}

/** Passes all bytes of `socket` to `take`, in order. A chunk is valid only during the call. */
export function readBorrowed(socket: Socket, take: (chunk: Buffer) => void): void {
  let mayShare = !(socket instanceof TLSSocket);
  socket.on("data", (chunk: Buffer) => {
    take(chunk);
    // Later bytes must not overtake those that the stream still holds.
    if (!mayShare || socket.readableLength > 0) return;
    mayShare = false;
    shareBuffer(socket, take);
  });
}

function shareBuffer(socket: Socket, take: (chunk: Buffer) => void): void {
  const [bufferField, callbackField] = ["kBuffer", "kBufferCb"].map((name) =>
    Object.getOwnPropertySymbols(socket).find(({ description }) => description === name),
  );
  const handle = Reflect.get(socket, "_handle") as Handle | null | undefined;
  if (!bufferField || !callbackField || handle?.useUserBuffer === undefined) return;
  const buffer = (shared ??= Buffer.allocUnsafeSlow(READ_BYTES));
  handle.useUserBuffer(buffer);
  Reflect.set(socket, bufferField, buffer);
  Reflect.set(socket, callbackField, (length: number) => {
    take(buffer.subarray(0, length));
  });
}
