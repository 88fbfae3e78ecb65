/** Draws the scene: lanes, bands, bars, clocks, the past of the violation, and what is around. */
import { firstAt } from "../../sim/runs/timeline/table.ts";
import type { Pen } from "./pen.ts";
import type { Bar, Scene } from "./scene.ts";
import { ASTRAY_US, offText } from "./scene.ts";
import { paintArrows } from "./arrows.ts";
import { paintCommits } from "./commits.ts";
import { paintDowntime, paintSkipped } from "./rehearsal.ts";
import { shortened } from "./labels.ts";
import { paintFoot, paintHead, paintLabels } from "./margins.ts";
import {
  bandOf,
  clockBox,
  FOOT_HEIGHT,
  HEAD_HEIGHT,
  LABEL_WIDTH,
  type Layout,
  lineY,
  timeX,
  topY,
} from "./lanes.ts";
import { ALL, colourOf, type View } from "./view.ts";

export interface Painting {
  readonly context: CanvasRenderingContext2D;
  readonly pen: Pen;
  readonly scene: Scene;
  readonly view: View;
  readonly layout: Layout;
}

/** Redraws everything. Returns the number of visible messages. */
export function paint(painting: Painting): number {
  const { context, pen, layout } = painting;
  const { width, height } = layout;
  context.fillStyle = pen.ground;
  context.fillRect(0, 0, width, height);
  context.save();
  context.beginPath();
  context.rect(0, HEAD_HEIGHT, width, height - HEAD_HEIGHT - FOOT_HEIGHT);
  context.clip();
  paintLanes(painting);
  context.beginPath();
  context.rect(LABEL_WIDTH, HEAD_HEIGHT, width, height);
  context.clip();
  paintSkipped(painting);
  paintStatuses(painting);
  const inSight = paintArrows(painting);
  paintRoles(painting);
  paintClocks(painting);
  paintBars(painting);
  paintCommits(painting);
  paintDowntime(painting);
  paintPast(painting);
  paintChoice(painting);
  context.restore();
  paintLabels(painting);
  paintHead(painting);
  paintFoot(painting);
  return inSight;
}

function paintLanes({ context, pen, view, layout }: Painting): void {
  layout.order.forEach((node, place) => {
    const y = topY(layout, view, node);
    context.fillStyle = place % 2 === 0 ? pen.lane : pen.ground;
    context.fillRect(0, y, layout.width, layout.high[node] as number);
    context.fillStyle = pen.line;
    context.fillRect(LABEL_WIDTH, lineY(layout, view, node), layout.width, 1);
  });
}

/**
 * Hatches a lane: densely while the process is down, sparsely while it is paused, and not at all
 * while the plan does not want it.
 */
function paintStatuses({ context, pen, scene, view, layout }: Painting): void {
  for (const { node, status, beginUs, endUs } of scene.statuses) {
    if (status === "up" || endUs < view.beginUs || beginUs > view.endUs) continue;
    const x = Math.max(LABEL_WIDTH, timeX(layout, view, beginUs));
    const width = Math.max(1.5, Math.min(layout.width, timeX(layout, view, endUs)) - x);
    const y = topY(layout, view, node);
    const high = layout.high[node] as number;
    context.fillStyle = pen.down;
    const isPlanned = status === "removed" || status === "not added";
    context.globalAlpha = status === "paused" || isPlanned ? 0.14 : 0.34;
    context.fillRect(x, y + 1, width, high - 2);
    context.globalAlpha = 1;
    context.save();
    context.beginPath();
    context.rect(x, y + 1, width, high - 2);
    context.clip();
    context.strokeStyle = pen.down;
    context.lineWidth = 1;
    context.beginPath();
    const gap = status === "paused" ? 16 : 8;
    const hatchedX = isPlanned ? -Infinity : x + width;
    for (let at = x - (x % gap) - high; at < hatchedX; at += gap) {
      if (status === "paused") {
        context.moveTo(at + high, y);
        context.lineTo(at + high, y + high);
      } else {
        context.moveTo(at, y + high);
        context.lineTo(at + high, y);
      }
    }
    context.stroke();
    context.restore();
    // The first rows are those of the run's first event.
    const isUnstarted = status === "down" && beginUs === scene.timeline.statuses.timeUs[0];
    if (width < (isUnstarted ? 72 : 44)) continue;
    context.fillStyle = pen.text;
    context.font = pen.small;
    context.fillText(isUnstarted ? "not started" : status, x + 4, y + high - 5);
  }
}

