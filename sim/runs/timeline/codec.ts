/**
 * A timeline as bytes: one msgpack value. Columns of times that only grow are written as
 * differences, which are small numbers and take a third of the bytes.
 */
import { Decoder, Encoder } from "@msgpack/msgpack";
import { type Timeline, TIMELINE_VERSION } from "./timeline.ts";

export type DecodedTimeline =
  | { readonly ok: true; readonly timeline: Timeline }
  | { readonly ok: false; readonly reason: string };

export const encodeTimeline = (timeline: Timeline): Uint8Array =>
  new Encoder({ ignoreUndefined: true, initialBufferSize: 1 << 20 }).encode(
    withTimes(timeline, differences),
  );

/** Reads a timeline of this version. */
export function decodeTimeline(bytes: Uint8Array): DecodedTimeline {
  let value: unknown;
  try {
    value = new Decoder().decode(bytes);
  } catch (error) {
    return { ok: false, reason: error instanceof Error ? error.message : String(error) };
  }
  if (typeof value !== "object" || value === null) return { ok: false, reason: "not a timeline" };
  const { version } = value as Partial<Timeline>;
  if (version !== TIMELINE_VERSION) {
    return {
      ok: false,
      reason: `a timeline of version ${String(version)}, not ${TIMELINE_VERSION}`,
    };
  }
  return { ok: true, timeline: withTimes(value as Timeline, sums) };
}

/** The timeline with its growing columns rewritten. */
function withTimes(timeline: Timeline, rewrite: (column: readonly number[]) => number[]): Timeline {
  return {
    ...timeline,
    messages: { ...timeline.messages, sentUs: rewrite(timeline.messages.sentUs) },
    calls: {
      ...timeline.calls,
      id: rewrite(timeline.calls.id),
      beginUs: rewrite(timeline.calls.beginUs),
    },
    operations: { ...timeline.operations, beginUs: rewrite(timeline.operations.beginUs) },
    statuses: { ...timeline.statuses, timeUs: rewrite(timeline.statuses.timeUs) },
    states: { ...timeline.states, timeUs: rewrite(timeline.states.timeUs) },
    clocks: { ...timeline.clocks, timeUs: rewrite(timeline.clocks.timeUs) },
  };
}

const differences = (column: readonly number[]): number[] =>
  column.map((value, i) => value - (column[i - 1] ?? 0));

function sums(column: readonly number[]): number[] {
  let sum = 0;
  return column.map((difference) => (sum += difference));
}
