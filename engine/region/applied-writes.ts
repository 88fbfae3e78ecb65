/**
 * A region's record of the raw writes that it has applied, so that a repeated one has no second
 * effect (docs/design/regions.md). It is replicated state: only entries change it.
 *
 *   record   [forgotten, period, [[slot, time], …]]
 */
import { assert } from "../base/assert.ts";
import * as idMap from "../base/id-map.ts";
import { expectCount, expectList, expectTuple } from "../base/wire.ts";
import type { WriteAttempt } from "../protocol/gen/errorpb.ts";

export const MAX_SLOTS = 4096;
/**
 * How many slots a full record keeps. Trimming a record sorts its slots, and the freed room makes
 * that rare.
 */
const KEPT_SLOTS = 3072;
/** A write is remembered at least this long, unless the record or its store is full. */
export const PERIOD_SECONDS = 600;

/** A record of this size is small beside its replica, and not worth an entry that shortens it. */
export const FEW_SLOTS = 16;

export interface AppliedWrites {
  /** By slot, the time of the last attempt that was applied. */
  readonly slots: idMap.IdMap<number>;
  /** The greatest time that was removed from `slots`. */
  readonly forgottenUs: number;
  /** The period of the last write. Old slots are removed when it changes. */
  readonly period: number;
}

/** Whether one of the `lost` attempts, or a later one in its slot, has taken effect. */
export function fateOf(
  record: AppliedWrites | undefined,
  lost: readonly WriteAttempt[],
): "applied" | "not_applied" | "forgotten" {
  if (record === undefined || lost.length === 0) return "not_applied";
  const { slots, forgottenUs } = record;
  if (lost.some(({ slot, timeUs }) => (idMap.get(slots, slot) ?? 0) >= timeUs)) return "applied";
  return lost.some(({ timeUs }) => timeUs <= forgottenUs) ? "forgotten" : "not_applied";
}

/** `nowSeconds` is the time in the attempt's log entry. */
export function withAttempt(
  record: AppliedWrites | undefined,
  { slot, timeUs }: WriteAttempt,
  nowSeconds: number,
): AppliedWrites {
  const period = Math.floor(nowSeconds / PERIOD_SECONDS);
  const slots = raise(record?.slots ?? idMap.empty(), slot, timeUs);
  const next = bounded({ slots, forgottenUs: record?.forgottenUs ?? 0, period });
  return period === record?.period ? next : forget(next, (nowSeconds - PERIOD_SECONDS) * 1e6);
}

export function mergedWrites(
  target: AppliedWrites | undefined,
  source: AppliedWrites | undefined,
): AppliedWrites | undefined {
  if (target === undefined || source === undefined) return target ?? source;
  let { slots } = target;
  for (const [slot, timeUs] of idMap.entries(source.slots)) slots = raise(slots, slot, timeUs);
  const forgottenUs = Math.max(target.forgottenUs, source.forgottenUs);
  return bounded({ slots, forgottenUs, period: target.period });
}

const raise = (slots: idMap.IdMap<number>, slot: number, timeUs: number): idMap.IdMap<number> =>
  idMap.set(slots, slot, Math.max(timeUs, idMap.get(slots, slot) ?? 0));

function bounded(record: AppliedWrites): AppliedWrites {
  if (record.slots.size <= MAX_SLOTS) return record;
  const left = forget(record, timeThatLeaves(record, KEPT_SLOTS));
  assert(left.slots.size <= KEPT_SLOTS, "a full record makes room");
  assert(left.forgottenUs >= record.forgottenUs, "a record remembers how much it has forgotten");
  return left;
}

/** Forgetting up to this time leaves at most `count` slots. The record must have more. */
export const timeThatLeaves = ({ slots }: AppliedWrites, count: number): number =>
  idMap.values(slots).sort((a, b) => b - a)[count]!;

/** What a record counts against the limit of its store (`record-limit.ts`). */
export const countedSlots = (record: AppliedWrites | undefined): number =>
  record !== undefined && record.slots.size > FEW_SLOTS ? record.slots.size : 0;

export function forget(record: AppliedWrites, untilUs: number): AppliedWrites {
  const slots = idMap.edit(record.slots);
  let { forgottenUs } = record;
  for (const [slot, timeUs] of idMap.entries(record.slots)) {
    if (timeUs > untilUs) continue;
    slots.remove(slot);
    forgottenUs = Math.max(forgottenUs, timeUs);
  }
  return { slots: slots.done(), forgottenUs, period: record.period };
}

/** The last fields of a tuple: the optional one `before`, and then the record if there is one. */
export const withWritesField = (
  before: readonly unknown[],
  record: AppliedWrites | undefined,
): readonly unknown[] =>
  record === undefined
    ? before
    : [before[0], [record.forgottenUs, record.period, [...idMap.entries(record.slots)]]];

export function readAppliedWrites(value: unknown): AppliedWrites | undefined {
  if (value === undefined) return undefined;
  const [forgottenUs, period, list] = expectTuple(value, 3, "applied writes");
  const slots = idMap.edit(idMap.empty<number>());
  for (const [slot, timeUs] of expectList(list, (one) => expectTuple(one, 2, "slot"), "slots"))
    slots.set(expectCount(slot, "slot"), expectCount(timeUs, "time"));
  return {
    slots: slots.done(),
    forgottenUs: expectCount(forgottenUs, "forgotten time"),
    period: expectCount(period, "period"),
  };
}
