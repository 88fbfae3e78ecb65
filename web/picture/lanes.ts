/** Canvas layout, in pixels. */
import type { RoleSpan, Scene } from "./scene.ts";
import { ALL, type View } from "./view.ts";

export const LABEL_WIDTH = 92;
/** Above the lanes: the axis and the fault markers. */
export const HEAD_HEIGHT = 54;
/** Below them: the whole run at a glance. */
export const FOOT_HEIGHT = 40;
const SERVER_HEIGHT = 74;
const CLIENT_HEIGHT = 46;
/** Beside an application, servers get smaller lanes. Its processes share at least as much room. */
const SMALL_SERVER_HEIGHT = 36;
const APPLICATION_HEIGHT = 74;
/** A band of a leader with the gap below it: what is written on it can be read. */
const BAND_HEIGHT = 11;
const MOST_BAND_HEIGHT = 14;
/** Above the bands of a lane, and below them. */
const BAND_MARGIN = 3;

export interface Layout {
  readonly width: number;
  readonly height: number;
  /** The nodes that have a lane, from the top: an application's processes come first. */
  readonly order: readonly number[];
  /** By node: where its lane begins and how high it is, before scrolling; 0 high where hidden. */
  readonly top: readonly number[];
  readonly high: readonly number[];
  /** By node: how far below the top of its lane messages begin and end. */
  readonly middle: readonly number[];
  readonly total: number;
}

export function layoutOf(scene: Scene, view: View, width: number, height: number): Layout {
  const { nodes } = scene.timeline;
  const shown = [...nodes.keys()].filter((node) => !view.idle.has(node));
  const processes = shown.filter((node) => nodes[node]?.isApplication === true);
  const others = shown.filter((node) => !processes.includes(node));
  const isRehearsal = scene.timeline.rehearsal !== undefined;
  const order = [...processes, ...(isRehearsal ? byPlace(nodes, others) : others)];
  const serverHalf =
    (processes.length > 0 || isRehearsal ? SMALL_SERVER_HEIGHT : SERVER_HEIGHT) / 2;
  /** What is above the line of messages has room for the bands; what is below it has not. */
  const halves = nodes.map(({ kind, isApplication }, node): Halves => {
    if (view.idle.has(node) || isApplication === true) return [0, 0];
    if (kind === "client") return [CLIENT_HEIGHT / 2, CLIENT_HEIGHT / 2];
    const bands = linesOf(scene, view, node) * BAND_HEIGHT + 2 * BAND_MARGIN;
    return [Math.max(serverHalf, bands), serverHalf];
  });
  const half =
    (isRehearsal
      ? APPLICATION_HEIGHT
      : Math.max(APPLICATION_HEIGHT, (1.1 * heightOf(halves)) / processes.length)) / 2;
  for (const node of processes) halves[node] = [half, half];
  const room = height - HEAD_HEIGHT - FOOT_HEIGHT;
  const stretch = Math.max(0.72, Math.min(2.2, room / Math.max(1, heightOf(halves))));
  const top = nodes.map(() => 0);
  const [high, middle] = [[...top], [...top]];
  let total = 0;
  for (const node of order) {
    const [above, below] = halves[node] as Halves;
    const lines = nodes[node]?.kind === "client" ? 0 : linesOf(scene, view, node);
    const upper = Math.max(above * stretch, lines * BAND_HEIGHT + 2 * BAND_MARGIN);
    top[node] = total;
    middle[node] = upper;
    high[node] = upper + below * stretch;
    total += upper + below * stretch;
  }
  view.scroll = Math.max(0, Math.min(view.scroll, total - room));
  return { width, height, order, top, high, middle, total };
}

/** The clients, and then the servers by zone and host. */
function byPlace(nodes: Scene["timeline"]["nodes"], shown: readonly number[]): readonly number[] {
  const { client = [], server = [] } = Object.groupBy(shown, (node) =>
    nodes[node]!.kind === "client" ? "client" : "server",
  );
  const zones = [...Map.groupBy(server, (node) => nodes[node]!.zone).values()];
  const hosts = zones.flatMap((own) => [...Map.groupBy(own, (node) => nodes[node]!.host).values()]);
  return [...client, ...hosts.flat()];
}

type Halves = readonly [above: number, below: number];

const heightOf = (lanes: readonly Halves[]): number =>
  lanes.reduce((sum, [above, below]) => sum + above + below, 0);

/** The line of a lane on which messages begin and end. */
export const lineY = (layout: Layout, view: View, node: number): number =>
  topY(layout, view, node) + (layout.middle[node] as number);

/** The baseline and amplitude of a server's clock offset plot. */
export function clockBox(layout: Layout, view: View, node: number): readonly [number, number] {
  const below = (layout.high[node] as number) - (layout.middle[node] as number);
  return [lineY(layout, view, node) + below * 0.68, below * 0.28];
}

export const topY = (layout: Layout, view: View, node: number): number =>
  HEAD_HEIGHT + (layout.top[node] as number) - view.scroll;

export const timeX = (layout: Layout, view: View, timeUs: number): number =>
  LABEL_WIDTH +
  ((timeUs - view.beginUs) / (view.endUs - view.beginUs)) * (layout.width - LABEL_WIDTH);

export const xTime = (layout: Layout, view: View, x: number): number =>
  view.beginUs + ((x - LABEL_WIDTH) / (layout.width - LABEL_WIDTH)) * (view.endUs - view.beginUs);

/** The node whose lane is at `y`. */
export function nodeAt(layout: Layout, view: View, y: number): number | undefined {
  if (y < HEAD_HEIGHT || y > layout.height - FOOT_HEIGHT) return undefined;
  const at = y - HEAD_HEIGHT + view.scroll;
  const node = layout.top.findIndex((top, i) => at >= top && at < top + (layout.high[i] as number));
  return node < 0 ? undefined : node;
}

/** How many lines of bands a lane has: one where a single group is shown. */
const linesOf = (scene: Scene, view: View, node: number): number =>
  view.group === ALL ? (scene.lines[node] ?? 0) : 1;

/** The band of a role within its lane. */
export function bandOf(
  layout: Layout,
  scene: Scene,
  view: View,
  { node, line }: RoleSpan,
): readonly [y: number, height: number] {
  const lines = Math.max(1, linesOf(scene, view, node));
  const room = (layout.middle[node] as number) - 2 * BAND_MARGIN;
  const height = Math.min(MOST_BAND_HEIGHT, room / lines);
  const place = view.group === ALL ? line : 0;
  return [topY(layout, view, node) + BAND_MARGIN + place * height, height - 1];
}
