/** The receiving side of a connection between nodes. `network.ts` describes its bytes. */
import type { Socket } from "node:net";
import type { PeerLevels } from "../../engine/base/features.ts";
import type { Logger } from "../../runtime/log.ts";
import { FrameSplitter, MAX_FRAME_BYTES } from "../../runtime/network/frame.ts";
import { readBorrowed } from "../../runtime/network/socket-reads.ts";
import { checkLevels, decodeLevels, encodeKeepalive } from "./levels.ts";
import { checkPreamble, levelsOf, PREAMBLE_BYTES, type Self } from "./preamble.ts";
import { isReceiptRequest, RECEIPT } from "./receipts.ts";

export interface ReceiverOptions {
  /** Called for each new connection, because a new store learns its id only after its start. */
  readonly self: () => Self;
  /** `bytes` may be kept. Returns false if they are malformed, which closes the connection. */
  readonly received: (from: number, bytes: Uint8Array, levels: PeerLevels) => boolean;
  readonly logger: Logger;
}

/** Reads the preamble and then frames from a connection that another node has made. */
export function receiveFrom(
  socket: Socket,
  options: ReceiverOptions,
  onIdentified: (from: number) => void,
): void {
  const splitter = new FrameSplitter(MAX_FRAME_BYTES);
  let head: Buffer = Buffer.alloc(0);
  let from = 0;
  let levels: PeerLevels | undefined;
  let unsupported: string | undefined;
  const take = (frame: Uint8Array): boolean => {
    if (isReceiptRequest(frame)) {
      socket.write(RECEIPT);
      return true;
    }
    const announced = decodeLevels(frame);
    // Messages without levels are dropped. A new node of level 11 announces its own only after our
    // first keepalive, and release 0.1.0 never does.
    if (announced === undefined)
      return levels === undefined || options.received(from, frame, levels);
    levels = announced;
    unsupported = checkLevels(levels, levelsOf(options.self()));
    return unsupported === undefined;
  };
  const refuse = (reason: string): void => {
    const remote = `${socket.remoteAddress ?? "?"}:${socket.remotePort ?? 0}`;
    options.logger.log("warn", "closed a peer's connection", { peer: from, remote, reason });
    socket.destroy();
  };
  socket.on("error", () => socket.destroy());
  readBorrowed(socket, (chunk) => {
    let data = chunk;
    if (from === 0) {
      head = Buffer.concat([head, chunk]);
      if (head.length < PREAMBLE_BYTES) return;
      const checked = checkPreamble(head, options.self());
      if (typeof checked === "string") return refuse(checked);
      from = checked;
      onIdentified(from);
      socket.write(encodeKeepalive(levelsOf(options.self())));
      data = head.subarray(PREAMBLE_BYTES);
    }
    const failure = splitter.push(data, take);
    if (failure !== undefined) refuse(unsupported ?? failure);
  });
}
