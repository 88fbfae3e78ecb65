/** The times in `exec_details_v2`, which TiDB shows in its slow log and in `EXPLAIN ANALYZE`. */
import { ExecDetailsV2, TimeDetailV2, WriteDetail } from "../../engine/protocol/gen/kvrpcpb.ts";
import {
  APPLY,
  LATCH,
  LOCK,
  QUEUE,
  READ,
  READ_INDEX,
  REPLICATION,
  SYNC,
  THROTTLE,
  type Trace,
} from "./trace.ts";

const nanos = (ms: number): number => Math.round(ms * 1e6);

/**
 * `rutile/client` reads no times, so it gets them only if its request asks for them. That saves
 * both sides their encoding.
 */
export function wantsTimes({ timed, carrier, request }: Trace): boolean {
  if (!timed.hasDetails || carrier === undefined) return false;
  const { agent = "" } = carrier as { readonly agent?: string | undefined };
  return !agent.startsWith("rutile") || request.context?.recordTimeStat === true;
}

/** Returns a copy, because the engine may use `response` again. Its own figures are kept. */
export function withTimes(
  response: { readonly execDetailsV2?: ExecDetailsV2 },
  trace: Trace,
): object {
  const { ms } = trace;
  const known = response.execDetailsV2;
  const isRead = trace.timed.kind === "read";
  const waitNs = isRead ? nanos(ms[QUEUE]! + ms[READ_INDEX]!) : 0;
  const execDetailsV2 = ExecDetailsV2.make({
    scanDetailV2: known?.scanDetailV2,
    writeDetail: isRead ? undefined : writeDetailOf(ms),
    timeDetailV2: TimeDetailV2.make({
      waitWallTimeNs: waitNs + (known?.timeDetailV2?.waitWallTimeNs ?? 0),
      processWallTimeNs: known?.timeDetailV2?.processWallTimeNs ?? 0,
      kvReadWallTimeNs: isRead ? nanos(ms[READ]!) : 0,
      totalRpcWallTimeNs: nanos(trace.totalMs),
    }),
  });
  return { ...response, execDetailsV2 };
}

/** As in TiKV, the times of the log's write and of its commit both count from the proposal. */
const writeDetailOf = (ms: readonly number[]): WriteDetail =>
  WriteDetail.make({
    storeBatchWaitNanos: nanos(ms[QUEUE]!),
    throttleNanos: nanos(ms[THROTTLE]!),
    latchWaitNanos: nanos(ms[LATCH]!),
    pessimisticLockWaitNanos: nanos(ms[LOCK]!),
    processNanos: nanos(ms[READ]!),
    persistLogNanos: nanos(ms[SYNC]!),
    raftDbSyncLogNanos: nanos(ms[SYNC]!),
    commitLogNanos: nanos(ms[SYNC]! + ms[REPLICATION]!),
    applyLogNanos: nanos(ms[APPLY]!),
  });
