/**
 * How two nodes tell each other their feature levels:
 *
 *   - The version in the preamble is the sender's active level.
 *   - Each byte that the receiver sends back is the highest level that it supports (0 in 0.1.0).
 *   - The sender precedes its messages with the frame `c1, active, supported`, and repeats it when
 *     its level rises. No msgpack value starts with c1.
 */
import {
  BASE_LEVEL,
  OLDEST_LEVEL,
  type PeerLevels,
  tooOld,
  UPGRADE_WAYS,
} from "../../engine/base/features.ts";

const LEVELS_TAG = 0xc1;

export const encodeLevels = ({ active, supported }: PeerLevels): Uint8Array =>
  Uint8Array.of(LEVELS_TAG, active, supported);

/** Undefined if the frame is a message. */
export function decodeLevels(frame: Uint8Array): PeerLevels | undefined {
  if (frame.length !== 3 || frame[0] !== LEVELS_TAG) return undefined;
  return { active: frame[1] ?? 0, supported: frame[2] ?? 0 };
}

export const encodeKeepalive = ({ supported }: PeerLevels): Uint8Array => Uint8Array.of(supported);

/** Why this node cannot read a peer at level `active`; undefined if it can. */
export function checkLevel(active: number, { supported }: PeerLevels): string | undefined {
  if (active >= BASE_LEVEL && active <= supported) return undefined;
  return `the peer's transport has version ${active}; this node supports ${OLDEST_LEVEL} to ${supported}`;
}

/** Why this node does not work with a peer that has announced these levels, if so. */
export const checkLevels = (
  { active, supported }: PeerLevels,
  own: PeerLevels,
): string | undefined =>
  supported < OLDEST_LEVEL
    ? `${tooOld("the peer", supported)}. ${UPGRADE_WAYS}`
    : checkLevel(active, own);
