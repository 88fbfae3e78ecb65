/** Requests that work on many regions over several steps, and what scattering has placed. */
import type { Key } from "../../../base/bytes.ts";
import type { Ticket } from "../../../base/ids.ts";
import type { Tree } from "../../../base/tree.ts";
import type { PlacementEffect } from "../../types.ts";
import type { ClusterContext, ViewState } from "../cluster/view.ts";
import type { Draft } from "../context.ts";
import type { FilterState } from "../filters/filters.ts";
import type { OperatorState } from "../operators/state.ts";

export interface JobState {
  /** By group, least recently used first: what scattering has placed on each store. */
  readonly scattered: ReadonlyMap<string, Tree<ScatterCount>>;
  readonly splitJobs: readonly SplitJob[];
  readonly bulkJobs: readonly BulkJob[];
}

/** Jobs answer their callers, so they may have any effect. */
export interface JobContext extends ClusterContext {
  readonly effects: PlacementEffect[];
  readonly scheduling: ViewState & OperatorState & FilterState & Draft<JobState>;
}

export interface ScatterCount {
  readonly peers: number;
  readonly leaders: number;
}

export interface SplitRequest {
  readonly caller: "SplitRegions" | "SplitAndScatterRegions" | "admin";
  readonly keys: readonly Key[];
  /** The scatter group. */
  readonly group: string;
}

/** `keys` are those that remain, in ascending order. */
export interface SplitJob extends SplitRequest {
  readonly ticket: Ticket;
  readonly deadlineMs: number;
  /** The regions that start at the finished keys. */
  readonly regions: readonly number[];
  readonly scattered: number;
}

export type BulkRequest = {
  readonly caller: "ScatterRegion" | "admin";
  readonly regions: readonly number[];
} & (
  | { readonly type: "scatter"; readonly group: string; readonly skipStoreLimit: boolean }
  | { readonly type: "cancel" }
);

export interface BulkJob {
  readonly ticket: Ticket;
  readonly request: BulkRequest;
  /** How many of the regions are done. */
  readonly done: number;
  readonly failed: readonly number[];
  /** The error of the first region that has failed. */
  readonly problem: string | undefined;
}