function paintRoles({ context, pen, scene, view, layout }: Painting): void {
  context.font = pen.small;
  for (const span of scene.roles) {
    const { group, role, term, beginUs, endUs } = span;
    if (beginUs > view.endUs) break;
    if (endUs < view.beginUs || (view.group !== ALL && group !== view.group)) continue;
    if (role === "follower" && view.group === ALL) continue;
    const x = Math.max(LABEL_WIDTH - 4, timeX(layout, view, beginUs));
    const width = Math.max(1.5, Math.min(layout.width + 4, timeX(layout, view, endUs)) - x);
    const [y, height] = bandOf(layout, scene, view, span);
    const colour = pen.groups[colourOf(view, group) % pen.groups.length] as string;
    const text = view.group === ALL ? `${nameOf(group)} t${term}` : `${role} t${term}`;
    const letters = Math.max(x, LABEL_WIDTH) - x + context.measureText(text).width + 8;
    // The last leader's label may extend past the end of the run.
    const isLast =
      role === "leader" && endUs === scene.timeline.endUs && layout.width - x > letters;
    const isTold = width > letters || isLast;
    context.fillStyle = role === "leader" ? colour : pen.soft;
    context.globalAlpha = role === "follower" ? 0.16 : role === "leader" ? 0.9 : 1;
    if (role === "leader" || role === "follower") {
      context.fillRect(x, y, width, height);
    } else {
      // Candidates: a dotted line, told apart from leaders without colour.
      for (let at = isTold ? x + letters : x; at < x + width; at += 4) {
        context.fillRect(at, y + height / 2 - 1, 2, 2);
      }
    }
    context.globalAlpha = 1;
    if (!isTold) continue;
    const isInside = role === "leader" && width > letters;
    context.fillStyle = isInside ? pen.onBand : pen.text;
    const at = isInside || role !== "leader" ? Math.max(x, LABEL_WIDTH) : x + width + 4;
    context.fillText(text, at + 3, y + height / 2 + 4);
  }
}

export const nameOf = (group: number): string => (group === 0 ? "pd" : `r${group}`);

/**
 * How far a server's wall clock is off: a line at the foot of its lane, the middle is right. Clocks
 * that are about right have none.
 */
function paintClocks({ context, pen, scene, view, layout }: Painting): void {
  const { clocks } = scene.timeline;
  const end = firstAt(clocks.timeUs, view.endUs);
  context.strokeStyle = pen.fault;
  context.font = pen.small;
  context.lineWidth = 1.5;
  for (const node of scene.astray) {
    const [middle, reach] = clockBox(layout, view, node);
    // The scale is logarithmic from 0.1 s on, and ends at some twenty seconds.
    const offsetY = (us: number): number =>
      middle - Math.max(-1, Math.min(1, Math.asinh(us / 1e5) / 6)) * reach;
    context.beginPath();
    let begun = false;
    let y = 0;
    let worst = { us: 0, x: 0 };
    for (let row = 0; row < end; row++) {
      if (clocks.node[row] !== node) continue;
      const x = Math.max(LABEL_WIDTH, timeX(layout, view, clocks.timeUs[row] as number));
      if (begun) context.lineTo(x, y);
      const us = clocks.offsetUs[row] as number;
      const isBefore = (clocks.timeUs[row] as number) < view.beginUs;
      if (isBefore || Math.abs(us) >= Math.abs(worst.us)) worst = { us, x };
      y = offsetY(us);
      if (begun) context.lineTo(x, y);
      else context.moveTo(x, y);
      begun = true;
    }
    if (begun) context.lineTo(Math.min(layout.width, timeX(layout, view, scene.timeline.endUs)), y);
    context.stroke();
    if (Math.abs(worst.us) < ASTRAY_US) continue;
    const text = offText(worst.us);
    const left = worst.x - context.measureText(text).width - 5;
    context.fillStyle = pen.text;
    // The label and the line are on opposite sides of the middle.
    context.fillText(text, Math.max(left, LABEL_WIDTH + 3), middle + (worst.us < 0 ? -3 : 10));
  }
}

