/** View state (window, filters, selection) and its URL encoding. */
import type { Timeline, TimelineViolation } from "../../sim/runs/timeline/timeline.ts";

export type Choice =
  | { readonly type: "arrow" | "bar" | "fault" | "role" | "line"; readonly index: number }
  | { readonly type: "moment"; readonly node: number; readonly timeUs: number };

/** Mutable: one for the page. */
export interface View {
  beginUs: number;
  endUs: number;
  /** Pixels that lanes are scrolled by. */
  scroll: number;
  /** -2 shows all groups. */
  group: number;
  node: number;
  /** Nodes without a lane. */
  readonly idle: ReadonlySet<number>;
  /** By group, the number of its colour: in the order in which they were met. */
  readonly colours: Map<number, number>;
  /** Types of messages that are not shown, by name: each timeline has its own numbers for them. */
  readonly hidden: Set<string>;
  pastOnly: boolean;
  search: string;
  choice: Choice | undefined;
  /** Which messages the filters let through, and for which filters that is so (`arrows.ts`). */
  sieve: { readonly filters: string; readonly shown: Uint8Array } | undefined;
}

export const ALL = -2;
/** The narrowest window. */
const LEAST_US = 200;

export const viewOf = (timeline: Timeline, idle: ReadonlySet<number> = new Set()): View => ({
  beginUs: 0,
  endUs: wholeUs(timeline),
  scroll: 0,
  group: ALL,
  node: ALL,
  idle,
  colours: new Map([...new Set([0, ...timeline.states.group])].map((group, i) => [group, i])),
  hidden: new Set(),
  pastOnly: false,
  search: "",
  choice: undefined,
  sieve: undefined,
});

/** The run's length plus room for the last labels. */
export const wholeUs = ({ endUs }: Timeline): number => Math.max(endUs * 1.05, LEAST_US);

/** The number of a group's colour. Groups that come later take the next ones. */
export function colourOf({ colours }: View, group: number): number {
  const known = colours.get(group);
  if (known !== undefined) return known;
  colours.set(group, colours.size);
  return colours.size - 1;
}

/** Shows `[beginUs, endUs]`, clamped to the timeline and the zoom limits. */
export function show(view: View, timeline: Timeline, beginUs: number, endUs: number): void {
  const whole = wholeUs(timeline);
  const length = Math.min(Math.max(endUs - beginUs, LEAST_US), whole);
  const middle = (beginUs + endUs) / 2;
  view.beginUs = Math.max(-0.01 * whole, Math.min(middle - length / 2, whole - length));
  view.endUs = view.beginUs + length;
}

/** Zooms by `factor` (below 1 is closer) around `atUs`, which stays where it is. */
export function zoom(view: View, timeline: Timeline, factor: number, atUs: number): void {
  show(view, timeline, atUs - (atUs - view.beginUs) * factor, atUs + (view.endUs - atUs) * factor);
}

/** Brings `timeUs` to the middle; from far away also closer. */
export function goTo(
  view: View,
  timeline: Timeline,
  timeUs: number,
  atMostUs: number = Infinity,
): void {
  const length = Math.min(view.endUs - view.beginUs, atMostUs);
  show(view, timeline, timeUs - length / 2, timeUs + length / 2);
}

/**
 * The window length that shows the violation's latest operation and those overlapping it; undefined
 * if it has none.
 */
export function lengthBefore({ timeUs, operations }: TimelineViolation): number | undefined {
  if (operations.length === 0) return undefined;
  const latestUs = Math.max(...operations.map(({ beginUs }) => beginUs));
  const last = operations.filter(({ endUs }) => endUs >= latestUs);
  return Math.max(20_000, (timeUs - Math.min(...last.map(({ beginUs }) => beginUs))) * 1.5);
}

/** The URL fragment. */
export function addressOf(view: View): string {
  const fields = new URLSearchParams();
  fields.set("t", `${Math.round(view.beginUs)}-${Math.round(view.endUs)}`);
  if (view.group !== ALL) fields.set("group", String(view.group));
  if (view.node !== ALL) fields.set("node", String(view.node));
  if (view.search !== "") fields.set("search", view.search);
  if (view.pastOnly) fields.set("past", "1");
  const { choice } = view;
  if (choice?.type === "moment") fields.set("at", `${choice.node}-${Math.round(choice.timeUs)}`);
  else if (choice !== undefined) fields.set("choice", `${choice.type}-${choice.index}`);
  return fields.toString();
}

/** Applies a URL fragment, ignoring invalid parts. */
export function takeAddress(view: View, timeline: Timeline, address: string): void {
  const fields = new URLSearchParams(address);
  const window = /^(-?\d+)-(\d+)$/.exec(fields.get("t") ?? "");
  if (window !== null) show(view, timeline, Number(window[1]), Number(window[2]));
  const number = (name: string): number => {
    const text = fields.get(name) ?? "";
    return /^\d+$/.test(text) ? Number(text) : ALL;
  };
  view.group = number("group");
  view.node = number("node");
  view.search = fields.get("search") ?? "";
  view.pastOnly = fields.get("past") === "1";
  const choice = /^(arrow|bar|fault|role|line)-(\d+)$/.exec(fields.get("choice") ?? "");
  const moment = /^(\d+)-(\d+)$/.exec(fields.get("at") ?? "");
  if (choice !== null) {
    view.choice = { type: choice[1] as "arrow", index: Number(choice[2]) };
  } else if (moment !== null) {
    view.choice = { type: "moment", node: Number(moment[1]), timeUs: Number(moment[2]) };
  }
}
