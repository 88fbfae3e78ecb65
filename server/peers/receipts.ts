/**
 * Tells a sender when its pieces have arrived. The socket cannot: the buffers of both kernels and
 * of proxies hold many seconds of a slow link.
 *
 * The frame `c1` follows each piece, and the receiver answers it with the byte `ff`, among its
 * keepalives.
 */
export const RECEIPT_REQUEST: Uint8Array = Uint8Array.of(0xc1);
export const RECEIPT: Uint8Array = Uint8Array.of(0xff);

export const isReceiptRequest = (frame: Uint8Array): boolean =>
  frame.length === 1 && frame[0] === RECEIPT_REQUEST[0];
