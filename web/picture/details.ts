/** Details of the selection, and node states at its time. */
import { CALL_ENDS, isDown, type Status } from "../../sim/runs/timeline/timeline.ts";
import { firstAt } from "../../sim/runs/timeline/table.ts";
import { element, facts } from "./element.ts";
import { nameOf } from "./paint.ts";
import { clockText, DELIVERIES, lengthText, offText, type Scene } from "./scene.ts";
import { type Member, serverAt } from "./state.ts";
import type { Choice } from "./view.ts";

type Fact = readonly [string, string];

export function detailsOf(scene: Scene, choice: Choice): Node[] {
  const { timeline } = scene;
  switch (choice.type) {
    case "arrow":
      return arrowDetails(scene, choice.index);
    case "bar":
      return barDetails(scene, choice.index);
    case "fault": {
      const fault = timeline.faults[choice.index];
      if (fault === undefined) return [];
      return [
        element("h2", {}, `Fault: ${fault.type}`),
        element("p", {}, fault.text),
        facts([
          ["begins", clockText(fault.timeUs, 1)],
          ["lasts", fault.endUs > fault.timeUs ? lengthText(fault.endUs - fault.timeUs) : "–"],
        ]),
        ...fault.nodes.flatMap((node) => stateOf(scene, node, fault.timeUs)),
      ];
    }
    case "role": {
      const span = scene.roles[choice.index];
      if (span === undefined) return [];
      const name = timeline.nodes[span.node]?.name ?? "";
      return [
        element("h2", {}, `${name} is ${span.role.replace("_", "-")} of ${nameOf(span.group)}`),
        facts([
          ["term", String(span.term)],
          ["from", clockText(span.beginUs, 1)],
          ["for", lengthText(span.endUs - span.beginUs)],
        ]),
        ...stateOf(scene, span.node, span.endUs - 1),
      ];
    }
    case "line": {
      const line = timeline.lines[choice.index];
      if (line === undefined) return [];
      return [
        element("h2", {}, `${clockText(line.timeUs, 1)}, ${line.topic}`),
        element("p", {}, line.text),
      ];
    }
    default:
      return stateOf(scene, choice.node, choice.timeUs);
  }
}

function arrowDetails(scene: Scene, index: number): Node[] {
  const { timeline, arrows } = scene;
  const { messages, calls } = timeline;
  const row = arrows.row[index];
  if (row === undefined) return [];
  const name = (node: number | undefined): string => timeline.nodes[node ?? -1]?.name ?? "";
  const delivery = DELIVERIES[arrows.delivery[index] as number] ?? "arrived";
  const [begin, end] = [arrows.sentUs[index] as number, arrows.endUs[index] as number];
  const rows: Fact[] = [
    ["from", name(arrows.from[index])],
    ["to", name(arrows.to[index])],
    ["sent", clockText(begin, 1)],
    ["delivery", DELIVERY_TEXTS[delivery]],
  ];
  if (delivery !== "lost")
    rows.push(["arrives", `${clockText(end, 1)}, after ${lengthText(end - begin)}`]);
  const copies = messages.copyOf.filter((one) => one === row).length;
  if (copies > 0) rows.push(["copies", `delivered ${copies + 1} times`]);
  const group = messages.group[row] as number;
  if (group >= 0) rows.push(["group", nameOf(group)]);
  const term = messages.term[row] as number;
  if (term >= 0) rows.push(["term", String(term)]);
  if (timeline.violation !== undefined) {
    rows.push(["past", arrows.past[index] !== 0 ? "may have led to the violation" : "unrelated"]);
  }
  const call = messages.call[row] as number;
  const at = call === 0 ? -1 : firstAt(calls.id, call);
  if (at >= 0 && calls.id[at] === call) {
    rows.push(["call", `number ${call}: ${CALL_ENDS[calls.end[at] as number] ?? ""}`]);
    const note = timeline.words[calls.note[at] as number] ?? "";
    if (note !== "") rows.push(["answer", note]);
  }
  const to = arrows.to[index] as number;
  return [
    element("h2", {}, timeline.words[arrows.type[index] as number] ?? ""),
    facts(rows),
    ...stateOf(scene, arrows.from[index] as number, begin),
    ...stateOf(scene, to, end),
  ];
}

const DELIVERY_TEXTS = {
  arrived: "arrived",
  late: "late",
  lost: "dropped",
  dropped: "arrived while the process was down",
  underway: "still in flight at the end",
} as const;

function barDetails(scene: Scene, index: number): Node[] {
  const bar = scene.bars[index];
  if (bar === undefined) return [];
  const { timeline } = scene;
  const rows: Fact[] = [
    ["client", timeline.nodes[bar.node]?.name ?? ""],
    ["begins", clockText(bar.beginUs, 1)],
    ["takes", lengthText(bar.endUs - bar.beginUs)],
    ["outcome", bar.end],
  ];
  if (bar.kind === "call") {
    const to = timeline.calls.to[bar.row] as number;
    const group = timeline.calls.group[bar.row] as number;
    rows.push(["asks", timeline.nodes[to]?.name ?? ""]);
    if (group >= 0) rows.push(["group", nameOf(group)]);
    const asked = stateOf(scene, to, bar.beginUs);
    return [element("h2", {}, `Call: ${bar.text}`), facts(rows), ...asked];
  }
  return [element("h2", {}, `Operation: ${bar.text}`), facts(rows)];
}

/** A node as it was at a moment: process, clock, and its members of groups. */
export function stateOf(scene: Scene, node: number, timeUs: number): Node[] {
  const { timeline } = scene;
  const one = timeline.nodes[node];
  if (one === undefined) return [];
  const title = element("h2", {}, `${one.name} at ${clockText(timeUs, 1)}`);
  if (one.kind === "client") {
    const open = scene.bars.filter(
      (bar) => bar.node === node && bar.beginUs <= timeUs && bar.endUs >= timeUs,
    );
    const rows = open.map((bar): Fact => [bar.kind, `${bar.text} (${bar.end})`]);
    return [title, rows.length === 0 ? element("p", {}, "waits for nothing") : facts(rows)];
  }
  const { status, offsetUs, members } = serverAt(timeline, node, timeUs);
  const rows: Fact[] = [
    ...(one.host === undefined
      ? []
      : [["host", one.host + (one.zone === undefined ? "" : ` in zone ${one.zone}`)] as const]),
    ["process", status],
    ["wall clock", offsetUs === 0 ? "right" : offText(offsetUs)],
  ];
  return [title, facts(rows), ...(members.length > 0 ? membersTable(members, status) : [])];
}

function membersTable(members: readonly Member[], status: Status): Node[] {
  const head = ["group", "role", "term", "commit", "applied"];
  const table = element(
    "table",
    {},
    element("tr", {}, ...head.map((name) => element("th", { scope: "col" }, name))),
    ...members.map(({ group, role, term, commit, applied, lease }) => {
      const what = role.replace("_", "-") + (lease ? ", lease" : "");
      const cells = [nameOf(group), what, String(term), String(commit), String(applied)];
      return element("tr", {}, ...cells.map((cell) => element("td", {}, cell)));
    }),
  );
  if (status === "up") return [table];
  const when = isDown(status) ? "before it went down:" : "before it was paused:";
  return [element("p", { class: "soft" }, when), table];
}
