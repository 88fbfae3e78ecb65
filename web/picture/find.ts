/** Hit testing and search. */
import type { Painting } from "./paint.ts";
import { barBox, nameOf } from "./paint.ts";
import { endsOf, inSight, MOST_LINES } from "./arrows.ts";
import { bandOf, HEAD_HEIGHT, LABEL_WIDTH, nodeAt, timeX, xTime } from "./lanes.ts";
import { type Scene, clockText } from "./scene.ts";
import { ALL, type Choice, type View } from "./view.ts";

type Place = Omit<Painting, "context" | "pen">;

/** The nearest thing within some pixels; else the moment of the lane there. */
export function find(place: Place, x: number, y: number): Choice | undefined {
  const { scene, view, layout } = place;
  if (x < LABEL_WIDTH) return undefined;
  if (y < HEAD_HEIGHT) return faultAt(place, x);
  const node = nodeAt(layout, view, y);
  if (node === undefined) return undefined;
  const timeUs = xTime(layout, view, x);
  const slack = xTime(layout, view, x + 3) - timeUs;
  const within = (begin: number, end: number): boolean =>
    timeUs >= begin - slack && timeUs <= end + slack;
  const role = scene.roles.findLastIndex((span) => {
    if (span.node !== node || !within(span.beginUs, span.endUs)) return false;
    if (view.group === ALL ? span.role === "follower" : span.group !== view.group) return false;
    const [top, height] = bandOf(layout, scene, view, span);
    return y >= top && y <= top + height;
  });
  if (role >= 0) return { type: "role", index: role };
  const bar = scene.bars.findLastIndex((one) => {
    if (one.node !== node || !within(one.beginUs, one.endUs)) return false;
    const [top, height] = barBox(layout, view, one);
    return y >= top && y <= top + height;
  });
  if (bar >= 0) return { type: "bar", index: bar };
  const arrow = arrowAt(place, x, y);
  return arrow === undefined ? { type: "moment", node, timeUs } : { type: "arrow", index: arrow };
}

function faultAt({ scene, view, layout }: Place, x: number): Choice | undefined {
  let best: number | undefined;
  let least = 7;
  scene.timeline.faults.forEach(({ timeUs }, index) => {
    const far = Math.abs(timeX(layout, view, timeUs) - x);
    if (far <= least) [best, least] = [index, far];
  });
  return best === undefined ? undefined : { type: "fault", index: best };
}

function arrowAt(place: Place, x: number, y: number): number | undefined {
  const { list, count } = inSight(place.scene, place.view, MOST_LINES);
  if (count > MOST_LINES) return undefined;
  let best: number | undefined;
  let least = 5;
  for (const i of list) {
    const far = distance(endsOf(place, i), x, y);
    if (far < least) [best, least] = [i, far];
  }
  return best;
}

/** Returns the distance from a point to a line between two points. */
function distance(
  [x, y, endX, endY]: readonly [number, number, number, number],
  px: number,
  py: number,
): number {
  const [dx, dy] = [endX - x, endY - y];
  const length = dx * dx + dy * dy;
  const phrase =
    length === 0 ? 0 : Math.max(0, Math.min(1, ((px - x) * dx + (py - y) * dy) / length));
  return Math.hypot(px - x - phrase * dx, py - y - phrase * dy);
}

/** What a search finds, in order of time. */
export interface Match {
  readonly timeUs: number;
  readonly text: string;
  readonly choice: Choice;
}

/**
 * The words of a search, each of which must be found. A number belongs to the word before it, and a
 * name ends with its number: `store 1` is not in `store 12`.
 */
function wordsOf(text: string): RegExp[] {
  const words = text.match(/[^\s\d]\S*(?: \d+(?!\S))?|\S+/g) ?? [];
  return words.map((word) => {
    const literal = word.replaceAll(/[$()*+.?[\\\]^{|}]/g, "\\$&");
    const isName = /^[a-z]+ ?[1-9]\d*$/i.test(word);
    return new RegExp(isName ? `(?<![a-z])${literal}(?!\\d)` : literal, "i");
  });
}

