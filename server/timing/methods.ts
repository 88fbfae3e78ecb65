/** How the time of each of a store's methods is counted and reported. */
import type { TikvCall } from "../../engine/protocol/services.ts";

export interface TimedMethod {
  /** A `command` is a transactional write, which passes the scheduler and its latches. */
  readonly kind: "read" | "command" | "raw_write" | "other";
  /** Whether its response has the field `exec_details_v2`. */
  readonly hasDetails: boolean;
  /** TiKV's label for it in the metrics of storage commands. */
  readonly label: string | undefined;
}

const read = (label?: string, hasDetails = false): TimedMethod => ({
  kind: "read",
  hasDetails,
  label,
});
const command = (label: string, hasDetails = true): TimedMethod => ({
  kind: "command",
  hasDetails,
  label,
});
const rawWrite = (label: string): TimedMethod => ({ kind: "raw_write", hasDetails: false, label });

const OTHER: TimedMethod = { kind: "other", hasDetails: false, label: undefined };

export const TIMED_METHODS: ReadonlyMap<string, TimedMethod> = new Map(
  Object.entries({
    KvGet: read("get", true),
    KvBatchGet: read("batch_get", true),
    KvBufferBatchGet: read("buffer_batch_get", true),
    KvScan: read("scan"),
    KvScanLock: read("scan_lock", true),
    Coprocessor: read(undefined, true),
    MvccGetByKey: read("key_mvcc"),
    MvccGetByStartTs: read("start_ts_mvcc"),
    KvPrewrite: command("prewrite"),
    KvPessimisticLock: command("acquire_pessimistic_lock"),
    KvCommit: command("commit"),
    KvBatchRollback: command("rollback"),
    KVPessimisticRollback: command("pessimistic_rollback"),
    KvTxnHeartBeat: command("txn_heart_beat"),
    KvCheckTxnStatus: command("check_txn_status"),
    KvCheckSecondaryLocks: command("check_secondary_locks"),
    KvResolveLock: command("resolve_lock"),
    KvFlush: command("flush"),
    KvCleanup: command("cleanup", false),
    KvDeleteRange: command("delete_range", false),
    KvPrepareFlashbackToVersion: command("flashback_to_version_rollback_lock", false),
    KvFlashbackToVersion: command("flashback_to_version_write", false),
    RawGet: read("raw_get"),
    RawBatchGet: read("raw_batch_get"),
    RawScan: read("raw_scan"),
    RawBatchScan: read("raw_batch_scan"),
    RawGetKeyTTL: read("raw_get_key_ttl"),
    RawChecksum: read("raw_checksum"),
    RawPut: rawWrite("raw_put"),
    RawBatchPut: rawWrite("raw_batch_put"),
    RawDelete: rawWrite("raw_delete"),
    RawBatchDelete: rawWrite("raw_batch_delete"),
    RawDeleteRange: rawWrite("raw_delete_range"),
    RawCompareAndSwap: rawWrite("raw_compare_and_swap"),
  } satisfies Partial<Record<TikvCall["method"], TimedMethod>>),
);

export const timedMethod = (method: string): TimedMethod => TIMED_METHODS.get(method) ?? OTHER;
