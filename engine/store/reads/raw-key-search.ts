/**
 * A `RawScan` with `skip_transactional`, by which a backup looks for raw keys that it leaves out.
 */
import { columnFamily } from "../../raw/request.ts";
import { versionOf } from "../../storage/lsm/version.ts";
import type { ReadTask } from "./task.ts";
import { overlapping } from "../../storage/lsm/run.ts";

type Read = Pick<ReadTask, "call" | "snapshot">;

/**
 * If no table of the region has raw keys, the scan reads only the memtables. Otherwise it skips
 * nothing, so that its limit bounds its work. Any other read is returned as it is.
 */
export function forRawKeySearch(read: Read): Read {
  const { call, snapshot } = read;
  if (call.method !== "RawScan" || !call.request.skipTransactional) return read;
  const { stack, bounds } = snapshot;
  const hasRawKeys = stack.version.levels[columnFamily(call.request.cf) ?? "default"]
    .flatMap((run, level) => (level === 0 ? run : overlapping(run, bounds)))
    .some(({ summary }) => summary?.hasRawKeys ?? true);
  return hasRawKeys
    ? { call: { ...call, request: { ...call.request, skipTransactional: false } }, snapshot }
    : { call, snapshot: { ...snapshot, stack: { ...stack, version: versionOf({}) } } };
}