/** Items that match every word of `text`. A message matches by type, nodes, group and term. */
export function search(scene: Scene, text: string): Match[] {
  const wanted = wordsOf(text);
  if (wanted.length === 0) return [];
  const { timeline, arrows, bars } = scene;
  const matches: Match[] = [];
  const isWanted = (one: string): boolean => wanted.every((word) => word.test(one));
  const name = (node: number | undefined): string => timeline.nodes[node ?? -1]?.name ?? "";
  timeline.faults.forEach((fault, index) => {
    if (isWanted(`fault ${fault.type} ${fault.text}`)) {
      matches.push({ timeUs: fault.timeUs, text: fault.text, choice: { type: "fault", index } });
    }
  });
  timeline.lines.forEach((line, index) => {
    if (line.topic !== "fault" && isWanted(`${line.topic} ${line.text}`)) {
      matches.push({ timeUs: line.timeUs, text: line.text, choice: { type: "line", index } });
    }
  });
  bars.forEach((bar, index) => {
    if (isWanted(`${name(bar.node)} ${bar.text} ${bar.end}`)) {
      matches.push({ timeUs: bar.beginUs, text: bar.text, choice: { type: "bar", index } });
    }
  });
  const { group, term } = timeline.messages;
  /** Cached, since many messages have the same text. */
  const known = new Map<string, boolean>();
  arrows.type.forEach((type, index) => {
    const row = arrows.row[index] as number;
    const one = `${timeline.words[type]}, ${name(arrows.from[index])} → ${name(arrows.to[index])}`;
    const inTerm = term[row] === -1 ? "" : `term ${term[row]} t${term[row]}`;
    const whole = `${one}, ${groupText(group[row] as number)}, ${inTerm}`;
    const found = known.getOrInsertComputed(whole, () => isWanted(whole));
    const timeUs = arrows.sentUs[index] as number;
    if (found) matches.push({ timeUs, text: one, choice: { type: "arrow", index } });
  });
  return matches.sort((a, b) => a.timeUs - b.timeUs);
}

/** A group as it is called anywhere on the page. */
const groupText = (group: number): string =>
  group < 0 ? "" : group === 0 ? "placement driver pd" : `region ${group} ${nameOf(group)}`;

/** Faults as navigation targets. */
export const faultsOf = ({ timeline }: Scene): Pick<Match, "timeUs" | "choice">[] =>
  timeline.faults.map(({ timeUs }, index) => ({ timeUs, choice: { type: "fault", index } }));

/** The next (1) or previous (-1) match from the selection or window, wrapping around. */
export function nextOf<One extends Pick<Match, "timeUs" | "choice">>(
  all: readonly One[],
  view: View,
  direction: 1 | -1,
): One | undefined {
  const now = view.choice;
  const at = all.findIndex(
    ({ choice }) =>
      choice.type === now?.type &&
      "index" in choice &&
      "index" in now &&
      choice.index === now.index,
  );
  const near =
    direction === 1
      ? all.findIndex(({ timeUs }) => timeUs >= view.beginUs)
      : all.findLastIndex(({ timeUs }) => timeUs <= view.endUs);
  return all[at < 0 ? near : at + direction] ?? all.at(direction === 1 ? 0 : -1);
}

/** The tooltip text. */
export function tipOf({ scene }: Place, choice: Choice): string {
  const { timeline, arrows, bars, roles } = scene;
  switch (choice.type) {
    case "arrow": {
      const name = timeline.words[arrows.type[choice.index] as number] ?? "";
      const from = timeline.nodes[arrows.from[choice.index] as number]?.name ?? "";
      return `${name}\n${from} → ${timeline.nodes[arrows.to[choice.index] as number]?.name ?? ""}`;
    }
    case "bar":
      return `${bars[choice.index]?.text ?? ""}\n${bars[choice.index]?.end ?? ""}`;
    case "fault":
      return timeline.faults[choice.index]?.text ?? "";
    case "role": {
      const span = roles[choice.index];
      return span === undefined ? "" : `${span.role} of group ${span.group}, term ${span.term}`;
    }
    case "moment":
      return `${timeline.nodes[choice.node]?.name ?? ""} at ${clockText(choice.timeUs, 1)}`;
    default:
      return timeline.lines[choice.index]?.text ?? "";
  }
}