/** Bars of one pixel and less, very many of them, are drawn once for each pixel. */
function paintBars({ context, pen, scene, view, layout }: Painting): void {
  context.font = pen.small;
  const painted = new Map<number, number>();
  /** By line: where its last label ends. Concurrent bars may share a line. */
  const labelEnds = new Map<number, number>();
  const labels: (readonly [text: string, x: number, y: number])[] = [];
  const { bars, barStarts, longestBarUs } = scene;
  const end = firstAt(barStarts, view.endUs);
  for (let i = firstAt(barStarts, view.beginUs - longestBarUs); i < end; i++) {
    const bar = bars[i] as Bar;
    if (bar.endUs < view.beginUs) continue;
    const x = Math.max(LABEL_WIDTH - 4, timeX(layout, view, bar.beginUs));
    const until = Math.min(layout.width + 4, timeX(layout, view, bar.endUs));
    const lane = bar.node * 8 + bar.line;
    const isGood = bar.end === "answered";
    if (isGood && !bar.isAbout && until <= (painted.get(lane) ?? 0)) continue;
    painted.set(lane, Math.max(until, Math.ceil(x)));
    const [y, height] = barBox(layout, view, bar);
    const width = Math.max(1, until - x);
    context.fillStyle = isGood ? pen.call : bar.end === "error" ? pen.vote : pen.bad;
    context.globalAlpha = bar.kind === "operation" ? 0.45 : 0.85;
    if (isGood || width < 5) {
      context.fillRect(x, y, width, height);
    } else {
      // Failed calls are hollow; unanswered ones are also open-ended.
      context.globalAlpha = 1;
      context.fillRect(x, y, width, 1);
      context.fillRect(x, y + height - 1, width, 1);
      context.fillRect(x, y, 1.5, height);
      if (bar.end !== "lost" && bar.end !== "open" && bar.end !== "outcome unknown") {
        context.fillRect(x + width - 1.5, y, 1.5, height);
      }
    }
    context.globalAlpha = 1;
    if (bar.isAbout) {
      context.strokeStyle = pen.cone;
      context.lineWidth = 2;
      context.strokeRect(x, y, width, height);
    }
    const left = Math.max(x, LABEL_WIDTH, labelEnds.get(lane) ?? 0);
    if (height < 9 || until - left < 60) continue;
    const text = shortened(context, bar.isAbout ? `! ${bar.text}` : bar.text, until - left - 8);
    labelEnds.set(lane, left + context.measureText(text).width + 8);
    labels.push([text, left + 3, y + height - 2]);
  }
  context.fillStyle = pen.text;
  for (const label of labels) context.fillText(...label);
}

export function barBox(layout: Layout, view: View, bar: Bar): readonly [number, number] {
  const high = layout.high[bar.node] as number;
  const y = topY(layout, view, bar.node);
  if (bar.kind === "operation") return [y + 2, Math.min(Math.max(12, high * 0.14), high * 0.3)];
  const height = Math.min(10, (high * 0.44) / 4);
  return [y + high * 0.52 + (bar.line - 1) * height, Math.max(2, height - 1)];
}

/** The past of the violation: a step in each lane, and the moment itself. */
function paintPast({ context, pen, scene, view, layout }: Painting): void {
  const { violation } = scene.timeline;
  if (violation === undefined) return;
  context.strokeStyle = pen.cone;
  context.fillStyle = pen.cone;
  violation.cutUs.forEach((cut, node) => {
    if (cut < 0 || view.idle.has(node)) return;
    const x = timeX(layout, view, cut);
    const y = topY(layout, view, node);
    const high = layout.high[node] as number;
    context.globalAlpha = 0.06;
    context.fillRect(LABEL_WIDTH, y, Math.max(0, x - LABEL_WIDTH), high);
    context.globalAlpha = 1;
    context.lineWidth = violation.nodes.includes(node) ? 3 : 1.5;
    context.setLineDash(violation.nodes.includes(node) ? [] : [4, 3]);
    context.beginPath();
    context.moveTo(x, y);
    context.lineTo(x, y + high);
    context.stroke();
    context.setLineDash([]);
    if (!violation.nodes.includes(node)) return;
    const middle = lineY(layout, view, node);
    context.beginPath();
    context.moveTo(x, middle - 9);
    context.lineTo(x + 9, middle);
    context.lineTo(x, middle + 9);
    context.lineTo(x - 9, middle);
    context.fill();
    context.fillStyle = pen.ground;
    context.font = pen.bold;
    context.fillText("!", x - 2, middle + 4.5);
    const width = context.measureText(violation.check).width + 12;
    if (x - width - 14 < LABEL_WIDTH) return;
    context.fillStyle = pen.cone;
    context.fillRect(x - width - 14, middle - 9, width, 18);
    context.fillStyle = pen.ground;
    context.fillText(violation.check, x - width - 8, middle + 4.5);
    context.fillStyle = pen.cone;
  });
}

function paintChoice({ context, pen, scene, view, layout }: Painting): void {
  const { choice } = view;
  const at = choice === undefined ? undefined : choiceTime(scene, choice);
  if (at === undefined) return;
  const x = timeX(layout, view, at);
  context.fillStyle = pen.select;
  context.globalAlpha = 0.7;
  context.fillRect(x - 0.5, HEAD_HEIGHT, 1, layout.height);
  context.globalAlpha = 1;
  if (choice?.type !== "moment") return;
  const y = topY(layout, view, choice.node);
  context.strokeStyle = pen.select;
  context.lineWidth = 2;
  context.strokeRect(x - 4, y + 2, 8, (layout.high[choice.node] as number) - 4);
}

/** The time of the selection. */
export function choiceTime(scene: Scene, choice: NonNullable<View["choice"]>): number | undefined {
  const { timeline } = scene;
  switch (choice.type) {
    case "moment":
      return choice.timeUs;
    case "arrow":
      return scene.arrows.sentUs[choice.index];
    case "bar":
      return scene.bars[choice.index]?.beginUs;
    case "fault":
      return timeline.faults[choice.index]?.timeUs;
    case "role":
      return scene.roles[choice.index]?.beginUs;
    default:
      return timeline.lines[choice.index]?.timeUs;
  }
}
