/** Draws lane names, the time axis with faults, and the overview strip. */
import { shortened } from "./labels.ts";
import type { Timeline } from "../../sim/runs/timeline/timeline.ts";
import { clockBox, FOOT_HEIGHT, HEAD_HEIGHT, LABEL_WIDTH, lineY, timeX } from "./lanes.ts";
import type { Painting } from "./paint.ts";
import { clockText, lengthText } from "./scene.ts";

export function paintLabels({ context, pen, scene, view, layout }: Painting): void {
  context.save();
  context.beginPath();
  context.rect(0, HEAD_HEIGHT, LABEL_WIDTH, layout.height - HEAD_HEIGHT - FOOT_HEIGHT);
  context.clip();
  scene.timeline.nodes.forEach(({ name, kind, isApplication, zone, host }, node) => {
    if (view.idle.has(node)) return;
    const chosen = view.choice?.type === "moment" && view.choice.node === node;
    context.fillStyle = chosen || view.node === node ? pen.select : pen.text;
    context.font = kind === "client" && isApplication !== true ? pen.normal : pen.bold;
    const place = [zone && `zone ${zone}`, host].filter((part) => part !== undefined).join(", ");
    const y = lineY(layout, view, node) + (place === "" ? 4 : -2);
    context.fillText(name, 8, y);
    context.font = pen.small;
    context.fillStyle = pen.soft;
    if (place !== "") context.fillText(shortened(context, place, LABEL_WIDTH - 10), 8, y + 12);
    if (!scene.astray.has(node)) return;
    if (place === "") context.fillText("clock", 8, clockBox(layout, view, node)[0] + 3);
  });
  context.restore();
  context.fillStyle = pen.line;
  context.fillRect(LABEL_WIDTH - 1, HEAD_HEIGHT, 1, layout.height - HEAD_HEIGHT);
}

/** The axis, and below it the faults. */
export function paintHead(painting: Painting): void {
  const { context, pen, scene, view, layout } = painting;
  const { timeline } = scene;
  context.fillStyle = pen.panel;
  context.fillRect(0, 0, layout.width, HEAD_HEIGHT);
  const step = stepOf(
    (view.endUs - view.beginUs) / Math.max(2, (layout.width - LABEL_WIDTH) / 110),
  );
  context.font = pen.small;
  context.save();
  context.beginPath();
  context.rect(LABEL_WIDTH, 0, layout.width, layout.height);
  context.clip();
  for (let at = Math.ceil(view.beginUs / step) * step; at < view.endUs; at += step) {
    const x = timeX(layout, view, at);
    context.fillStyle = pen.line;
    context.fillRect(x, 20, 1, 5);
    context.fillStyle = pen.soft;
    context.fillText(clockText(at, step), x + 3, 14);
  }
  paintFaults(painting);
  if (timeline.healedUs !== undefined) {
    const x = timeX(layout, view, timeline.healedUs);
    context.fillStyle = pen.call;
    context.fillRect(x, 24, 1, layout.height - FOOT_HEIGHT - 24);
    context.fillText("faults end", x + 4, 36);
  }
  context.restore();
  context.fillStyle = pen.soft;
  context.fillText("faults", 8, 36);
  context.fillText(`${lengthText(view.endUs - view.beginUs)} wide`, 8, 14);
  context.fillStyle = pen.line;
  context.fillRect(0, HEAD_HEIGHT - 1, layout.width, 1);
}

