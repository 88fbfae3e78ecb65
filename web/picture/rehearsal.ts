/** What the page shows of a deployment: its downtime, and the time that the run has skipped. */
import type { Timeline, TimelineStretch } from "../../sim/runs/timeline/timeline.ts";
import { button, element } from "./element.ts";
import { FOOT_HEIGHT, HEAD_HEIGHT, LABEL_WIDTH, timeX, topY } from "./lanes.ts";
import type { Painting } from "./paint.ts";
import { show, type View } from "./view.ts";

/** Shows a stretch with some time before and after it. */
export function showAround(
  view: View,
  timeline: Timeline,
  { beginUs, endUs }: TimelineStretch,
): void {
  const marginUs = Math.max(2_000_000, (endUs - beginUs) / 2);
  show(view, timeline, beginUs - marginUs, endUs + marginUs);
}

/** The page opens there, because most of a long run is skipped. */
export const longestOutage = ({ rehearsal }: Timeline): TimelineStretch | undefined =>
  rehearsal?.outages.toSorted((a, b) => b.endUs - b.beginUs - (a.endUs - a.beginUs))[0];

export function downtimeSection(
  { rehearsal }: Timeline,
  goTo: (stretch: TimelineStretch) => void,
): readonly HTMLElement[] {
  if (rehearsal === undefined) return [];
  const { figures, skipped, verdicts } = rehearsal;
  const rows = figures.map(({ name, text, stretch }) => {
    const value =
      stretch === undefined ? text : button(text, `Go to ${name}: ${text}`, () => goTo(stretch));
    return element("tr", {}, element("th", { scope: "row" }, name), element("td", {}, value));
  });
  const skippedUs = skipped.reduce((sum, { beginUs, endUs }) => sum + endUs - beginUs, 0);
  const skips = `${Math.round(skippedUs / 1e6).toLocaleString("en")} s were quiet and skipped: no message was simulated then.`;
  return [
    element(
      "section",
      { id: "downtime", "aria-label": "Downtime" },
      element("h2", {}, "Downtime"),
      element("table", {}, ...rows),
      ...verdicts.map((text) => element("p", {}, text)),
      ...(skipped.length === 0 ? [] : [element("p", { class: "soft" }, skips)]),
    ),
  ];
}

/** Shades the skipped time, below all that has stayed as it was meanwhile. */
export function paintSkipped(painting: Painting): void {
  const { context, pen, scene, layout } = painting;
  context.fillStyle = pen.line;
  context.globalAlpha = 0.5;
  for (const { x, width } of inSight(painting, scene.timeline.rehearsal?.skipped ?? []))
    context.fillRect(x, HEAD_HEIGHT, width, layout.height);
  context.globalAlpha = 1;
}

/** Tints all lanes during an outage, and writes it on the lane of the prober that has met it. */
export function paintDowntime(painting: Painting): void {
  const { context, pen, scene, view, layout } = painting;
  const { outages = [], skipped = [] } = scene.timeline.rehearsal ?? {};
  const room = layout.height - HEAD_HEIGHT - FOOT_HEIGHT;
  context.font = pen.bold;
  for (const { text, x, width } of inSight(painting, skipped)) {
    const letters = context.measureText(text).width + 12;
    if (letters > width) continue;
    const left = x + (width - letters) / 2;
    context.fillStyle = pen.soft;
    context.fillRect(left, HEAD_HEIGHT + 2, letters, 18);
    context.fillStyle = pen.ground;
    context.fillText(text, left + 6, HEAD_HEIGHT + 15);
  }
  const labelEnds = new Map<string, number>();
  for (const { node, calls, text, x, width } of inSight(painting, outages)) {
    const high = Math.min(16, (layout.high[node] as number) / 2 - 1);
    const y = topY(layout, view, node) + 1 + (calls === "reads" ? high + 1 : 0);
    context.fillStyle = pen.bad;
    context.globalAlpha = 0.05;
    context.fillRect(x, HEAD_HEIGHT, width, room);
    context.globalAlpha = 1;
    context.fillRect(x, y, width, high);
    const letters = context.measureText(text).width + 8;
    const [left, line] = [letters < width ? x : x + width, `${node} ${calls}`];
    if (left < (labelEnds.get(line) ?? 0)) continue;
    labelEnds.set(line, left + letters);
    if (letters < width) context.fillStyle = pen.ground;
    context.fillText(text, left + 4, y + high / 2 + 4);
  }
}

const inSight = <Stretch extends TimelineStretch>(
  { view, layout }: Painting,
  stretches: readonly Stretch[],
): readonly (Stretch & { readonly x: number; readonly width: number })[] =>
  stretches
    .filter(({ beginUs, endUs }) => endUs >= view.beginUs && beginUs <= view.endUs)
    .map((one) => {
      const x = Math.max(LABEL_WIDTH, timeX(layout, view, one.beginUs));
      const width = Math.max(2, Math.min(layout.width, timeX(layout, view, one.endUs)) - x);
      return { ...one, x, width };
    });
