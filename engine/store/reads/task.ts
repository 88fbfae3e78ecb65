/** One read in progress. To add a resumable method, give it a slice function and a way to join. */
import { assert } from "../../base/assert.ts";
import type { Ticket } from "../../base/ids.ts";
import type { KeyRange } from "../../base/range.ts";
import type { Job } from "../../coprocessor/job.ts";
import { isMvccRead, type MvccRead } from "../../mvcc/calls.ts";
import type { Region } from "../../protocol/gen/metapb.ts";
import { isFromTidb } from "../../protocol/request-source.ts";
import type { TikvReply } from "../../protocol/services.ts";
import { columnFamily, type RawRead } from "../../raw/request.ts";
import { regionErrorReply, replyTooLarge } from "../../region/errors.ts";
import type { TableReader } from "../../storage/lsm/memtable/stack.ts";
import { ENTRY_WORK, ReadBudget, type TombstoneRuns } from "../../storage/read-budget.ts";
import type { ColumnFamily } from "../../storage/types.ts";
import type { ReadConfig, StoreEffect } from "../types.ts";
import { inspectedFamily, mvccSlice } from "./mvcc-slices.ts";
import { forRawKeySearch } from "./raw-key-search.ts";
import { rawSlice } from "./raw-slices.ts";
import { isFailure, joinFragments, replyBytes, type ReplyFragments } from "./replies.ts";
import type { Position } from "./slice.ts";
import { budgetedView, type RegionSnapshot } from "./snapshot.ts";
import { stackView } from "../../storage/lsm/reading/view.ts";

export interface ReadTask {
  readonly ticket: Ticket;
  readonly call: RawRead | MvccRead;
  readonly region: Region;
  readonly snapshot: RegionSnapshot;
  /** Monotonic times. `startedAt` is that of the first slice, once the task has been suspended. */
  readonly queuedAt: number;
  readonly startedAt: number | undefined;
  readonly deadlineAt: number;
  readonly slices: number;
  readonly at: Position;
  readonly skipped: TombstoneRuns | undefined;
  readonly fragments: ReplyFragments | undefined;
  /** Size of `fragments`, or the memory of the job. */
  readonly bytes: number;
  /** True if it asks for few keys, but a slice has shown that its reply is large. */
  readonly isLarge?: boolean;
  /** The work that a backup's data file has taken so far. */
  readonly fileWork?: number;
  /** A coprocessor request, and the monotonic time of its first slice. */
  readonly running?: { readonly job: Job; readonly since: number };
}

export type TaskStep = { readonly emptyRanges?: readonly KeyRange[] } & (
  | {
      readonly type: "done";
      readonly work: number;
      readonly reply: TikvReply;
      /** The reply refuses a read that would succeed in regions of at most this size. */
      readonly fittingBytes?: number | undefined;
      readonly log?: Extract<StoreEffect, { readonly type: "log" }>;
    }
  | {
      readonly type: "suspended";
      readonly work: number;
      readonly task: ReadTask;
      /** The slice has ended at a pending block, and what it has read before is valid. */
      readonly keepsProgress?: boolean;
    }
);

export const isMvcc = (call: ReadTask["call"]): call is MvccRead => isMvccRead(call.method);

/** Does about `sliceWork` of the task. */
export function runTask(task: ReadTask, tables: TableReader, config: ReadConfig): TaskStep {
  const { call, snapshot } = forRawKeySearch(task);
  assert(call.method !== "Coprocessor", "coprocessor requests run as jobs");
  let { at, skipped, fragments, bytes } = task;
  let work = 0;
  const emptyRanges: KeyRange[] = [];
  while (work < config.sliceWork) {
    const budget = new ReadBudget(config.sliceWork, scanFamilyOf(call, at), skipped);
    const input = { snapshot, view: budgetedView(snapshot, tables, budget), budget, at };
    const slice = isMvcc(call)
      ? mvccSlice(call, input)
      : rawSlice(call, input, stackView(snapshot.stack, tables));
    const { fragment, next } = slice;
    if (slice.emptyRanges !== undefined) emptyRanges.push(...slice.emptyRanges);
    work += Math.max(budget.used, ENTRY_WORK);
    if (fragment !== undefined) {
      const isWhole = (next === undefined && fragments === undefined) || isFailure(fragment);
      if (isWhole) return { type: "done", work, reply: fragment, emptyRanges };
      fragments = { fragment, earlier: fragments };
      bytes += replyBytes(fragment);
      const limit = replyLimitOf(call, config);
      if (isPageFull(call, bytes, config) || (next === undefined && bytes <= limit)) {
        return {
          type: "done",
          work,
          reply: joinFragments(fragments, next !== undefined),
          emptyRanges,
        };
      }
      // TiKV's clients take a short reply for the end of the region, so it cannot be cut.
      if (bytes > limit) {
        const reply = regionErrorReply(call.method, replyTooLarge(task.region.id, bytes, limit));
        return { type: "done", work, reply, fittingBytes: maySplitFor(call) ? limit : undefined };
      }
    }
    at = next ?? at;
    ({ skipped } = budget);
  }
  return { type: "suspended", work, task: { ...task, at, skipped, fragments, bytes }, emptyRanges };
}

export const isScan = ({ method }: ReadTask["call"]): boolean =>
  method === "RawScan" || method === "RawBatchScan" || method === "KvScan";

/** A program can ask for fewer keys at once, but TiDB fails the statement. */
const maySplitFor = (call: ReadTask["call"]): boolean =>
  isScan(call) || (call.method === "KvBatchGet" && isFromTidb(call.request));

/** A client chooses the keys of other reads, but cannot know how much a range holds. */
export const replyLimitOf = (call: ReadTask["call"], config: ReadConfig): number =>
  isScan(call) ? (config.scanBytes ?? config.replyBytes) : config.replyBytes;

function isPageFull(
  { method, request }: ReadTask["call"],
  bytes: number,
  config: ReadConfig,
): boolean {
  if (method !== "RawScan" && method !== "KvScan") return false;
  return request.pageBytes > 0 && bytes >= Math.min(request.pageBytes, config.replyBytes);
}

function scanFamilyOf(call: ReadTask["call"], at: Position): ColumnFamily | undefined {
  switch (call.method) {
    case "RawScan":
    case "RawBatchScan":
      return columnFamily(call.request.cf);
    case "RawChecksum":
      return "default";
    case "KvScan":
    case "KvScanLock":
      return "lock";
    case "MvccGetByKey":
    case "MvccGetByStartTs":
      return inspectedFamily(at);
    default:
      return undefined;
  }
}
