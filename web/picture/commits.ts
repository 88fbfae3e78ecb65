/** An application's commits: a mark on the lane of its process, and the keys above it. */
import { firstOf } from "../../sim/runs/timeline/table.ts";
import type { Timeline } from "../../sim/runs/timeline/timeline.ts";
import { lineY, timeX } from "./lanes.ts";
import type { Painting } from "./paint.ts";

export interface Commit {
  readonly node: number;
  /** When the process learned the outcome. */
  readonly timeUs: number;
  readonly outcome: "succeeded" | "failed" | "undetermined";
  readonly keys: string;
}

/** A line of the log (`sim/frontends/simulation/story.ts`). */
const LINE = /^(.+?): commit of (.*?) (?:has (succeeded$|failed(?= \())|is (undetermined):)/s;
const ROW_HEIGHT = 13;
const MAX_LABEL_LENGTH = 60;
const RADIUS = 4;

export function commitsOf({ lines, nodes }: Timeline): readonly Commit[] {
  return lines.flatMap(({ timeUs, text }) => {
    const [, process, keys = "", known, unknown] = LINE.exec(text) ?? [];
    const node = nodes.findIndex(({ name, isApplication }) => isApplication && name === process);
    const outcome = (known ?? unknown) as Commit["outcome"];
    return node < 0 ? [] : { node, timeUs, outcome, keys };
  });
}

/** A label is left out if no row above its lane's line has room for it. */
export function paintCommits({ context, pen, scene: { commits }, view, layout }: Painting): void {
  const colours = { succeeded: pen.call, failed: pen.vote, undetermined: pen.bad };
  const at = (timeUs: number): number =>
    firstOf(commits.length, (index) => (commits[index] as Commit).timeUs > timeUs);
  const lastX = new Map<string, number>();
  /** By node and row: where the last label ends. */
  const ends = layout.top.map((): number[] => []);
  context.font = pen.small;
  /** Painted last, so that no stem crosses a label. */
  const labels: (readonly [text: string, colour: string, left: number, top: number])[] = [];
  for (const { node, timeUs, outcome, keys } of commits.slice(at(view.beginUs), at(view.endUs))) {
    const [x, y] = [timeX(layout, view, timeUs), lineY(layout, view, node)];
    if (x - (lastX.get(`${node} ${outcome}`) ?? -Infinity) >= RADIUS) {
      lastX.set(`${node} ${outcome}`, x);
      context.fillStyle = colours[outcome];
      context.beginPath();
      context.arc(x, y, RADIUS, 0, 2 * Math.PI);
      context.fill();
    }
    const named = keys.length > MAX_LABEL_LENGTH ? `${keys.slice(0, MAX_LABEL_LENGTH)}…` : keys;
    const label = `${outcome === "succeeded" ? "commit" : outcome} ${named}`;
    const width = context.measureText(label).width + 8;
    const left = Math.min(x, layout.width - width);
    // The upper third is for the bars of operations.
    const rows = Math.max(1, Math.floor((0.66 * (layout.middle[node] as number)) / ROW_HEIGHT));
    const taken = ends[node] as number[];
    const free = taken.findIndex((end) => end < left);
    const row = free < 0 ? taken.length : free;
    if (row >= rows) continue;
    taken[row] = left + width;
    const top = y - RADIUS - (row + 1) * ROW_HEIGHT;
    context.fillStyle = colours[outcome];
    context.fillRect(x, top, 1, y - top);
    labels.push([label, colours[outcome], left, top]);
  }
  for (const [text, colour, left, top] of labels) {
    context.fillStyle = pen.ground;
    context.fillRect(left + 1, top, context.measureText(text).width + 4, ROW_HEIGHT);
    context.fillStyle = colour;
    context.fillText(text, left + 3, top + ROW_HEIGHT - 3);
  }
}