/** A triangle where one begins, its words where there is room, and below a bar for how long. */
function paintFaults({ context, pen, scene, view, layout }: Painting): void {
  const { faults, healedUs = Infinity } = scene.timeline;
  // From the last to the first: each may write as far as the next one begins.
  let limit = Math.min(layout.width, timeX(layout, view, healedUs));
  for (let index = faults.length - 1; index >= 0; index--) {
    const { timeUs, endUs, text } = faults[index] as Timeline["faults"][number];
    if (endUs < view.beginUs || timeUs > view.endUs) continue;
    const x = timeX(layout, view, timeUs);
    const chosen = view.choice?.type === "fault" && view.choice.index === index;
    context.fillStyle = chosen ? pen.select : pen.fault;
    context.globalAlpha = 0.45;
    context.fillRect(x, 40 + (index % 3) * 4, Math.max(1, timeX(layout, view, endUs) - x), 3);
    context.globalAlpha = 1;
    context.beginPath();
    context.moveTo(x - 5, 27);
    context.lineTo(x + 5, 27);
    context.lineTo(x, 36);
    context.fill();
    const words = fitting(context, text, limit - x - 16);
    limit = x - 5;
    if (words === "" || x < LABEL_WIDTH - 5) continue;
    context.fillStyle = pen.text;
    context.fillText(words, x + 8, 36);
  }
}

/** Truncates text to fit; empty if too little would remain. */
const fitting = (context: CanvasRenderingContext2D, text: string, room: number): string =>
  room < 120 ? "" : shortened(context, text, room);

/** 1, 2 or 5 times a power of ten, and not less than `least`. */
function stepOf(least: number): number {
  const power = 10 ** Math.floor(Math.log10(least));
  return power * ([1, 2, 5].find((times) => power * times >= least) ?? 10);
}

/** The whole run: how many messages when, how many of them lost, faults, and the window. */
export function paintFoot(painting: Painting): void {
  const { context, pen, scene, layout } = painting;
  const { timeline } = scene;
  const y = layout.height - FOOT_HEIGHT;
  const room = layout.width - LABEL_WIDTH;
  const x = (timeUs: number): number => LABEL_WIDTH + (timeUs / Math.max(1, timeline.endUs)) * room;
  context.fillStyle = pen.panel;
  context.fillRect(0, y, layout.width, FOOT_HEIGHT);
  const { bins, lost, most } = pen.overview;
  const width = room / bins.length;
  for (let i = 0; i < bins.length; i++) {
    const high = ((bins[i] as number) / most) * (FOOT_HEIGHT - 12);
    const badly = ((lost[i] as number) / most) * (FOOT_HEIGHT - 12);
    context.fillStyle = pen.soft;
    context.fillRect(LABEL_WIDTH + i * width, y + FOOT_HEIGHT - high, width, high);
    context.fillStyle = pen.bad;
    context.fillRect(LABEL_WIDTH + i * width, y + FOOT_HEIGHT - badly, width, badly);
  }
  context.fillStyle = pen.line;
  for (const { beginUs, endUs } of timeline.rehearsal?.skipped ?? [])
    context.fillRect(x(beginUs), y + FOOT_HEIGHT / 2, x(endUs) - x(beginUs), 2);
  context.fillStyle = pen.bad;
  for (const { beginUs, endUs } of timeline.rehearsal?.outages ?? [])
    context.fillRect(x(beginUs), y + 10, Math.max(2, x(endUs) - x(beginUs)), 4);
  context.fillStyle = pen.fault;
  for (const { timeUs } of timeline.faults) context.fillRect(x(timeUs), y + 3, 1.5, 6);
  if (timeline.violation !== undefined) {
    context.fillStyle = pen.cone;
    context.fillRect(x(timeline.violation.timeUs) - 1.5, y, 3, FOOT_HEIGHT);
  }
  paintWindow(painting, x);
  context.font = pen.small;
  context.fillStyle = pen.soft;
  context.fillText("whole run", 8, y + 24);
}

/** Which part of the run is visible, where it is a part. */
function paintWindow(
  { context, pen, scene, view, layout }: Painting,
  x: (timeUs: number) => number,
): void {
  if (view.beginUs <= 0 && view.endUs >= scene.timeline.endUs) return;
  const y = layout.height - FOOT_HEIGHT;
  context.strokeStyle = pen.select;
  context.lineWidth = 2;
  const left = x(Math.max(0, view.beginUs));
  const right = Math.min(layout.width - 1, x(view.endUs));
  context.strokeRect(left, y + 1, Math.max(3, right - left), FOOT_HEIGHT - 2);
}
