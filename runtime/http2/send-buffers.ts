/**
 * Reused buffers for the large replies of one thread. A new buffer costs ten times as much as the
 * copy into it, and brings the next full garbage collection nearer.
 */

export const SEND_BUFFER_BYTES: number = 64 << 10;
/** Enough for what one connection may leave unsent. */
const MAX_SPARES = 128;

const spares: Buffer[] = [];

/** It may hold the bytes of an earlier reply. */
export const takeSendBuffer = (): Buffer =>
  spares.pop() ?? Buffer.allocUnsafeSlow(SEND_BUFFER_BYTES);

/** No socket may still be writing from `buffer`. */
export function returnSendBuffer(buffer: Buffer): void {
  if (spares.length < MAX_SPARES) spares.push(buffer);
}
