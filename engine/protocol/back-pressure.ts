/**
 * Decides when a connection's requests run, for those whose replies can be far larger than they
 * are. As many run at once as the room for unsent bytes allows, judged by the recent replies.
 *
 * The estimate can be wrong. A large reply to a read that finds no room is dropped, and the read
 * runs again later. Its client is still waiting, so the later result is just as valid.
 *
 * These functions run for every read, so they take numbers and allocate nothing.
 */
import { isRepeatableRead } from "./repeatable.ts";

export const MAX_WAITING = 65_536;
export const FIRST_ESTIMATE_BYTES: number = 256 << 10;
/**
 * The least estimate, which caps the requests that run at once. Smaller replies are never dropped.
 */
export const SMALL_BYTES: number = 16 << 10;

/** Other requests have small replies, and run at once. */
export const needsRoom = (method: string, request: unknown): boolean =>
  isRepeatableRead(method) ||
  method === "RawCompareAndSwap" ||
  (method === "KvPessimisticLock" && (request as { returnValues: boolean }).returnValues);

export const hasRoom = (running: number, estimateBytes: number, roomBytes: number): boolean =>
  running * estimateBytes < roomBytes;

/** For a new request. It never overtakes those that wait. */
export function admission(waiting: number, isRoomLeft: boolean): "start" | "wait" | "reject" {
  if (waiting === 0 && isRoomLeft) return "start";
  return waiting < MAX_WAITING ? "wait" : "reject";
}

/** Rises to a larger reply at once, and falls by an eighth with each smaller one. */
export const nextEstimate = (estimateBytes: number, replyBytes: number): number =>
  Math.max(SMALL_BYTES, replyBytes, estimateBytes - (estimateBytes >> 3));

/** True if the reply is dropped and its request runs again. Never true for a write. */
export const dropsReply = (method: string, replyBytes: number, roomBytes: number): boolean =>
  replyBytes > SMALL_BYTES && roomBytes <= 0 && isRepeatableRead(method);
