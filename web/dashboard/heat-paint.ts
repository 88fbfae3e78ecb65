/** Draws a heat map: time runs to the right and keys downwards. */
import type { HeatMap } from "../../engine/placement/admin/dashboard-types.ts";
import { element } from "../picture/element.ts";
import { clock, shortened } from "./format.ts";
import { percent, soft } from "./widgets.ts";

const MIN_SPAN_MS = 60_000;
const MAX_KEY_LABELS = 14;
const SHADES = 256;
const TICK_SECONDS = [15, 30, 60, 120, 300, 900, 1800, 3600, 7200, 14_400, 21_600, 43_200];

export const maxOf = ({ columns }: HeatMap): number =>
  Math.max(0, ...columns.map(({ values }) => Math.max(...values)));

function spanOf({ columns }: HeatMap): { readonly startMs: number; readonly endMs: number } {
  const endMs = columns.at(-1)?.endMs ?? 0;
  return { startMs: Math.min(columns[0]?.startMs ?? 0, endMs - MIN_SPAN_MS), endMs };
}

/** The position ranges from 0 at the left edge to 1 at the right. */
export function positionOf(map: HeatMap, ms: number): number {
  const { startMs, endMs } = spanOf(map);
  return (ms - startMs) / (endMs - startMs);
}

export function paint(canvas: HTMLCanvasElement, map: HeatMap): void {
  const width = (canvas.width = Math.round(canvas.clientWidth * devicePixelRatio));
  const height = (canvas.height = Math.round(canvas.clientHeight * devicePixelRatio));
  const context = canvas.getContext("2d")!;
  const shades = shadesOf(getComputedStyle(canvas).getPropertyValue("--heat").split(","));
  const max = maxOf(map) || 1;
  const x = (ms: number): number => Math.round(width * positionOf(map, ms));
  const y = (row: number): number => Math.round((height * row) / map.rows.length);
  for (const { startMs, endMs, values } of map.columns) {
    const [left, right] = [x(startMs), x(endMs)];
    values.forEach((value, row) => {
      // The square root keeps light load visible beside a hot spot.
      context.fillStyle = shades[Math.round((SHADES - 1) * Math.sqrt(value / max))]!;
      context.fillRect(left, y(row), right - left, y(row + 1) - y(row));
    });
  }
}

/** `stops` are colours as `#rrggbb`. */
function shadesOf(stops: readonly string[]): string[] {
  const colours = stops.map((stop) => Number.parseInt(stop.trim().slice(1), 16));
  return Array.from({ length: SHADES }, (_, shade) => {
    const at = (shade / SHADES) * (colours.length - 1);
    const [low = 0, high = 0] = colours.slice(Math.floor(at));
    const mix = (shift: number): number =>
      ((low >> shift) & 255) * (1 - (at % 1)) + ((high >> shift) & 255) * (at % 1);
    return `rgb(${mix(16)} ${mix(8)} ${mix(0)})`;
  });
}

/**
 * The start keys of the hot rows, and of evenly spaced rows that leave them room. They are cut in
 * the middle to `length` characters.
 */
export function keyLabels({ rows, columns }: HeatMap, length: number): HTMLElement[] {
  const step = Math.ceil(rows.length / MAX_KEY_LABELS);
  const values = columns.at(-1)?.values ?? [];
  const hot = [...values.keys()]
    .sort((a, b) => values[b]! - values[a]!)
    .filter((i, rank) => values[i]! > 0 && (rank === 0 || rows[i]!.key !== undefined));
  const labelled: number[] = [];
  for (const i of [...hot, ...rows.keys().filter((row) => row % step === 0)])
    if (labelled.every((other) => Math.abs(other - i) >= 0.7 * step)) labelled.push(i);
  return rows.flatMap(({ start }, i) => {
    if (!labelled.includes(i)) return [];
    // A border that has two readings keeps the second one in its title if both do not fit.
    const fitting = start.length <= length ? start : start.replace(/ \(raw: .*\)$/, "");
    const text = shortened(fitting, length);
    const label = start === "" ? soft("start") : element("code", { title: start }, text);
    label.style.top = percent(i / rows.length);
    return [label];
  });
}

/** Makes labels at round times. */
export function timeLabels(map: HeatMap, most: number): HTMLElement[] {
  if (map.columns.length === 0) return [];
  const { startMs, endMs } = spanOf(map);
  const seconds = TICK_SECONDS.find((tick) => 1000 * tick * most >= endMs - startMs);
  const stepMs = seconds === undefined ? (endMs - startMs) / 2 : 1000 * seconds;
  const labels: HTMLElement[] = [];
  for (let ms = Math.ceil(startMs / stepMs) * stepMs; ms < endMs; ms += stepMs) {
    const label = soft(clock(ms).slice(0, stepMs < 60_000 ? 8 : 5));
    label.style.left = percent(positionOf(map, ms));
    labels.push(label);
  }
  return labels;
}
