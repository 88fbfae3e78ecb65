/** Named timers for periodic work, and scans that continue over several steps. */
import type { Key } from "../../base/bytes.ts";
import * as idMap from "../../base/id-map.ts";
import type { IdMap } from "../../base/id-map.ts";
import type { LogEffect } from "../../base/log.ts";
import * as tree from "../../base/tree.ts";
import type { Tree } from "../../base/tree.ts";
import { type BaseContext, type Draft, log } from "./context.ts";

export interface TimerState {
  /** Monotonic deadlines, by name. */
  readonly timers: Tree<number>;
  /** Where bounded scans continue, by the name of the scan. */
  readonly cursors: Tree<number>;
}

export interface TimerContext extends BaseContext {
  readonly scheduling: Draft<TimerState>;
}

const WARNING_INTERVAL_MS = 60_000;

export function isDue({ scheduling, now }: TimerContext, timer: string): boolean {
  const atMs = tree.get(scheduling.timers, timer as Key);
  return atMs === undefined || now.monotonicMs >= atMs;
}

export function setTimer(context: TimerContext, timer: string, afterMs: number): void {
  const { timers } = context.scheduling;
  context.scheduling.timers = tree.set(timers, timer as Key, context.now.monotonicMs + afterMs);
}

/**
 * Visits up to `limit` values of `source` from where the scan `name` last stopped, or until `visit`
 * returns true. Returns whether the scan has reached the end; it then starts again.
 */
export function continueScan<V>(
  context: TimerContext,
  name: string,
  source: IdMap<V>,
  limit: number,
  visit: (value: V) => boolean,
): boolean {
  let left = limit;
  const from = tree.get(context.scheduling.cursors, name as Key) ?? 0;
  const next = idMap.findId(source, from, (value) => {
    if (left === 0) return true;
    left = visit(value) ? 0 : left - 1;
    return false;
  });
  const { cursors } = context.scheduling;
  context.scheduling.cursors =
    next === undefined ? tree.remove(cursors, name as Key) : tree.set(cursors, name as Key, next);
  return next === undefined;
}

/** Logs `message` at most once a minute. It must be a constant, because it names a timer. */
export function warnRarely(
  context: TimerContext,
  message: string,
  fields: LogEffect["fields"],
): void {
  if (!isDue(context, message)) return;
  setTimer(context, message, WARNING_INTERVAL_MS);
  log(context, "warn", message, fields);
}
