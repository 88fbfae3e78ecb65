/** An application's commits: a mark on the lane of its process, and the keys above it. */
import { firstOf } from "../../sim/base/collections.ts";
import type { Timeline } from "../../sim/runs/timeline/timeline.ts";
import { LabelRows } from "./labels.ts";
import { lineY, timeX } from "./lanes.ts";
import type { Painting } from "./paint.ts";

export interface Commit {
  readonly node: number;
  /** When the process learned the outcome. */
  readonly timeUs: number;
  readonly outcome: "succeeded" | "failed" | "undetermined";
  readonly keys: string;
  /** Set if an unanswered call names one of its keys. */
  readonly isRelated?: true;
}

/** A line of the log (`sim/frontends/proptest/story.ts`). */
const LINE = /^(.+?): commit of (.*?) (?:has (succeeded$|failed(?= \())|is (undetermined):)/s;
const UNANSWERED = /: no answer from .*? to \w+ of (.*)$/s;
const ROW_HEIGHT = 13;
const MAX_LABEL_LENGTH = 60;
const RADIUS = 4;
/** Room for the number of commits nearby that have no label. */
const COUNT_WIDTH = 34;

const keysIn = (list: string): readonly string[] => list.replace(/ and \d+ more$/, "").split(", ");

export function commitsOf({ lines, nodes }: Timeline): readonly Commit[] {
  const unanswered = new Set(lines.flatMap(({ text }) => keysIn(UNANSWERED.exec(text)?.[1] ?? "")));
  return lines.flatMap(({ timeUs, text }) => {
    const [, process, keys = "", known, unknown] = LINE.exec(text) ?? [];
    const node = nodes.findIndex(({ name, isApplication }) => isApplication && name === process);
    const outcome = (known ?? unknown) as Commit["outcome"];
    if (node < 0) return [];
    const isRelated = keysIn(keys).some((key) => unanswered.has(key));
    return { node, timeUs, outcome, keys, ...(isRelated && { isRelated }) };
  });
}

export interface CommitLabel {
  readonly commit: Commit;
  readonly text: string;
  readonly left: number;
  readonly width: number;
  readonly row: number;
  /** Commits without a label, to which this one is the nearest. */
  others: number;
}

export interface Room {
  readonly xOf: (commit: Commit) => number;
  readonly widthOf: (text: string) => number;
  readonly right: number;
  readonly rows: number;
}

/** Lower comes first: what a program may have mishandled. */
const rankOf = ({ outcome, isRelated }: Commit): number =>
  outcome === "undetermined" ? 0 : (isRelated ? 1 : 3) + (outcome === "failed" ? 1 : 0);

/** The labels of one lane's commits. Each commit has a label, or is counted in one. */
export function labelsOf(commits: readonly Commit[], room: Room): readonly CommitLabel[] {
  const rows = new LabelRows(room.rows);
  const labels: CommitLabel[] = [];
  const omitted: Commit[] = [];
  for (const commit of commits.toSorted((a, b) => rankOf(a) - rankOf(b))) {
    const { outcome, keys } = commit;
    const named = keys.length > MAX_LABEL_LENGTH ? `${keys.slice(0, MAX_LABEL_LENGTH)}…` : keys;
    const text = `${outcome === "succeeded" ? "commit" : outcome} ${named}`;
    const width = room.widthOf(text) + COUNT_WIDTH;
    const left = Math.min(room.xOf(commit), room.right - width);
    const row = rows.place({ left, width });
    if (row === undefined) omitted.push(commit);
    else labels.push({ commit, text, left, width, row, others: 0 });
  }
  for (const { timeUs } of omitted) {
    const distance = ({ commit }: CommitLabel): number => Math.abs(commit.timeUs - timeUs);
    labels.reduce((best, one) => (distance(one) < distance(best) ? one : best)).others += 1;
  }
  return labels;
}

export function paintCommits({ context, pen, scene: { commits }, view, layout }: Painting): void {
  const colours = { succeeded: pen.call, failed: pen.vote, undetermined: pen.bad };
  const at = (timeUs: number): number =>
    firstOf(commits.length, (index) => (commits[index] as Commit).timeUs > timeUs);
  const visible = commits.slice(at(view.beginUs), at(view.endUs));
  const xOf = ({ timeUs }: Commit): number => timeX(layout, view, timeUs);
  const widthOf = (text: string): number => context.measureText(text).width + 4;
  context.font = pen.small;
  for (const node of new Set(visible.map((commit) => commit.node))) {
    const own = visible.filter((commit) => commit.node === node);
    const y = lineY(layout, view, node);
    const lastX = new Map<string, number>();
    for (const commit of own) {
      if (xOf(commit) - (lastX.get(commit.outcome) ?? -Infinity) < RADIUS) continue;
      lastX.set(commit.outcome, xOf(commit));
      context.fillStyle = colours[commit.outcome];
      context.beginPath();
      context.arc(xOf(commit), y, RADIUS, 0, 2 * Math.PI);
      context.fill();
    }
    // The upper third is for the bars of operations.
    const rows = Math.max(1, Math.floor((0.66 * (layout.middle[node] as number)) / ROW_HEIGHT));
    const labels = labelsOf(own, { xOf, widthOf, right: layout.width, rows });
    const topOf = (row: number): number => y - RADIUS - (row + 1) * ROW_HEIGHT;
    for (const { commit, row } of labels) {
      context.fillStyle = colours[commit.outcome];
      context.fillRect(xOf(commit), topOf(row), 1, y - topOf(row));
    }
    // Painted last, so that no stem crosses a label.
    for (const { commit, text, left, row, others } of labels) {
      const whole = others > 0 ? `${text} +${others}` : text;
      context.fillStyle = pen.ground;
      context.fillRect(left + 1, topOf(row), widthOf(whole), ROW_HEIGHT);
      context.fillStyle = colours[commit.outcome];
      context.fillText(whole, left + 3, topOf(row) + ROW_HEIGHT - 3);
    }
  }
}
