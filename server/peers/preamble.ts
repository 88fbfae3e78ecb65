/** The first bytes of a connection between nodes. `network.ts` shows their layout. */
import { OLDEST_LEVELS, type PeerLevels } from "../../engine/base/features.ts";
import { PEER_MAGIC } from "../../runtime/network/demux.ts";
import { checkLevel } from "./levels.ts";

/**
 * This node's identity. A node whose id is 0 does not know it yet, and neither sends nor receives.
 */
export interface Self {
  readonly kind: "store" | "placement";
  /** 0 where it is not known yet: a placement group learns it from its first leader. */
  readonly cluster: bigint;
  readonly id: number;
  readonly levels?: PeerLevels;
}

export const levelsOf = (self: Self): PeerLevels => self.levels ?? OLDEST_LEVELS;

export const PREAMBLE_BYTES = 32;

export function encodePreamble(self: Self, to: number): Buffer {
  const bytes = Buffer.alloc(PREAMBLE_BYTES);
  bytes.write(PEER_MAGIC, 0, "latin1");
  bytes.write(self.kind === "store" ? "s" : "p", 6, "latin1");
  bytes[7] = levelsOf(self).active;
  bytes.writeBigUInt64BE(self.cluster, 8);
  bytes.writeBigUInt64BE(BigInt(self.id), 16);
  bytes.writeBigUInt64BE(BigInt(to), 24);
  return bytes;
}

/** The sender's id, or the reason why the connection is not for this node. */
export function checkPreamble(bytes: Buffer, self: Self): number | string {
  if (bytes.toString("latin1", 0, 6) !== PEER_MAGIC) return "the preamble is malformed";
  const kind = bytes.toString("latin1", 6, 7) === "s" ? "store" : "placement";
  if (kind !== self.kind) return `a ${kind} node has called a ${self.kind} node`;
  const unsupported = checkLevel(bytes[7] ?? 0, levelsOf(self));
  if (unsupported !== undefined) return unsupported;
  const cluster = bytes.readBigUInt64BE(8);
  if (cluster !== 0n && self.cluster !== 0n && cluster !== self.cluster) {
    return `the peer is of cluster ${cluster}, not ${self.cluster}`;
  }
  const to = bytes.readBigUInt64BE(24);
  if (to !== BigInt(self.id)) return `the peer is looking for node ${to}, this is ${self.id}`;
  return Number(bytes.readBigUInt64BE(16));
}
