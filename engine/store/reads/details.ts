/** `exec_details_v2` of point reads. TiDB uses it for request units and slow logs. */
import {
  BatchGetResponse,
  BufferBatchGetResponse,
  ExecDetailsV2,
  GetResponse,
  type KvPair,
  ScanDetailV2,
  TimeDetailV2,
} from "../../protocol/gen/kvrpcpb.ts";
import type { TikvReply } from "../../protocol/services.ts";
import type { ReadTask } from "./task.ts";

/** The clock is read once per step, so a read that ends in its first step takes no time. */
const NO_TIME = TimeDetailV2.make();

/** The reply of `task`, with details if it is a transactional point read that has succeeded. */
export function withExecDetails(reply: TikvReply, task: ReadTask, nowMs: number): TikvReply {
  const { method, response } = reply;
  const { call } = task;
  if (method === "KvGet" && call.method === method) {
    if ((response.regionError ?? response.error) !== undefined) return reply;
    const { value, notFound, commitTs, expiresAtMs } = response;
    const bytes = notFound ? 0 : call.request.key.length + value.length;
    const execDetailsV2 = detailsOf(1, notFound ? 0 : 1, bytes, timeOf(task, nowMs));
    return {
      method,
      response: GetResponse.make({ value, notFound, commitTs, expiresAtMs, execDetailsV2 }),
    };
  }
  if (method !== "KvBatchGet" && method !== "KvBufferBatchGet") return reply;
  if ((response.regionError ?? response.error) !== undefined || call.method !== method)
    return reply;
  const { pairs } = response;
  const execDetailsV2 = detailsOfPairs(call.request.keys.length, pairs, timeOf(task, nowMs));
  return method === "KvBatchGet"
    ? { method, response: BatchGetResponse.make({ pairs, execDetailsV2 }) }
    : { method, response: BufferBatchGetResponse.make({ pairs, execDetailsV2 }) };
}

function detailsOfPairs(keys: number, pairs: readonly KvPair[], time: TimeDetailV2): ExecDetailsV2 {
  let found = 0;
  let bytes = 0;
  for (const { key, value, error } of pairs) {
    if (error !== undefined) continue;
    found += 1;
    bytes += key.length + value.length;
  }
  return detailsOf(keys, found, bytes, time);
}

/** Each key that was looked up counts as one version. */
const detailsOf = (keys: number, found: number, bytes: number, time: TimeDetailV2): ExecDetailsV2 =>
  ExecDetailsV2.make({
    scanDetailV2: ScanDetailV2.make({
      processedVersions: found,
      processedVersionsSize: bytes,
      totalVersions: keys,
    }),
    timeDetailV2: time,
  });

function timeOf({ queuedAt, startedAt }: ReadTask, nowMs: number): TimeDetailV2 {
  if (queuedAt === nowMs) return NO_TIME;
  return TimeDetailV2.make({
    waitWallTimeNs: Math.round(((startedAt ?? nowMs) - queuedAt) * 1e6),
    processWallTimeNs: Math.round((nowMs - (startedAt ?? nowMs)) * 1e6),
  });
}
