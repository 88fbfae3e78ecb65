/**
 * Recognises the answers of another node than the one that was called. An outdated DNS record or a
 * proxy can lead a connection there, and it then stays open, so the caller must reconnect.
 */
import type { Error as FeedError } from "../../../engine/protocol/gen/cdcpb.ts";
import type { Error as RegionError } from "../../../engine/protocol/gen/errorpb.ts";
import type { TikvReply } from "../../../engine/protocol/services.ts";
import { UNIMPLEMENTED } from "../../../engine/protocol/status.ts";
import type { Answer, Transport } from "../ports.ts";
import { isClusterMismatch, isNotPdLeader, namesOtherCluster } from "./error-texts.ts";

/** Call this with each answer from a store's address. */
export function leaveWrongStore(
  transport: Transport,
  address: string,
  answer: Answer<TikvReply>,
): void {
  const isWrong = answer.ok
    ? isFromOtherStore(answer.reply.response)
    : answer.code === UNIMPLEMENTED || isClusterMismatch(answer.message);
  if (isWrong) transport.reconnect?.(address);
}

export const isFromOtherStore = (response: object): boolean =>
  (response as { readonly regionError?: RegionError }).regionError?.storeNotMatch !== undefined;

/** A member does not say who it is, so a former leader cannot be told from another member. */
export const mayBeWrongNode = (problem: string): boolean =>
  isNotPdLeader(problem) || isClusterMismatch(problem) || namesOtherCluster(problem);

/** Who has refused a subscription, if it is not `store`. */
export function wrongFeedSource(error: FeedError, store: number): string | undefined {
  const { clusterIdMismatch, storeId } = error;
  if (clusterIdMismatch !== undefined) return `cluster ${clusterIdMismatch.current}`;
  return storeId === 0 || storeId === store ? undefined : `store ${storeId}`;
}
